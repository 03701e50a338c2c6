// Settings that were written for etcd mean the same in kvd.
#include <gtest/gtest.h>

#include <array>
#include <filesystem>
#include <map>
#include <random>

#include "tests/support/data_directory.h"
#include "tests/support/temporary_directory.h"
#include "tools/kvd/config.h"
#include "tools/kvd/foreign_variables.h"
#include "tools/kvd/login_settings.h"
#include "tools/kvd/options.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {
namespace {

using Lines = std::vector<std::string>;
using Variables = std::map<std::string, std::string>;

/// Reads the settings from all sources, as kvd does.
CheckedConfig from_sources(const Lines& arguments, const Variables& variables = {},
                           const std::string& file = "") {
  Settings settings = parse_arguments(arguments).value();
  add_environment(settings, [&](const std::string& name) {
    return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
  });
  Settings of_file;
  FileRemarks remarks;
  const auto added = add_file(of_file, file, "etcd.yml", &remarks);
  EXPECT_TRUE(added) << added.error().text();
  if (!file.empty()) settings.emplace("config-file", Setting{.value = "etcd.yml", .origin = "--config-file"});
  settings.insert(of_file.begin(), of_file.end());
  CheckedConfig result = check_settings(settings, [](const Url& url) {
    return url.host == "gone.example" ? Lines() : Lines{url.host == "a.example" ? "10.0.0.1" : url.host};
  });
  report_contradictions(settings, of_file, result);
  report_hidden_data(remarks.replaced, settings, result);
  Lines environment;
  for (const auto& [name, value] : variables)
    environment.push_back(std::string(name).append("=").append(value));
  report_unknown_variables(environment, settings, result);
  return result;
}

Config accepted(const Lines& arguments, const Variables& variables = {}, const std::string& file = "") {
  const CheckedConfig result = from_sources(arguments, variables, file);
  EXPECT_EQ(result.errors, Lines());
  EXPECT_EQ(result.first_start_errors, Lines());
  return result.config;
}

std::string plain(const std::string& option, const std::string& value) {
  Lines warnings;
  const Settings settings = with_plain_values({{option, {.value = value, .origin = option}}}, warnings);
  return settings.at(option).value + (warnings.empty() ? "" : " and a warning");
}

TEST(EtcdSettings, SwitchesAreSpelledAsInGo) {
  for (const std::string on : {"1", "t", "T", "true", "True", "TRUE"})
    EXPECT_TRUE(accepted({"--lease-reads=" + on}).lease_reads) << on;
  for (const std::string off : {"0", "f", "F", "false", "False", "FALSE"})
    EXPECT_FALSE(accepted({"--pre-vote=" + off, "--unsafe-no-fsync=" + off}).pre_vote) << off;
  for (const char* wrong : {"--pre-vote=tRUE", "--pre-vote=yes", "--pre-vote=", "--unsafe-no-fsync=1"})
    EXPECT_EQ(from_sources({wrong}).errors.size(), 1) << wrong;
}

TEST(EtcdSettings, ValuesHaveTheirMeaning) {
  const std::vector<std::array<std::string, 3>> table{
      {"log-level", "WARNING", "warn"},
      {"log-level", "Debug", "debug"},
      {"log-level", "dpanic", "panic"},
      {"log-level", "", "info"},
      {"log-format", "", "console"},
      {"listen-peer-urls", "", "http://localhost:2380"},
      {"listen-peer-urls", "http://[::1]:1,http://[::1]:1", "http://[::1]:1"},
      {"listen-client-urls", "unix:/run/a,unixs:b,unix://c", "unix:///run/a,unixs://b,unix://c"},
      {"auto-compaction-mode", "", "periodic"},
      {"auto-compaction-retention", "", "0"},
      {"auth-token", "", "simple and a warning"},
      {"quota-backend-bytes", "0x200000000", "8589934592"},
      {"quota-backend-bytes", "-1", "-1"},
      {"snapshot-count", "10_000", "10000"},
      {"snapshot-count", "010", "8"},
      {"snapshot-count", "0", "100000"},
      {"snapshot-count", "18446744073709551615", "4294967295 and a warning"},
      {"snapshot-catchup-entries", "0", "5000"},
      {"max-concurrent-streams", "0", "4294967295"},
      {"max-request-bytes", "2147483647", "1073741824 and a warning"},
      {"self-signed-cert-validity", "0", "1"},
      {"grpc-keepalive-interval", "0s", "2h"},
      {"grpc-keepalive-timeout", "0", "20s"},
      {"grpc-keepalive-timeout", "-1s", "20s and a warning"},
      {"grpc-keepalive-min-time", "0s", "0"},
      {"watch-progress-notify-interval", "0", "10m"},
      {"watch-progress-notify-interval", "5ns", "10m and a warning"},
      {"cipher-suites", "TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_RSA_WITH_AES_128_CBC_SHA",
       "TLS_RSA_WITH_AES_128_CBC_SHA and a warning"},
  };
  for (const auto& [option, value, meaning] : table) {
    EXPECT_EQ(plain(option, value), meaning) << option << "=" << value;
    EXPECT_EQ(from_sources({"--advertise-client-urls=http://a:1", "--auto-tls",
                            std::string("--").append(option).append("=").append(value)})
                  .errors,
              Lines());
  }
  for (const char* wrong : {"08", "0x", "_1", "1_", "1__0", "+-1", "1e3", "99999999999999999999"})
    EXPECT_EQ(plain("snapshot-count", wrong), wrong);
  EXPECT_EQ(accepted({"--cipher-suites=TLS_AES_128_GCM_SHA256"}).client_tls.policy.min,
            raft::TlsVersion::kTls13);
  EXPECT_EQ(
      accepted({"--auto-compaction-mode=revision", "--auto-compaction-retention=1h"}).auto_compaction.mode,
      kv::AutoCompactionOptions().mode);
  EXPECT_EQ(
      accepted({"--listen-peer-urls=http://0.0.0.0:1,http://[::1]:1,http://[::1]:2"}).listen_peer_urls.size(),
      2);
}

TEST(EtcdSettings, APlainNumberOrDurationStaysAsItIs) {
  constexpr std::string_view kLetters = "0011789xbo_+-.smhn";
  for (unsigned seed = 0; seed < 2000; ++seed) {
    std::mt19937 random(seed);
    std::string value(random() % 6, ' ');
    for (char& letter : value) letter = kLetters[random() % kLetters.size()];
    for (const char* option : {"quota-backend-bytes", "grpc-keepalive-interval"}) {
      Lines warnings;
      const Settings once = with_plain_values({{option, {.value = value, .origin = option}}}, warnings);
      ASSERT_EQ(plain(option, once.at(option).value), once.at(option).value) << "seed " << seed;
    }
  }
}

TEST(EtcdSettings, AnOldFileIsAccepted) {
  const Config config = accepted({}, {}, R"(
name: a
listen-client-urls: http://127.0.0.1:2379
initial-cluster: default=http://localhost:2380
quota-backend-bytes: 8.589934592e+09
log-output: default
wait-cluster-ready-timeout: 5000000000
client-transport-security:
  ca-file:
peer-transport-security:
  ca-file: ca.pem
  peer-client-cert-auth: false
)");
  EXPECT_EQ(config.quota_bytes, 8589934592);
  EXPECT_EQ(config.peer_tls.trusted_ca_file, "");
  EXPECT_TRUE(config.initial_cluster.contains("a"));
}

/// What all installers set for the member a.
Lines secured(Lines more) {
  more.insert(
      more.begin(),
      {"--name=a", "--cert-file=s.crt", "--key-file=s.key", "--trusted-ca-file=ca.crt",
       "--client-cert-auth=true", "--peer-cert-file=p.crt", "--peer-key-file=p.key",
       "--peer-trusted-ca-file=ca.crt", "--listen-client-urls=https://127.0.0.1:2379,https://10.0.0.1:2379",
       "--advertise-client-urls=https://10.0.0.1:2379", "--listen-peer-urls=https://10.0.0.1:2380",
       "--initial-advertise-peer-urls=https://10.0.0.1:2380"});
  return more;
}

TEST(EtcdSettings, ThoseOfInstallersAreAccepted) {
  const Config kubeadm = accepted(
      secured({"--initial-cluster=a=https://10.0.0.1:2380", "--feature-gates=InitialCorruptCheck=true",
               "--snapshot-count=10000", "--listen-metrics-urls=http://127.0.0.1:2381",
               "--watch-progress-notify-interval=5s"}));
  EXPECT_EQ(kubeadm.watch_progress_interval, std::chrono::seconds(5));

  const Config kubespray = accepted(secured({}), {{"ETCD_PEER_CLIENT_CERT_AUTH", "True"},
                                                  {"ETCD_PROXY", "off"},
                                                  {"ETCD_ENABLE_V2", "true"},
                                                  {"ETCD_MAX_WALS", "5"},
                                                  {"ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK", "True"},
                                                  {"ETCD_METRICS", "basic"},
                                                  {"ETCD_UNSUPPORTED_ARCH", "arm64"},
                                                  {"ETCDCTL_CACERT", "ca.crt"},
                                                  {"ETCD_AUTO_COMPACTION_RETENTION", "8"}});
  EXPECT_EQ(kubespray.auto_compaction.period, std::chrono::hours(8));

  const Config k0s = accepted(secured(
      {"--enable-pprof=false", "--tls-min-version=TLS1.2", "--log-level=info",
       "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
       "--auth-token=jwt,pub-key=j.pub,priv-key=j.key,sign-method=RS512,ttl=10m"}));
  EXPECT_TRUE(k0s.jwt);

  const Config talos = accepted(
      secured({"--auto-tls=false", "--peer-auto-tls=false", "--listen-peer-urls=https://[::]:2380",
               "--listen-client-http-urls=https://[::]:2383",
               "--experimental-compact-hash-check-enabled=true", "--feature-gates=InitialCorruptCheck=true",
               "--feature-gates=CompactHashCheck=true", "--tls-min-version=TLS1.3"}));
  EXPECT_EQ(texts(talos.listen_client_http_urls), Lines{"https://[::]:2383"});

  const Config rke2 = accepted(secured({}), {}, R"(
election-timeout: 5000
experimental-initial-corrupt-check: true
experimental-watch-progress-notify-interval: 5000000000
heartbeat-interval: 500
listen-client-http-urls: https://127.0.0.1:2382
log-outputs:
- stderr
logger: zap
socket-options:
  reuse-address: true
  reuse-port: true
)");
  EXPECT_EQ(rke2.watch_progress_interval, std::chrono::seconds(5));
}

TEST(EtcdSettings, UrlsForHttpAreCheckedLikeThoseForClients) {
  for (const std::string url : {"http://localhost:2379", "https://127.0.0.1:1", "http://a.example:1"}) {
    const Lines errors = from_sources({"--listen-client-http-urls=" + url}).errors;
    ASSERT_EQ(errors.size(), 1) << url;
    EXPECT_TRUE(errors[0].starts_with("--listen-client-http-urls")) << errors[0];
  }
}

TEST(EtcdSettings, TheInitialClusterMayHaveAnotherNameForTheAdvertisedAddress) {
  const Config config = accepted(secured({"--initial-cluster=a=https://a.example:2380"}));
  EXPECT_EQ(texts(config.initial_advertise_peer_urls), Lines{"https://a.example:2380"});
  for (const std::string url : {"https://a.example:1", "http://a.example:2380", "https://gone.example:2380",
                                "https://10.0.0.2:2380", "https://a.example:2380,a=https://10.0.0.2:2380"}) {
    EXPECT_EQ(from_sources(secured({"--initial-cluster=a=" + url})).first_start_errors.size(), 1) << url;
  }
}

TEST(EtcdSettings, AVariableThatContradictsTheFileIsReported) {
  const CheckedConfig result =
      from_sources({"--max-txn-ops=1"}, {{"ETCD_NAME", "b"}, {"ETCD_PRE_VOTE", "True"}},
                   "name: a\npre-vote: true\nmax-txn-ops: 2\n");
  EXPECT_EQ(result.config.name, "b");
  EXPECT_EQ(result.warnings, Lines{"ETCD_NAME contradicts etcd.yml line 1: name; kvd uses the variable, "
                                   "whereas etcd would use the file"});
  EXPECT_EQ(result.first_start_errors, Lines());
}

TEST(EtcdSettings, NoClusterIsFoundedBecauseOfSuchAVariable) {
  const auto errors = [](const Variables& variables, const std::string& file) {
    return from_sources({}, variables, file).first_start_errors.size();
  };
  const std::string alone = "default=http://localhost:2380";
  EXPECT_EQ(errors({{"ETCD_INITIAL_CLUSTER_STATE", "new"}}, "initial-cluster-state: existing"), 1);
  EXPECT_EQ(errors({{"ETCD_INITIAL_CLUSTER_STATE", "existing"}}, "initial-cluster-state: new"), 0);
  EXPECT_EQ(errors({{"ETCD_INITIAL_CLUSTER", alone}}, "initial-cluster: " + alone + ",b=http://b:1"), 1);

  const raft::testing::TemporaryDirectory parent;
  const Variables elsewhere{{"ETCD_DATA_DIR", parent.path() + "/other"}};
  const std::string data = parent.path() + "/a.etcd";
  EXPECT_EQ(errors(elsewhere, "data-dir: " + data), 0) << "there is no data yet";
  ASSERT_TRUE(kv::claim(kv::DataDirectory(data), {1, 2}));
  EXPECT_EQ(errors(elsewhere, "data-dir: " + data), 1);
  EXPECT_EQ(errors(elsewhere, "name: " + parent.path() + "/a"), 1) << "the default follows from the name";
}

TEST(EtcdSettings, ALaterLineDoesNotLeadAwayFromTheData) {
  const raft::testing::TemporaryDirectory parent;
  const std::string own = "data-dir = " + parent.path() + "/own\n";
  const std::string packaged = "data-dir = " + parent.path() + "/packaged\n";
  const auto is_read = [](const std::string& file) { return from_sources({}, {}, file).errors.empty(); };
  EXPECT_TRUE(is_read(own + packaged)) << "there is no data yet";
  ASSERT_TRUE(kv::claim(kv::DataDirectory(parent.path() + "/own"), {1, 2}));
  EXPECT_FALSE(is_read(own + packaged));
  EXPECT_TRUE(is_read(packaged + own));
  EXPECT_FALSE(is_read(own + "data-dir =\n"));
  accepted({"--data-dir=" + parent.path() + "/trial"}, {}, own + packaged);

  const std::string log = "wal-dir = " + parent.path() + "/log\n";
  const std::string other = "wal-dir = " + parent.path() + "/other\n";
  EXPECT_TRUE(is_read(own + log + other)) << "there is no log yet";
  std::filesystem::create_directories(parent.path() + "/log/segment");
  EXPECT_FALSE(is_read(own + log + other));
  EXPECT_TRUE(is_read(own + other + log));
}

TEST(EtcdSettings, NoProtectionIsLostBecauseOfSuchAVariable) {
  const std::string file =
      "tls-min-version: TLS1.3\nauto-tls: true\nlisten-client-urls: https://127.0.0.1:1\n";
  EXPECT_EQ(from_sources({}, {{"ETCD_TLS_MIN_VERSION", "TLS1.2"}}, file).errors.size(), 1);
  EXPECT_EQ(from_sources({"--advertise-client-urls=http://a:1"},
                         {{"ETCD_LISTEN_CLIENT_URLS", "http://127.0.0.1:1"}}, file)
                .errors.size(),
            1);
  EXPECT_EQ(accepted({}, {{"KVD_TLS_MIN_VERSION", "TLS1.2"}}, file).client_tls.policy.min,
            raft::TlsVersion::kTls12);
}

TEST(EtcdSettings, AnIgnoredOptionIsRefusedIfItsLossDoesHarm) {
  const Lines with_tls{"--cert-file=c", "--key-file=k", "--listen-metrics-urls=https://127.0.0.1:1"};
  EXPECT_EQ(from_sources(with_tls, {{"ETCD_CA_FILE", "ca.crt"}}).errors.size(), 1);
  EXPECT_EQ(from_sources(with_tls, {}, "client-transport-security:\n  ca-file: ca.crt\n").errors.size(), 1);
  accepted(secured({"--ca-file=ca.crt", "--peer-ca-file=ca.crt"}));
  EXPECT_EQ(from_sources({"--proxy=on"}).errors.size(), 1);
}

TEST(Variables, AMisspeltOneThatMattersIsRefusedWithItsRightName) {
  const std::vector<std::array<std::string, 3>> table{
      {"ETCD_TRUSTED_CA_FIEL", "ca.crt", "ETCD_TRUSTED_CA_FILE"},
      {"ETCD_PEER_TRUSTED_CA", "ca.crt", "ETCD_PEER_TRUSTED_CA_FILE"},
      {"ECTD_CLIENT_CRL_FILE", "crl", "ETCD_CLIENT_CRL_FILE"},
      {"etcd_tls_min_version", "TLS1.3", "ETCD_TLS_MIN_VERSION"},
      {"KVD_CLIENT_CERT_AUTHENTICATION", "1", "KVD_CLIENT_CERT_AUTH"},
      {"KVD_audit_log", "keys", "KVD_AUDIT_LOG"},
      {"KVD_CONFIG", "kvd.conf", "KVD_CONFIG_FILE"},
      {"KVD_NMAE", "a", "KVD_NAME"},
      {"ETCD_DATA_DIRECTORY", "/d", "ETCD_DATA_DIR"},
      {"ETCD_INITIAL_CLUSTER_STATUS", "existing", "ETCD_INITIAL_CLUSTER_STATE"}};
  for (const auto& [name, value, meant] : table) {
    const Lines errors = from_sources({}, {{name, value}}).errors;
    ASSERT_EQ(errors.size(), 1) << name;
    EXPECT_TRUE(errors[0].contains("rename it to " + meant + ",")) << errors[0];
  }
  EXPECT_EQ(from_sources({}, {{"KVD_DATADIR", "/ssd"}}, "data-dir: /var/lib/kvd").errors.size(), 1);
  accepted({}, {{"KVD_DATADIR", "/ssd"}}, "data-dir: /ssd");
  accepted({"--data-dir=/d/a"}, {{"ETCD_DATA", "/d"}});
  EXPECT_EQ(from_sources({}, {{"KVD_LOG_LEVL", "debug"}}).warnings,
            Lines{"environment variable KVD_LOG_LEVL matches no option and is ignored"});
}

TEST(Variables, OneThatNamesAProtectionInOtherTermsIsRefusedIfTheMemberLacksIt) {
  const Lines with_tls{"--listen-client-urls=https://127.0.0.1:2379",
                       "--advertise-client-urls=https://127.0.0.1:2379", "--cert-file=a.crt",
                       "--key-file=a.key"};
  const std::vector<std::array<std::string, 2>> table{{"ETCD_CRL_FILE", "ETCD_CLIENT_CRL_FILE"},
                                                      {"ETCD_CA_CERT_FILE", "ETCD_TRUSTED_CA_FILE"},
                                                      {"KVD_CACERT", "KVD_TRUSTED_CA_FILE"},
                                                      {"ETCD_CLIENT_TRUSTED_CA_FILE", "ETCD_TRUSTED_CA_FILE"},
                                                      {"ETCD_CLIENT_CA_FILE", "ETCD_TRUSTED_CA_FILE"},
                                                      {"ETCD_DATA_PATH", "ETCD_DATA_DIR"}};
  for (const auto& [name, meant] : table) {
    const Lines errors = from_sources(with_tls, {{name, "file"}}).errors;
    ASSERT_EQ(errors.size(), 1) << name;
    EXPECT_TRUE(errors[0].contains("rename it to " + meant + ",")) << errors[0];
  }
  accepted(with_tls, {{"ETCD_CACERT", "for-clients.crt"}, {"ETCD_TRUSTED_CA_FILE", "ca.crt"}});
}

TEST(Variables, AnUnsetOneInTheNameOfAFileIsRefusedUnlessItOverridesASetting) {
  for (const std::string option : {"--config-file", "--trusted-ca-file", "--client-crl-file"})
    EXPECT_EQ(from_sources({option + "="}).errors,
              Lines{option + " is empty; give it a value, or leave it out"});
  accepted({"--client-crl-file="}, {}, "client-crl-file: revoked.crl");
}

TEST(Variables, AnUnsetOneInATemplateOfTheFileDropsNoProtection) {
  for (const std::string option : {"trusted-ca-file", "peer-trusted-ca-file", "client-crl-file"}) {
    for (const char* rest : {" =", " = \"\"", " =  # of the clients"}) {
      Settings settings;
      const auto added = add_file(settings, "name = a\n" + option + rest, "kvd.conf");
      ASSERT_FALSE(added) << option << rest;
      EXPECT_EQ(added.error().text(),
                "kvd.conf line 2: " + option + " is empty; give it a value, or leave it out");
    }
  }
  accepted({}, {}, "wal-dir =\ncert-file =");
  accepted({}, {}, "client-transport-security:\n  trusted-ca-file:");  // as in etcd's sample
}

TEST(Variables, ThoseThatKubernetesInjectsCauseNoWarning) {
  Variables variables;
  for (const std::string service :
       {"KVD", "KVD_MEMBERS", "ETCD", "ETCD_CLIENT", "ETCD_PEER", "ETCD_DATA", "ETCD_AUTH"}) {
    for (const char* address : {"_PORT", "_PORT_2379_TCP"})
      variables[service + address] = "tcp://10.96.0.9:2379";
    for (const char* host : {"_SERVICE_HOST", "_PORT_2379_TCP_ADDR"}) variables[service + host] = "10.96.0.9";
    for (const char* port : {"_SERVICE_PORT", "_SERVICE_PORT_CLIENT", "_PORT_2379_TCP_PORT"})
      variables[service + port] = "2379";
    variables[service + "_PORT_2379_TCP_PROTO"] = "tcp";
  }
  const CheckedConfig result = from_sources({}, variables);
  EXPECT_EQ(result.errors, Lines());
  EXPECT_EQ(result.warnings, Lines());
}

TEST(Variables, ThoseOfPatroniOfImagesAndOfScriptsAreAccepted) {
  Variables variables{
      {"ETCD_INITIAL_CLUSTER_SIZE", "3"}, {"ETCD_SNAPSHOT_COUNTER", "10000"}, {"ETCD_CLIENT_PORT", "2379"}};
  for (const std::string name : {"HOST",
                                 "HOSTS",
                                 "URL",
                                 "SRV",
                                 "PROXY",
                                 "PROTOCOL",
                                 "CACERT",
                                 "CERT",
                                 "KEY",
                                 "USERNAME",
                                 "PASSWORD",
                                 "ENDPOINTS",
                                 "CA_CERT_FILE",
                                 "CLIENT_CERT",
                                 "PEER_CERT",
                                 "CLIENT_URLS",
                                 "DISCOVERY_DOMAIN",
                                 "CONF_FILE",
                                 "CONF_DIR",
                                 "BASE_DIR",
                                 "BIN_DIR",
                                 "LOG_DIR",
                                 "CERT_DIR",
                                 "DAEMON_USER",
                                 "CLUSTER_DOMAIN",
                                 "ROOT_PASSWORD",
                                 "IMAGE"})
    variables["ETCD_" + name] = "/value";
  accepted({}, variables);
  // The cluster of Patroni's demonstration.
  EXPECT_TRUE(accepted({"--name=etcd1", "--initial-advertise-peer-urls=http://etcd1:2380"},
                       {{"ETCD_LISTEN_PEER_URLS", "http://0.0.0.0:2380"},
                        {"ETCD_INITIAL_CLUSTER", "etcd1=http://etcd1:2380,etcd2=http://etcd2:2380"},
                        {"ETCD_INITIAL_CLUSTER_STATE", "new"},
                        {"ETCD_INITIAL_CLUSTER_TOKEN", "tutorial"},
                        {"ETCD_UNSUPPORTED_ARCH", "arm64"}})
                  .creates_cluster);
}

TEST(Variables, ThoseThatAskForALoginAreRecognized) {
  for (const std::string variable :
       {"ETCD_ROOT_PASSWORD=a", "ETCD_ROOT_PASSWORD_FILE=/a", "KVD_ROOT_PASSWORD=a", "ETCD_ROOT_PASWORD=a",
        "ETCD_ROOTPASSWORD=a", "ECTD_ROOT_PASS=a", "etcd_admin_password=a", "ALLOW_NONE_AUTHENTICATION=no",
        "ETCD_ALLOW_NONE_AUTHENTICATION=False", "ETCD_AUTH_ENABLED=true", "KVD_ENABLE_AUTHENTICATION=yes"}) {
    EXPECT_EQ(find_login_settings(Lines{"HOME=/", variable}, {}),
              Lines{variable.substr(0, variable.find('='))});
    EXPECT_EQ(find_login_settings(Lines{variable, "ETCD_BASE_DIR=/opt/bitnami/etcd"}, {}), Lines());
  }
  for (const std::string variable :
       {"ETCD_ROOT_PASSWORD=", "ALLOW_NONE_AUTHENTICATION=yes", "ETCD_AUTH_ENABLED=false", "ETCD_PASSWORD=a",
        "ETCDCTL_PASSWORD=a", "MYSQL_ROOT_PASSWORD=a", "ETCD_ROOT_CA_PASSWORD=a",
        "ETCD_CLIENT_CERT_AUTH=true", "ETCD_CLIENT_CERT_AUTH=false", "ETCD_AUTH_TOKEN_TTL=1",
        "ETCD_AUTH_SERVICE_PORT=1"})
    EXPECT_EQ(find_login_settings(Lines{variable}, {}), Lines()) << variable;
}

TEST(Directories, OneThatWasMisreadIsRefusedUnlessItExists) {
  const raft::testing::TemporaryDirectory parent;
  const std::string data = parent.path() + "/data";
  for (const std::string& path : {data + "\r", data + " ", data + "\u00a0", data + " # fast", data + ";",
                                  '"' + data + '"', parent.path() + "/${NAME}", std::string("~/data")}) {
    for (const char* variable : {"ETCD_DATA_DIR", "KVD_WAL_DIR"})
      EXPECT_EQ(from_sources({}, {{variable, path}}).errors.size(), 1) << variable << "=" << path;
  }
  EXPECT_EQ(from_sources({}, {{"ETCD_NAME", "a\r"}}).errors.size(), 1) << "the default follows from the name";
  EXPECT_EQ(from_sources({"--data-dir", "--name=a"}).errors.size(), 1);
  EXPECT_EQ(from_sources({"--data-dir="}).errors.size(), 1);
  accepted({}, {}, "data-dir = " + data + "#1");
  accepted({}, {}, "data-dir = '" + data + " ; 1'");
  ASSERT_TRUE(kv::claim(kv::DataDirectory(data), {1, 2}));
  EXPECT_EQ(from_sources({}, {}, "data-dir = " + data + "#fast").errors.size(), 1);
  std::filesystem::create_directory(data + "\r");
  accepted({}, {{"ETCD_DATA_DIR", data + "\r"}});
}

}  // namespace
}  // namespace tools::kvd
