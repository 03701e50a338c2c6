#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>

#include "tools/common/output/setting_text.h"
#include "tools/kvd/config.h"
#include "tools/kvd/options.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {
namespace {

using raft::ErrorCode;

CheckedConfig checked(std::vector<std::string> arguments) {
  auto settings = parse_arguments(arguments);
  EXPECT_TRUE(settings) << settings.error().text();
  return settings ? check_settings(*settings) : CheckedConfig{};
}

bool mentions(const std::vector<std::string>& lines, std::string_view words) {
  return std::any_of(lines.begin(), lines.end(),
                     [&](const std::string& line) { return line.find(words) != std::string::npos; });
}

TEST(Settings, AcceptsEveryWayToWriteAnOption) {
  const std::vector<std::string> arguments{"--name", "a", "-data-dir=/d", "--pre-vote=false",
                                           "--client-cert-auth"};
  const auto settings = parse_arguments(arguments);
  ASSERT_TRUE(settings);
  EXPECT_EQ(settings->at("name").value, "a");
  EXPECT_EQ(settings->at("data-dir").value, "/d");
  EXPECT_EQ(settings->at("pre-vote").value, "false");
  EXPECT_EQ(settings->at("client-cert-auth").value, "true");
}

TEST(Settings, ReportsAnUnknownOption) {
  const std::vector<std::string> arguments{"--nmae", "a"};
  const auto settings = parse_arguments(arguments);
  ASSERT_FALSE(settings);
  EXPECT_EQ(settings.error().where, "--nmae");
}

TEST(Settings, RejectsUnknownWordsAndMissingValues) {
  EXPECT_FALSE(parse_arguments(std::vector<std::string>{"serve"}));
  EXPECT_FALSE(parse_arguments(std::vector<std::string>{"--name"}));
}

// It is not known whether these options have a value. The next word is the value, unless it is an option.
TEST(Settings, ExperimentalOptionsDoNotTakeTheNextOptionAsTheirValue) {
  const std::vector<std::string> arguments{
      "--experimental-initial-corrupt-check", "--name", "a",
      "--experimental-corrupt-check-time",    "5m",     "--experimental-last"};
  const auto settings = parse_arguments(arguments);
  ASSERT_TRUE(settings);
  EXPECT_EQ(settings->at("name").value, "a");
  EXPECT_EQ(settings->at("experimental-initial-corrupt-check").value, "true");
  EXPECT_EQ(settings->at("experimental-corrupt-check-time").value, "5m");
  EXPECT_EQ(settings->at("experimental-last").value, "true");
}

TEST(Settings, TheCommandLineOverridesTheEnvironmentWhichOverridesTheFile) {
  auto settings = *parse_arguments(std::vector<std::string>{"--name", "line"});
  const std::map<std::string, std::string> variables{
      {"KVD_NAME", "kvd"}, {"KVD_DATA_DIR", "kvd"}, {"ETCD_DATA_DIR", "etcd"}, {"ETCD_WAL_DIR", "etcd"}};
  add_environment(settings, [&](const std::string& name) {
    const auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional<std::string>(found->second);
  });
  ASSERT_TRUE(add_file(settings, "# comment\nwal-dir = file\n\nlog-level: 'debug'\n", "kvd.conf"));
  EXPECT_EQ(settings.at("name").value, "line");
  EXPECT_EQ(settings.at("data-dir").value, "kvd");
  EXPECT_EQ(settings.at("wal-dir").value, "etcd");
  EXPECT_EQ(settings.at("log-level").value, "debug");
  EXPECT_EQ(settings.at("log-level").origin, "kvd.conf line 4: log-level");
}

TEST(Settings, TheStateDirectoryOfAServiceIsOnlyADefault) {
  const auto service = [](const std::string& name) {
    return name == "STATE_DIRECTORY" ? std::optional<std::string>("/var/lib/kvd:/var/lib/other")
                                     : std::nullopt;
  };
  Settings settings;
  ASSERT_TRUE(add_file(settings, "data-dir = /data\n", "kvd.conf"));
  add_service_defaults(settings, service);
  EXPECT_EQ(settings.at("data-dir").value, "/data");
  settings.clear();
  add_service_defaults(settings, service);
  EXPECT_EQ(settings.at("data-dir").value, "/var/lib/kvd");
  settings.clear();
  add_service_defaults(settings, [](const std::string&) { return std::nullopt; });
  EXPECT_TRUE(settings.empty());
}

TEST(Settings, AnEmptyVariableCountsAsNotSet) {
  Settings settings;
  add_environment(settings, [](const std::string& name) {
    return name == "ETCD_NAME" ? std::optional<std::string>("a") : std::optional<std::string>("");
  });
  ASSERT_EQ(settings.size(), 1U);
  EXPECT_EQ(settings.at("name").origin, "ETCD_NAME") << "an empty KVD_NAME does not hide it";
}

std::map<std::string, std::string> in_file(std::string_view text) {
  Settings settings;
  const auto added = add_file(settings, text, "kvd.conf");
  EXPECT_TRUE(added) << added.error().text();
  std::map<std::string, std::string> values;
  for (const auto& [name, setting] : settings) values[name] = setting.value;
  return values;
}

std::string fault_in_file(std::string_view text) {
  Settings settings;
  const auto added = add_file(settings, text, "kvd.conf");
  return added ? "" : added.error().text();
}

TEST(ConfigFile, NoPartIsIgnoredInSilence) {
  const auto warnings_of = [](std::string_view text) {
    Settings settings;
    FileRemarks remarks;
    EXPECT_TRUE(add_file(settings, text, "f", &remarks)) << text;
    return remarks.warnings.empty() ? "" : remarks.warnings.front();
  };
  EXPECT_EQ(warnings_of("name = a\nname = b\n"), "f line 1: name is ignored, because f line 2 sets it again");
  EXPECT_TRUE(
      fault_in_file("name: a\n---\n# more\ndata-dir: d\n").starts_with("kvd.conf line 4: is in a second"));
  for (const char* const text : {"name = a ; me\n", "name: a\t; me\n", "name = a // me\n"})
    EXPECT_TRUE(fault_in_file(text).contains("comments begin with #")) << text;
  for (const char* const text :
       {"name: a\n  data-dir = d\n", "name = a data-dir=d\n", "name = a data-dir: d\n"})
    EXPECT_TRUE(fault_in_file(text).contains("runs on into data-dir")) << text;
  EXPECT_TRUE(fault_in_file("trusted-ca-file: ca\nclient-transport-security:\n  trusted-ca-file:\n")
                  .starts_with("kvd.conf line 3: contradicts kvd.conf line 1"));
  for (const char* const text : {"name = a\nname = a\n", "name = 'a ; me'\n", "---\nname: a\n...\n# end\n"})
    EXPECT_EQ(warnings_of(text), "") << text;
}

TEST(ConfigFile, BothFormsHaveTheSameMeaning) {
  const std::map<std::string, std::string> expected{{"name", "a b"},
                                                    {"data-dir", "/data"},
                                                    {"initial-cluster", "a=http://h:1,b=http://h:2"},
                                                    {"wal-dir", "/w#1"}};
  EXPECT_EQ(in_file("# who\nname: 'a b'\ndata-dir: /data   # on the fast disk\n\nwal-dir: /w#1\n"
                    "initial-cluster: a=http://h:1,b=http://h:2\nlog-level:\n"),
            expected);
  EXPECT_EQ(in_file("# who\n  name = \"a b\"\ndata-dir=/data   # on the fast disk\r\n\nwal-dir = /w#1\n"
                    "initial-cluster = a=http://h:1,b=http://h:2\nlog-level =\n"),
            expected);
  EXPECT_EQ(in_file("{\"name\": \"a\"}"), (std::map<std::string, std::string>{{"name", "a"}}));
  EXPECT_TRUE(in_file("# nothing\n").empty());
}

TEST(ConfigFile, AValueAfterAnEqualsSignIsTextOrAList) {
  for (const std::string value :
       {"*", "*.example.org,it's", "[::1],localhost", "@a", "!a", "a: b", "a:", R"({"a": 1})"}) {
    EXPECT_EQ(in_file("host-whitelist = " + value + " # comment\n")["host-whitelist"], value);
  }
  EXPECT_EQ(in_file("cors = [a, 'b #'] # comment\n")["cors"], "a,b #");
  EXPECT_EQ(in_file("name = 'it''s' # comment\n")["name"], "it's");
  for (const std::string value : {"'a", "\"a", "'a' b", "\"a\" b", "[a, [b]]", "null", "~", "&anchor a"})
    EXPECT_EQ(fault_in_file("\nname = " + value + "\n").substr(0, 16), "kvd.conf line 2:") << value;
}

TEST(ConfigFile, WhatIsWrittenIsReadBackUnchanged) {
  const std::vector<std::string> parts = {"a",  "null", "~",      " ",    "#",         "\"", "'", "\\",
                                          "[",  "]",    "&",      ": ",   ";",         "*",  ",", "\n",
                                          "\t", "é",    "\u00a0", "\xff", "data-dir=", "//"};
  for (unsigned seed = 0; seed < 2000; ++seed) {
    std::mt19937 random(seed);
    std::string value;
    for (auto count = 1 + random() % 4; count > 0; --count) value += parts[random() % parts.size()];
    ASSERT_EQ(in_file("name = " + setting_text(value) + "  # source\n")["name"], value) << "seed " << seed;
  }
}

TEST(ConfigFile, SectionsOfEtcdSetOptions) {
  EXPECT_EQ(in_file("client-transport-security:\n  cert-file: c.pem\n  key-file:\n  client-cert-auth: true\n"
                    "peer-transport-security:\n  cert-file: p.pem\n  allowed-cn: [x, y]\n"
                    "socket-options:\n"),
            (std::map<std::string, std::string>{{"cert-file", "c.pem"},
                                                {"client-cert-auth", "true"},
                                                {"peer-cert-file", "p.pem"},
                                                {"peer-cert-allowed-cn", "x,y"}}));
  EXPECT_EQ(fault_in_file("client-transport-security:\n  cert-fiel: c.pem\n"),
            "kvd.conf line 2: 'cert-fiel' is not known in client-transport-security");
  EXPECT_EQ(fault_in_file("client-transport-security: yes\n").substr(0, 15), "kvd.conf line 1");
}

TEST(ConfigFile, SectionsMeanTheSameWithMergeKeys) {
  for (unsigned seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    const std::string indent(1 + random() % 4, ' ');
    std::string text = "name: a\n";
    std::map<std::string, std::string> wanted{{"name", "a"}};
    const bool merges = random() % 2 == 0;
    for (const std::string prefix : {"", "peer-"}) {
      text += prefix.empty() ? "client-transport-security: &tls\n" : "peer-transport-security:  # TLS\n";
      if (merges && !prefix.empty()) text += indent + "<<: *tls\n";
      for (const std::string key : {"cert-file", "key-file", "trusted-ca-file"}) {
        if (key == "cert-file" || random() % 2 == 0) {
          wanted[prefix + key] = "/" + std::to_string(random());
          text += indent + key + ": " + wanted[prefix + key] + "\n";
          if (random() % 4 == 0) text += "\n# comment\n";
        } else if (merges && wanted.contains(key)) {
          wanted[prefix + key] = wanted[key];
        }
      }
    }
    text += "data-dir: d\n";
    wanted["data-dir"] = "d";
    EXPECT_EQ(in_file(text), wanted) << "seed " << seed << "\n" << text;
  }
}

TEST(ConfigFile, ASectionAmongEqualsSignsIsRefused) {
  EXPECT_TRUE(
      fault_in_file("name = a\npeer-transport-security:\n  cert-file: p\n")
          .starts_with("kvd.conf line 2: sections such as peer-transport-security exist only in YAML"));
}

TEST(ConfigFile, ASectionThatHasLostItsIndentationIsRefused) {
  EXPECT_TRUE(fault_in_file("name: a\npeer-transport-security:\ncert-file:\ntrusted-ca-file: ca\n")
                  .starts_with("kvd.conf line 4: 'trusted-ca-file' follows peer-transport-security"));
  EXPECT_EQ(fault_in_file("peer-transport-security:\ncert-file: c\npeer-cert-file: p\n"), "");
}

TEST(ConfigFile, MergeKeysTakeTheFirstValueAndAreBounded) {
  EXPECT_EQ(in_file("x-one: &one {name: a, wal-dir: w}\nx-two: &two {<<: *one, name: b, data-dir: d}\n"
                    "<<: [*two, {name: c, log-level: warn}]\ndata-dir: own\n"),
            (std::map<std::string, std::string>{
                {"name", "b"}, {"wal-dir", "w"}, {"data-dir", "own"}, {"log-level", "warn"}}));
  EXPECT_TRUE(fault_in_file("x-unused: &one {name: a}\n").contains("'x-unused' is not an option"));
  EXPECT_TRUE(fault_in_file("<<: text\n").starts_with("kvd.conf line 1: '<<' must be followed by a mapping"));
  EXPECT_TRUE(fault_in_file("<<: &self {<<: *self}\n").contains("limit of 256"));
}

TEST(ConfigFile, ValuesAreReadAsInEtcd) {
  EXPECT_EQ(
      in_file("listen-client-urls: [http://h:1, http://h:2]\npre-vote: yes\nsnapshot-count: 5000\n"
              "grpc-keepalive-interval: 7200000000000\ngrpc-keepalive-timeout: 20s\nname: a\nname: b\n"),
      (std::map<std::string, std::string>{{"listen-client-urls", "http://h:1,http://h:2"},
                                          {"pre-vote", "true"},
                                          {"snapshot-count", "5000"},
                                          {"grpc-keepalive-interval", "7200000000000ns"},
                                          {"grpc-keepalive-timeout", "20s"},
                                          {"name", "b"}}));
}

TEST(ConfigFile, IsReadAsEditorsSaveIt) {
  const std::map<std::string, std::string> expected{{"name", "a"}, {"data-dir", "/d\u00a0e"}};
  for (const char* text : {"\uFEFF# comment\r\nname = a\r\ndata-dir = '/d\u00a0e'\r\n",
                           "\uFEFFname: a # f\xfcr\u00a0mich\r\r\n\uFEFFdata-dir: '/d\u00a0e'"}) {
    EXPECT_EQ(in_file(text), expected) << text;
  }
  std::string wide = "\xff\xfe";
  for (const char c : std::string_view("name = a\r\ndata-dir = '/d\xa0\x65'\r\n")) wide += {c, '\0'};
  EXPECT_EQ(in_file(wide), expected);
  EXPECT_TRUE(fault_in_file("# comment\rname = a\r").starts_with("kvd.conf line 1: has a carriage return"));
  EXPECT_TRUE(fault_in_file("\ndata-dir = /f\xfcr\n").starts_with("kvd.conf line 2: is not UTF-8"));
  EXPECT_TRUE(fault_in_file("socket-options:\n\treuse-port: true\n").ends_with("not with tabs"));
  EXPECT_TRUE(fault_in_file(std::string("n\0a\0", 4)).starts_with("kvd.conf line 1: is not text"));
}

TEST(ConfigFile, ANoBreakSpaceInPlaceOfAnySpaceIsNamed) {
  for (const std::string text : {"name = a \n data-dir = /a b \ncors = [a, b]\n \n",
                                 "name: a \ndata-dir: /a b\ncors: [a, b]\npeer-transport-security:\n  "
                                 "cert-file: p\n  key-file: k\n \n"}) {
    for (auto at = text.find(' '); at != std::string::npos; at = text.find(' ', at + 1)) {
      const std::string changed = std::string(text).replace(at, 1, "\u00a0");
      Settings settings;
      const auto added = add_file(settings, changed, "kvd.conf", nullptr, UnknownKeys::kWarn);
      EXPECT_TRUE(!added && added.error().what.contains("no-break space")) << changed;
    }
  }
}

TEST(ConfigFile, AliasesCannotMakeItHuge) {
  std::string text = "name: &a " + std::string(10'000, 'x') + "\ncors: [*a";
  for (int i = 0; i < 500; ++i) text += ",*a";
  EXPECT_EQ(fault_in_file(text + "]\n"),
            "kvd.conf line 2: with their aliases replaced, the settings are larger than the limit of 4 MiB");
  EXPECT_EQ(fault_in_file("cors: a" + std::string(2048, ',')),
            "kvd.conf line 1: 'cors' is longer than the limit of 128 KiB or 2048 items");
}

TEST(ConfigFile, ErrorsNameTheLine) {
  EXPECT_EQ(fault_in_file("name = a\nnonsense = 1\n"), "kvd.conf line 2: 'nonsense' is not an option of kvd");
  EXPECT_EQ(fault_in_file("name = a\njust words\n"),
            "kvd.conf line 2: is not of the form name = value; comments begin with #");
  for (const char* text : {"just words\n", "- a\n", "name: {a: b}\n", "name: !a\n", "name: 'a\n",
                           "name: a: b\n", "name: [[a]]\n", "name: *a\n"}) {
    EXPECT_EQ(fault_in_file(text).substr(0, 13), "kvd.conf line") << text;
  }
}

TEST(Config, TheDefaultsCreateAClusterOfOneMember) {
  const CheckedConfig result = checked({});
  EXPECT_EQ(result.errors, std::vector<std::string>{});
  EXPECT_EQ(result.config.data_dir, "default.etcd");
  EXPECT_EQ(result.config.directory().log(), "default.etcd/member/wal");
  EXPECT_EQ(result.config.initial_cluster.at("default"), (std::vector<std::string>{"http://localhost:2380"}));
}

TEST(Config, ACommandLineForEtcdIsAccepted) {
  const CheckedConfig result = checked(
      {"--name=a", "--data-dir=/var/lib/etcd",
       "--listen-client-urls=http://127.0.0.1:2379,http://10.0.0.1:2379",
       "--advertise-client-urls=http://10.0.0.1:2379", "--listen-peer-urls=http://10.0.0.1:2380",
       "--initial-advertise-peer-urls=http://10.0.0.1:2380",
       "--initial-cluster=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380",
       "--initial-cluster-state=new", "--initial-cluster-token=t", "--snapshot-count=10000",
       "--experimental-initial-corrupt-check=true", "--experimental-watch-progress-notify-interval=5s"});
  EXPECT_EQ(result.errors, std::vector<std::string>{});
  EXPECT_EQ(result.config.initial_cluster.size(), 3U);
  EXPECT_EQ(result.config.listen_client_urls.size(), 2U);
  EXPECT_EQ(result.config.snapshot_count, 10000U);
  EXPECT_EQ(result.config.watch_progress_interval, std::chrono::seconds(5));
  EXPECT_EQ(result.warnings.size(), 2U);
}

TEST(Config, TheWordsOfAnOptionSetItsField) {
  EXPECT_EQ(checked({}).config.log_level, raft::LogLevel::kInfo);
  EXPECT_EQ(checked({"--log-level=WARNING"}).config.log_level, raft::LogLevel::kWarning);
  EXPECT_EQ(checked({"--log-level=fatal"}).config.log_level, raft::LogLevel::kError);
  EXPECT_TRUE(checked({"--log-format=json"}).config.log_json);
  EXPECT_EQ(checked({"--audit-log=off"}).config.audit_log, std::nullopt);
  EXPECT_EQ(checked({"--audit-log=keys"}).config.audit_log, kv::api::AuditScope::kKeys);
  EXPECT_EQ(checked({"--tls-max-version="}).config.peer_tls.policy, raft::TlsPolicy());
}

TEST(Config, AnAddedMemberJoinsTheCluster) {
  EXPECT_FALSE(checked({}).config.joins);
  EXPECT_TRUE(checked({"--initial-cluster-state=existing"}).config.joins);
  EXPECT_TRUE(mentions(checked({"--initial-cluster-state=old"}).first_start_errors, "new, existing"));
}

TEST(Config, AnInvalidValueIsReportedWithTheOptionAndTheValidValues) {
  EXPECT_TRUE(
      mentions(checked({"--max-txn-ops=many"}).errors, "--max-txn-ops is 'many'; it must be a whole number"));
  EXPECT_TRUE(
      mentions(checked({"--pre-vote=maybe"}).errors, "--pre-vote is 'maybe'; it must be true or false"));
  EXPECT_TRUE(mentions(checked({"--log-level=loud"}).errors, "debug, info, warn, error"));
  for (const char* duration : {"5", "-5", "", "--1s", "1h30", "nan s", "9e99h"}) {
    EXPECT_TRUE(mentions(checked({std::string("--grpc-keepalive-interval=") + duration}).errors,
                         "must be a duration like 300ms"))
        << duration;
  }
  EXPECT_TRUE(mentions(checked({"--listen-peer-urls=10.0.0.1:2380"}).errors, "is not a URL"));
}

TEST(Config, TheElectionTimeoutMustBeFiveHeartbeats) {
  EXPECT_TRUE(mentions(checked({"--election-timeout=499"}).errors,
                       "must be at least 5 times --heartbeat-interval (100)"));
  EXPECT_TRUE(checked({"--election-timeout=500"}).errors.empty());
  EXPECT_EQ(checked({"--election-priority=255"}).config.election_priority, 255);
  EXPECT_FALSE(checked({"--election-priority=256"}).errors.empty());
}

TEST(Config, ListenClientUrlsRequireAdvertiseClientUrls) {
  EXPECT_TRUE(
      mentions(checked({"--listen-client-urls=http://127.0.0.1:1"}).errors, "--advertise-client-urls"));
}

TEST(Config, DurationsAreWrittenAsInGo) {
  EXPECT_EQ(checked({"--grpc-keepalive-interval=1h30m0.5s"}).config.keepalive_interval,
            std::chrono::milliseconds(5400500));
  EXPECT_EQ(checked({"--grpc-keepalive-interval=2000000ns"}).config.keepalive_interval,
            std::chrono::milliseconds(2));
}

TEST(Config, TheOwnPeerUrlsMustBeInTheInitialCluster) {
  EXPECT_TRUE(mentions(checked({"--name=a", "--initial-cluster=a=http://10.0.0.1:1"}).first_start_errors,
                       "--initial-cluster has a=http://10.0.0.1:1 but missing from "
                       "--initial-advertise-peer-urls=http://localhost:2380"));
  EXPECT_TRUE(mentions(checked({"--name=a", "--initial-cluster=b=http://10.0.0.1:1"}).first_start_errors,
                       "must contain"));
  EXPECT_TRUE(checked({"--name=a", "--initial-cluster=b=http://10.0.0.1:1"}).errors.empty())
      << "a later start goes on";
}

TEST(Config, AMajorityOfTheInitialMembersMustBeExpected) {
  const std::string three = "--initial-cluster=default=http://localhost:2380,b=http://b:1,c=http://c:1";
  for (const std::string number : {"1", "4"}) {
    EXPECT_TRUE(mentions(checked({three, "--bootstrap-expect=" + number}).first_start_errors,
                         "must be from 2 to 3, as --initial-cluster has 3 members"));
  }
  for (const std::string number : {"0", "2", "3"}) {
    const CheckedConfig good = checked({three, "--bootstrap-expect=" + number});
    EXPECT_TRUE(good.first_start_errors.empty());
    EXPECT_EQ(std::to_string(good.config.bootstrap_expect), number);
  }
}

TEST(Config, TwoInitialMembersCannotHaveTheSameUrl) {
  const std::string twice = "--initial-cluster=default=http://localhost:2380,b=http://localhost:2380";
  EXPECT_TRUE(mentions(checked({twice}).first_start_errors, "must not have http://localhost:2380 twice"));
  EXPECT_TRUE(checked({twice, "--initial-cluster-state=existing"}).first_start_errors.empty())
      << "one of them may be replaced by the other";
}

TEST(Config, UnsupportedOptionsAreRejectedAndNotIgnored) {
  EXPECT_TRUE(mentions(checked({"--discovery=x"}).errors, "must not be set"));
  EXPECT_TRUE(mentions(checked({"--unsafe-no-fsync"}).errors, "must not be set"));
  EXPECT_TRUE(checked({"--unsafe-no-fsync=false"}).errors.empty());
}

TEST(Config, HttpsNeedsACertificate) {
  EXPECT_TRUE(mentions(
      checked({"--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://h:1"}).errors,
      "--cert-file"));
}

TEST(Config, HttpsForPeersNeedsACertificateToo) {
  EXPECT_TRUE(mentions(checked({"--listen-peer-urls=https://127.0.0.1:1"}).errors, "--peer-cert-file"));
  EXPECT_TRUE(mentions(checked({"--listen-peer-urls=https://127.0.0.1:1,http://127.0.0.1:2"}).errors,
                       "--peer-cert-file"));
}

TEST(Config, AnAdvertisedPeerUrlWithAnotherSchemeThanItsListenerCausesAWarning) {
  const auto warns = [](const std::string& listen, const std::string& advertise) {
    const CheckedConfig result = checked(
        {"--peer-auto-tls", "--listen-peer-urls=" + listen, "--initial-advertise-peer-urls=" + advertise});
    EXPECT_EQ(result.errors, std::vector<std::string>{});
    return mentions(result.warnings, "has the other scheme");
  };
  EXPECT_TRUE(warns("http://127.0.0.1:1", "https://h:1"));
  EXPECT_TRUE(warns("https://127.0.0.1:1", "http://h:2"));
  EXPECT_TRUE(warns("http://127.0.0.1:1,https://127.0.0.1:2", "https://h:1"));
  EXPECT_FALSE(warns("http://127.0.0.1:1,https://127.0.0.1:1", "https://h:1"));
  EXPECT_FALSE(warns("https://127.0.0.1:1", "https://h:2"));
}

TEST(Config, ListensOnAddressesOnly) {
  EXPECT_TRUE(mentions(checked({"--listen-peer-urls=http://host.example:2380"}).errors,
                       "must use an IP address or localhost, not 'host.example'"));
  EXPECT_TRUE(checked({"--listen-peer-urls=http://[::1]:2380,http://localhost:2381,http://0.0.0.0:2382"})
                  .errors.empty());
}

// With --trusted-ca-file, clients need a certificate, as in etcd (ETCD_API.md#certificates).
TEST(Config, ATrustedCaFileAloneRequiresClientCertificates) {
  const CheckedConfig clients =
      checked({"--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=https://h:1",
               "--cert-file=c", "--key-file=k", "--trusted-ca-file=ca"});
  EXPECT_EQ(clients.errors, std::vector<std::string>{});
  EXPECT_TRUE(clients.config.client_tls.client_cert_auth);
  EXPECT_FALSE(clients.config.peer_tls.client_cert_auth);
  EXPECT_TRUE(mentions(checked({"--client-cert-auth"}).errors, "--trusted-ca-file"));
}

TEST(Config, NamesInCertificatesAreUsersOnlyWithClientCertAuth) {
  EXPECT_FALSE(checked({"--trusted-ca-file=ca.pem"}).config.certificate_names);
  EXPECT_TRUE(checked({"--trusted-ca-file=ca.pem", "--client-cert-auth"}).config.certificate_names);
}

TEST(Config, VersionsAndCipherSuitesOfTlsAreNamedAsInEtcd) {
  const raft::TlsPolicy usual = checked({}).config.client_tls.policy;
  EXPECT_EQ(usual.min, raft::TlsVersion::kTls12);
  EXPECT_EQ(usual.max, raft::TlsVersion::kTls13);
  EXPECT_EQ(usual.ciphers, "");
  const CheckedConfig old =
      checked({"--tls-min-version=", "--tls-max-version=TLS1.2",
               "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_AES_128_GCM_SHA256,"
               "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305"});
  EXPECT_EQ(old.errors, std::vector<std::string>{});
  EXPECT_EQ(old.config.client_tls.policy.max, raft::TlsVersion::kTls12);
  EXPECT_EQ(old.config.client_tls.policy.ciphers,
            "ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-CHACHA20-POLY1305");
  EXPECT_EQ(checked({"--tls-min-version=TLS1.3"}).config.client_tls.policy.min, raft::TlsVersion::kTls13);
}

TEST(Config, InvalidTlsPoliciesAreRejected) {
  EXPECT_TRUE(mentions(checked({"--tls-min-version=TLS1.1"}).errors, "must be one of: TLS1.2, TLS1.3"));
  EXPECT_TRUE(mentions(checked({"--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"}).errors,
                       "must not be above --tls-max-version"));
  EXPECT_TRUE(mentions(
      checked({"--tls-min-version=TLS1.3", "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"}).errors,
      "must not be set with --tls-min-version=TLS1.3"));
  EXPECT_TRUE(mentions(checked({"--tls-max-version=TLS1.2", "--cipher-suites=TLS_AES_128_GCM_SHA256"}).errors,
                       "no cipher suite of TLS 1.2"));
  for (const char* suite : {"TLS_RSA_WITH_NULL_SHA256", "ECDHE-RSA-AES128-GCM-SHA256", "ALL", ""}) {
    const auto errors =
        checked({"--cipher-suites=TLS_RSA_WITH_AES_128_GCM_SHA256," + std::string(suite)}).errors;
    EXPECT_TRUE(mentions(
        errors, "contains '" + std::string(suite) + "', which is not supported; supported are: TLS_"))
        << suite;
    EXPECT_TRUE(mentions(errors, "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384")) << suite;
  }
}

/// Options for https URLs that need no more than `more`.
CheckedConfig checked_with_tls(const std::vector<std::string>& more) {
  std::vector<std::string> arguments{"--data-dir=/d", "--listen-client-urls=https://127.0.0.1:1",
                                     "--advertise-client-urls=https://127.0.0.1:1",
                                     "--listen-peer-urls=https://127.0.0.1:2"};
  arguments.insert(arguments.end(), more.begin(), more.end());
  return checked(arguments);
}

const std::vector<std::string> kCertificates{"--cert-file=c",        "--key-file=k",
                                             "--trusted-ca-file=ca", "--peer-cert-file=pc",
                                             "--peer-key-file=pk",   "--peer-trusted-ca-file=pca"};

std::vector<std::string> certificates_and(const std::vector<std::string>& more) {
  std::vector<std::string> all = kCertificates;
  all.insert(all.end(), more.begin(), more.end());
  return all;
}

TEST(Config, RulesForCertificatesAreNamedAsInEtcd) {
  const CheckedConfig result = checked_with_tls(certificates_and(
      {"--client-crl-file=crl", "--client-cert-allowed-hostname=a.example, b.example",
       "--client-cert-file=cc", "--client-key-file=ck", "--peer-crl-file=pcrl", "--peer-cert-allowed-cn=a,b",
       "--peer-client-cert-file=pcc", "--peer-client-key-file=pck"}));
  EXPECT_EQ(result.errors, std::vector<std::string>{});
  const raft::TlsOptions clients{.cert_file = "c",
                                 .key_file = "k",
                                 .trusted_ca_file = "ca",
                                 .client_cert_auth = true,
                                 .client_cert_file = "cc",
                                 .client_key_file = "ck",
                                 .crl_file = "crl",
                                 .allowed_hosts = {"a.example", "b.example"}};
  EXPECT_TRUE(result.config.client_tls == clients);
  const raft::TlsOptions peers{.cert_file = "pc",
                               .key_file = "pk",
                               .trusted_ca_file = "pca",
                               .client_cert_auth = true,
                               .client_cert_file = "pcc",
                               .client_key_file = "pck",
                               .crl_file = "pcrl",
                               .allowed_common_names = {"a", "b"}};
  EXPECT_TRUE(result.config.peer_tls == peers);
}

TEST(Config, MembersNeedTheirOwnNamesUnlessOthersAreAllowed) {
  const auto verifies = [](const std::vector<std::string>& more) {
    return checked_with_tls(certificates_and(more)).config.verify_peer_hosts;
  };
  EXPECT_TRUE(verifies({}));
  EXPECT_FALSE(verifies({"--peer-cert-allowed-cn=a"}));
  EXPECT_FALSE(verifies({"--peer-cert-allowed-hostname=a"}));
  EXPECT_FALSE(verifies({"--peer-skip-client-san-verification"}));
  EXPECT_FALSE(verifies({"--experimental-peer-skip-client-san-verification"}));
}

TEST(Config, RulesThatWouldHaveNoEffectAreRejected) {
  const auto errors = [](std::vector<std::string> options) {
    options.insert(options.end(),
                   {"--cert-file=c", "--key-file=k", "--peer-cert-file=c", "--peer-key-file=k"});
    return checked_with_tls(options).errors;
  };
  EXPECT_TRUE(mentions(errors({"--client-crl-file=crl"}), "--trusted-ca-file is not set; it must be set"));
  EXPECT_TRUE(
      mentions(errors({"--peer-cert-allowed-cn=a"}), "--peer-trusted-ca-file is not set; it must be set"));
  EXPECT_TRUE(mentions(errors({"--peer-cert-allowed-uri=a:b"}), "--peer-trusted-ca-file is not set"));
  EXPECT_TRUE(mentions(errors({"--client-cert-allowed-uri=example.org"}), "must have URIs like"));
  EXPECT_TRUE(mentions(errors({"--client-cert-user=uri"}), "needs --client-cert-auth"));
  EXPECT_TRUE(mentions(errors({"--peer-client-cert-file=a"}), "set together with --peer-client-key-file"));
  EXPECT_TRUE(mentions(errors({"--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b"}),
                       "must not be set together with --peer-cert-allowed-hostname"));
}

TEST(Config, AMemberCanCreateItsOwnCertificates) {
  const CheckedConfig result = checked_with_tls({"--auto-tls", "--peer-auto-tls"});
  EXPECT_EQ(result.errors, std::vector<std::string>{});
  EXPECT_EQ(result.config.client_tls.cert_file, "/d/fixtures/client/cert.pem");
  EXPECT_EQ(result.config.peer_tls.key_file, "/d/fixtures/peer/key.pem");
  EXPECT_TRUE(result.config.peer_tls.skip_verification);
  const CheckedConfig unused = checked_with_tls(certificates_and({"--auto-tls", "--peer-auto-tls"}));
  EXPECT_TRUE(mentions(unused.warnings, "--peer-auto-tls has no effect"));
  EXPECT_EQ(unused.config.peer_tls.cert_file, "pc");
  EXPECT_FALSE(unused.config.peer_tls.skip_verification);
  EXPECT_TRUE(
      mentions(checked_with_tls({"--auto-tls", "--peer-auto-tls", "--peer-trusted-ca-file=ca"}).errors,
               "self-signed certificates cannot be verified"));
  EXPECT_TRUE(mentions(checked({"--auto-tls"}).warnings, "--auto-tls has no effect"));
}

TEST(Config, OptionsThatAskForAProtectionWithoutGivingItAreRejected) {
  EXPECT_TRUE(mentions(checked({"--auto-tls", "--listen-client-urls=http://10.0.0.1:1"}).errors,
                       "needs an https URL"));
  EXPECT_TRUE(mentions(checked({"--cert-file=c", "--key-file=k", "--ca-file=ca"}).errors,
                       "must be set in place of --ca-file"));
  EXPECT_TRUE(mentions(checked({"--peer-cert-file=c", "--peer-key-file=k", "--peer-ca-file=ca"}).errors,
                       "--peer-trusted-ca-file is not set"));
  EXPECT_EQ(checked_with_tls(certificates_and({"--ca-file=ca"})).errors, std::vector<std::string>{});
  EXPECT_TRUE(mentions(checked({"--auth-token=jwt,sign-method=RS256,tll=1m"}).errors, "must not set tll"));
}

TEST(Config, AnHttpPeerUrlBeyondLoopbackCausesAWarning) {
  const auto warns = [](const std::string& url) {
    return mentions(checked({"--listen-peer-urls=" + url}).warnings, "anyone who can reach " + url);
  };
  for (const std::string url : {"http://10.0.0.1:2380", "http://0.0.0.0:2380", "http://[::]:2380"})
    EXPECT_TRUE(warns(url)) << url;
  for (const std::string url : {"http://127.0.0.1:2380", "http://localhost:2380", "http://[::1]:2380"})
    EXPECT_FALSE(warns(url)) << url;
}

TEST(Config, TokensAreSimpleByDefault) {
  EXPECT_FALSE(checked({}).config.jwt);
  EXPECT_EQ(checked({}).config.auth_token_ttl, std::chrono::seconds(300));
  EXPECT_EQ(checked({"--auth-token=simple", "--auth-token-ttl=0"}).config.auth_token_ttl,
            std::chrono::seconds(300));
  EXPECT_EQ(checked({"--auth-token-ttl=7"}).config.auth_token_ttl, std::chrono::seconds(7));
  EXPECT_TRUE(mentions(checked({"--auth-token=other"}).errors, "must be simple, or begin with jwt"));
  EXPECT_TRUE(mentions(checked({"--auth-token-ttl=-1"}).errors, "auth-token-ttl"));
}

TEST(Config, WebPagesNeedPermission) {
  EXPECT_EQ(checked({}).config.cors_origins, std::vector<std::string>{});
  EXPECT_EQ(checked({}).config.host_whitelist, std::vector<std::string>{"*"});
  const CheckedConfig set = checked({"--cors=https://a.example,http://b:80", "--host-whitelist=a,[::1]"});
  EXPECT_EQ(set.errors, std::vector<std::string>{});
  EXPECT_EQ(set.config.cors_origins, (std::vector<std::string>{"https://a.example", "http://b:80"}));
  EXPECT_EQ(set.config.host_whitelist, (std::vector<std::string>{"a", "[::1]"}));
  for (const char* const wrong : {"a.example", "https://", "https://a.example/", "https://a.example/x"}) {
    EXPECT_TRUE(mentions(checked({std::string("--cors=") + wrong}).errors, "must have origins")) << wrong;
  }
}

TEST(Config, TheAuditLogNeedsTheLogLevelOfItsLines) {
  EXPECT_EQ(checked({"--audit-log=keys"}).errors, std::vector<std::string>{});
  EXPECT_TRUE(mentions(checked({"--audit-log=admin", "--log-level=warn"}).errors, "needs --log-level=info"));
  EXPECT_TRUE(mentions(checked({"--audit-log=yes"}).errors, "off, admin, keys"));
}

TEST(Config, JwtHasTheOptionsOfEtcd) {
  const CheckedConfig all =
      checked({"--auth-token=jwt,pub-key=a.pem,priv-key=b.key,sign-method=PS256,ttl=10m"});
  EXPECT_EQ(all.errors, std::vector<std::string>{});
  ASSERT_TRUE(all.config.jwt);
  EXPECT_EQ(all.config.jwt->method, "PS256");
  EXPECT_EQ(all.config.jwt->public_key_file, "a.pem");
  EXPECT_EQ(all.config.jwt->private_key_file, "b.key");
  EXPECT_EQ(all.config.jwt->ttl, std::chrono::minutes(10));
  EXPECT_EQ(checked({"--auth-token=jwt,sign-method=RS256"}).config.jwt->ttl, std::chrono::minutes(5));
  EXPECT_TRUE(mentions(checked({"--auth-token=jwt,RS256"}).errors, "must have the form"));
  EXPECT_TRUE(mentions(checked({"--auth-token=jwt,ttl=1s,ttl=2s"}).errors, "must not set ttl twice"));
  for (const char* const ttl : {"5", "0s", "-1s", "x"}) {
    EXPECT_TRUE(mentions(checked({std::string("--auth-token=jwt,ttl=") + ttl}).errors, "ttl of at least 1s"));
  }
}

TEST(Config, TheBcryptCostIsLimited) {
  EXPECT_EQ(checked({}).config.bcrypt_cost, 10);
  EXPECT_EQ(checked({"--bcrypt-cost=4"}).config.bcrypt_cost, 4);
  EXPECT_TRUE(mentions(checked({"--bcrypt-cost=-1"}).errors, "from 4 to 31"));
  for (const std::string cost : {"3", "32"}) {
    const CheckedConfig result = checked({"--bcrypt-cost=" + cost});
    EXPECT_EQ(result.config.bcrypt_cost, 10) << "as in etcd";
    EXPECT_TRUE(mentions(result.warnings, "--bcrypt-cost is '" + cost + "'; kvd uses 10 instead"));
  }
}

TEST(Config, UnusedCertificatesCauseAWarning) {
  EXPECT_TRUE(mentions(checked({"--cert-file=c", "--key-file=k"}).warnings, "no https URL"));
  EXPECT_TRUE(mentions(checked({"--peer-cert-file=c"}).warnings, "--peer-cert-file"));
}

TEST(Config, HttpsForMetricsNeedsACertificateToo) {
  EXPECT_TRUE(
      mentions(checked({"--listen-metrics-urls=https://127.0.0.1:1"}).errors, "--listen-metrics-urls"));
}

TEST(Config, HelpHasOneShortLineForEachSupportedOption) {
  const std::string help = help_text();
  int lines = 0;
  for (const OptionSpec& flag : option_tables().common()) {
    const auto at = help.find("\n  --" + std::string(flag.name) + " ");
    EXPECT_EQ(at != std::string::npos, !flag.group.empty()) << flag.name;
    if (at == std::string::npos) continue;
    ++lines;
    EXPECT_LE(help.find('\n', at + 1) - at - 1, 100U) << flag.name;
  }
  EXPECT_GT(lines, 50);
  EXPECT_LT(std::ranges::count(help, '\n'), 210);  // with the notes and the exit codes
}

TEST(Url, KeepsIpv6Hosts) {
  const auto url = parse_url("http://[::1]:2380/");
  ASSERT_TRUE(url);
  EXPECT_EQ(url->host, "::1");
  EXPECT_EQ(url->text(), "http://[::1]:2380");
}

TEST(Url, BlanksInAListAreIgnored) {
  EXPECT_EQ(texts(parse_urls(" http://a:1 , http://b:2").value()),
            (std::vector<std::string>{"http://a:1", "http://b:2"}));
}

TEST(Url, UnixSocketsAreOnlyForClients) {
  for (const std::string text : {"unix:///run/kvd.sock", "unixs://localhost:2379"}) {
    const auto url = parse_url(text, UrlUse::kClients);
    ASSERT_TRUE(url) << text;
    EXPECT_EQ(url->text(), text);
    EXPECT_TRUE(url->is_address());
    EXPECT_FALSE(parse_url(text)) << text;
  }
  EXPECT_FALSE(parse_url("unix://", UrlUse::kClients));
  EXPECT_TRUE(mentions(checked({"--listen-peer-urls=unix:///run/kvd.sock"}).errors, "must be http or https"));
}

TEST(Url, RejectsInvalidUrls) {
  for (const char* text : {"", "http://", "http://h", "http://h:", "http://h:99999", "http://h:1/path",
                           "ftp://h:1", "http://:1", "http://a:b:1", "http://h:1x"}) {
    EXPECT_FALSE(parse_url(text)) << text;
  }
}

}  // namespace
}  // namespace tools::kvd
