// The rules for settings, as a program meets them that fills a Config itself.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <tuple>

#include "libkv/member/last_start.h"
#include "libkv/member/member.h"
#include "libkv/member/settings/rules.h"
#include "libraft/core/membership.h"
#include "tests/support/certificates.h"
#include "tests/support/temporary_directory.h"
#include "tools/kvd/config.h"

namespace kv::member {
namespace {

class SettingsOfAProgram : public ::testing::Test {
 protected:
  using Change = std::function<void(Config&)>;

  static std::vector<Url> urls(const char* list) {
    return raft::parse_urls(list, raft::UrlUse::kClients).value();
  }

  /// The start has no network, so it fails even if the settings are accepted.
  raft::Error start_error(const Change& change, const raft::LogSink& log = {}) const {
    Config config = config_;
    config.environment.transport = [](const auto&) {
      return raft::fail(raft::ErrorCode::kCancelled, "accepted", "");
    };
    change(config);
    const auto started = Member::start(config, log);
    return started ? raft::Error{} : started.error();
  }

  Config completed(const Change& change) const {
    Config config = config_;
    change(config);
    const auto accepted = first_error_of(apply_rules(config, nullptr), config);
    EXPECT_TRUE(accepted) << accepted.error().text();
    return config;
  }

  const raft::testing::TemporaryDirectory parent_;
  Config config_{.data_dir = parent_.path() + "/data", .listen_peer_urls = urls("http://127.0.0.1:1")};
};

TEST_F(SettingsOfAProgram, WhatKvdRefusesIsRefusedForTheSameReasonBeforeAnyFileIsCreated) {
  const std::vector<std::tuple<std::string, std::string, Change>> table{
      {"--client-cert-auth", "certificate_names", [](Config& c) { c.certificate_names = true; }},
      {"--peer-client-cert-auth", "peer_tls.client_cert_auth",
       [](Config& c) { c.peer_tls.client_cert_auth = true; }},
      {"--client-crl-file=f", "client_tls.trusted_ca_file", [](Config& c) { c.client_tls.crl_file = "f"; }},
      {"--peer-cert-allowed-cn=a", "peer_tls.trusted_ca_file",
       [](Config& c) { c.peer_tls.allowed_common_names = {"a"}; }},
      {"--listen-metrics-urls=https://127.0.0.1:2", "listen_metrics_urls",
       [](Config& c) { c.listen_metrics_urls = urls("https://127.0.0.1:2"); }},
      {"--max-client-connections=0", "max_client_connections",
       [](Config& c) { c.max_client_connections = 0; }},
      {"--auth-token=jwt,ttl=0s", "jwt", [](Config& c) { c.jwt.emplace().ttl = {}; }}};
  for (const auto& [option, field, change] : table) {
    const raft::Error error = start_error(change);
    SCOPED_TRACE(error.text());
    EXPECT_EQ(error.code, raft::ErrorCode::kInvalidArgument);
    EXPECT_TRUE(error.where.starts_with(field));
    const auto of_kvd =
        tools::kvd::check_settings(tools::kvd::parse_arguments(std::vector{option}).value()).errors;
    EXPECT_TRUE(of_kvd.at(0).contains(error.what)) << of_kvd.at(0);
  }
  EXPECT_FALSE(std::filesystem::exists(config_.data_dir));
}

TEST_F(SettingsOfAProgram, HarmlessValuesThatOnlyKvdRefusesAreAcceptedWithAWarning) {
  const std::vector<std::pair<std::string, Change>> table{
      {"--cors=a", [](Config& c) { c.cors_origins = {"a"}; }},
      {"--io-threads=-1", [](Config& c) { c.io_threads = -1; }},
      {"--max-client-connections=2147483647", [](Config& c) { c.max_client_connections = 2147483647; }},
      {"--election-timeout=60000", [](Config& c) { c.election_timeout = std::chrono::minutes(1); }}};
  for (const auto& [option, change] : table) {
    Config config = config_;
    change(config);
    const ConfigReport report = apply_rules(config, nullptr);
    EXPECT_TRUE(report.errors.empty()) << option;
    EXPECT_TRUE(report.warnings.at(0).starts_with(option.substr(0, option.find('='))))
        << report.warnings.at(0);
    EXPECT_FALSE(
        tools::kvd::check_settings(tools::kvd::parse_arguments(std::vector{option}).value()).errors.empty());
  }
  EXPECT_EQ(completed([](Config& c) { c.max_client_connections = SIZE_MAX; }).max_client_connections,
            1U << 24U);
}

TEST_F(SettingsOfAProgram, MistakesThatAParserWouldFindAreRefused) {
  EXPECT_EQ(start_error([](Config& c) { c.listen_peer_urls = urls("unix://peer"); }).where,
            "listen_peer_urls");
  EXPECT_EQ(start_error([](Config& c) { c.initial_cluster["default"] = {"127.0.0.1:1"}; }).where,
            "initial_cluster");
  EXPECT_EQ(start_error([](Config& c) {
              c.initial_advertise_peer_urls = c.listen_peer_urls;
              c.initial_cluster["default"] = {"http://127.0.0.1:2"};
            }).where,
            "initial_cluster");
}

TEST_F(SettingsOfAProgram, AnAuditLogNeedsNoSink) {
  EXPECT_EQ(start_error([](Config& c) { c.audit_log = api::AuditScope::kKeys; }).where, "accepted");
}

TEST_F(SettingsOfAProgram, FilesAreCheckedAndWarningsAreLogged) {
  const std::string missing = parent_.path() + "/missing.pem";
  std::string logged;
  const auto log = [&](raft::LogLevel, std::string_view line) { logged += line; };
  EXPECT_EQ(start_error([&](Config& c) { c.client_tls.trusted_ca_file = missing; }, log).where, missing);
  EXPECT_TRUE(logged.contains("configuration-warning") && logged.contains("has no https URL")) << logged;
  std::ofstream(config_.data_dir) << "a file";
  EXPECT_TRUE(start_error([](Config&) {}).what.starts_with("is not a directory"));
}

TEST_F(SettingsOfAProgram, ACaRequiresCertificatesAndThePolicyAppliesOnAllPorts) {
  const Config config = completed([](Config& c) {
    c.client_tls.trusted_ca_file = c.peer_tls.trusted_ca_file = raft::testing::certificate_file("ca.pem");
    c.client_tls.policy.min = raft::TlsVersion::kTls13;
    c.peer_tls.allowed_common_names = {"member"};
  });
  EXPECT_TRUE(config.client_tls.client_cert_auth);
  EXPECT_TRUE(config.peer_tls.client_cert_auth);
  EXPECT_EQ(config.peer_tls.policy.min, raft::TlsVersion::kTls13);
  EXPECT_FALSE(config.verify_peer_hosts);
}

TEST_F(SettingsOfAProgram, OwnCertificatesMayHaveOtherNamesButNeverReplaceThoseOfACa) {
  config_.listen_peer_urls = urls("https://127.0.0.1:1");
  config_.creates_peer_certificate = true;
  const auto with_file = [&](const std::string& file) {
    return completed([&](Config& c) { c.peer_tls.cert_file = c.peer_tls.key_file = file; });
  };
  EXPECT_EQ(with_file("").peer_tls.cert_file, config_.data_dir + "/fixtures/peer/cert.pem");
  EXPECT_TRUE(with_file(parent_.path() + "/new.pem").creates_peer_certificate);
  EXPECT_TRUE(with_file(raft::testing::certificate_file("stranger.pem")).creates_peer_certificate);
  const Config issued = with_file(raft::testing::certificate_file("server.pem"));
  EXPECT_FALSE(issued.creates_peer_certificate);
  EXPECT_FALSE(issued.peer_tls.skip_verification);
}

TEST_F(SettingsOfAProgram, ZeroAndExcessiveNumbersMeanWhatTheyMeanInEtcd) {
  const Config config = completed([](Config& c) {
    c.snapshot_count = c.max_concurrent_streams = 0;
    c.auto_compaction.period = c.watch_progress_interval = c.auth_token_ttl = {};
    c.max_request_bytes = SIZE_MAX;
    c.bcrypt_cost = 32;
  });
  const auto defaulted = [](const Config& c) {
    return std::tuple(c.snapshot_count, c.max_concurrent_streams, c.watch_progress_interval, c.auth_token_ttl,
                      c.bcrypt_cost);
  };
  EXPECT_TRUE(defaulted(config) == defaulted(config_));
  EXPECT_EQ(config.max_request_bytes, 1U << 30U);
  EXPECT_EQ(config.auto_compaction.mode, AutoCompactionOptions::Mode::kOff);
}

TEST_F(SettingsOfAProgram, OnlyPeerUrlsThatOthersCanUseAreAnnounced) {
  const auto announces = [&](const std::string& known, const Change& change) {
    const LastStart last{.peer_urls = {.urls = {"http://127.0.0.1:2"}}};
    return !make_last_start(last, completed(change), {known}).peer_urls.replaces.empty();
  };
  EXPECT_TRUE(announces("http://127.0.0.1:2", [](Config&) {}));
  EXPECT_TRUE(announces("http://127.0.0.1:2", [](Config& c) { c.listen_peer_urls = urls("http://a:1"); }));
  EXPECT_FALSE(
      announces("http://127.0.0.1:2", [](Config& c) { c.listen_peer_urls = urls("http://0.0.0.0:1"); }));
  EXPECT_FALSE(announces("http://127.0.0.1:2", [](Config& c) { c.uses_etcd_defaults = true; }));
  EXPECT_FALSE(announces("http://proxy:2", [](Config&) {}));
  EXPECT_TRUE(
      announces("http://proxy:2", [](Config& c) { c.initial_advertise_peer_urls = urls("http://a:1"); }));
  const Config listed = completed([](Config& c) { c.initial_cluster["default"] = {"HTTP://a:1/"}; });
  EXPECT_FALSE(listed.sets_peer_urls);
  EXPECT_EQ(listed.initial_advertise_peer_urls, urls("http://a:1"));
}

}  // namespace
}  // namespace kv::member
