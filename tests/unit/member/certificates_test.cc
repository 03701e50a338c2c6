#include "libkv/member/certificates.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "tests/support/certificates.h"
#include "tests/support/temporary_directory.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvd/config.h"

namespace tools::kvd {
namespace {

using kv::member::CertificateExpiry;
using kv::member::ExpiryLog;
using raft::testing::certificate_file;
using std::chrono::days;
using std::chrono::hours;
using std::chrono::sys_seconds;

constexpr sys_seconds kExpiry{days(20000)};  // 2024-10-04

CertificateExpiry expiry_after(std::chrono::seconds validity) {
  return {.file = {.option = "cert-file", .path = "/c", .use = raft::CertificateUse::kIdentity},
          .validity = {.from = kExpiry - validity, .until = kExpiry}};
}

TEST(Certificates, AWarningComesAWeekBeforeTheExpiry) {
  const CertificateExpiry usual = expiry_after(days(365));
  EXPECT_EQ(expiry_warning(usual, kExpiry - days(7) - hours(1)), std::nullopt);
  EXPECT_EQ(expiry_warning(usual, kExpiry - days(7)), "expires on 2024-10-04 00:00 UTC");
  EXPECT_EQ(expiry_warning(usual, kExpiry), "has expired on 2024-10-04 00:00 UTC");
}

TEST(Certificates, ShortLivedCertificatesAreReplacedLater) {
  EXPECT_EQ(expiry_warning(expiry_after(days(4)), kExpiry - hours(25)), std::nullopt);
  EXPECT_NE(expiry_warning(expiry_after(days(4)), kExpiry - hours(24)), std::nullopt);
}

TEST(Certificates, TheExpiryIsLoggedOnceADay) {
  std::vector<std::string> lines;
  ExpiryLog log([&lines](raft::LogLevel, std::string_view line) { lines.emplace_back(line); });
  const std::vector<CertificateExpiry> expiries{expiry_after(days(365))};
  for (int hour = 0; hour < 49; ++hour) log.report(expiries, kExpiry - days(2) + hours(hour));
  ASSERT_EQ(lines.size(), 3U);
  EXPECT_EQ(
      lines.front(),
      "event=certificate-expiry option=--cert-file file=/c reason=\"it expires on 2024-10-04 00:00 UTC\" "
      "action=\"replace the file; a restart is not necessary\"");
  EXPECT_NE(lines.back().find("has expired on"), std::string::npos);
}

class CertificateSettingsTest : public ::testing::Test {
 protected:
  CheckedConfig check(std::vector<std::string> arguments) const {
    arguments.push_back("--data-dir=" + directory_.path());
    return check_settings(parse_arguments(arguments).value());
  }

  const raft::testing::TemporaryDirectory directory_;
  const sys_seconds now_ = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
};

TEST_F(CertificateSettingsTest, AKeyOfAnotherCertificateIsAStartError) {
  const std::string key = certificate_file("client.key");
  const Config config =
      check({"--listen-peer-urls=https://127.0.0.1:1", "--peer-cert-file=" + certificate_file("server.pem"),
             "--peer-key-file=" + key})
          .config;
  const auto error = find_start_error(config);
  ASSERT_TRUE(error);
  EXPECT_EQ(error->exit, kExitConfig);
  EXPECT_EQ(error->text, key + ": is not the key of the certificate in " + certificate_file("server.pem"));
}

TEST_F(CertificateSettingsTest, OwnCertificatesAreCreatedOnceAndRenewedBeforeTheyExpire) {
  const Config config = check({"--listen-peer-urls=https://127.0.0.1:1", "--peer-auto-tls"}).config;
  EXPECT_FALSE(find_start_error(config)) << "they need not exist yet";
  const auto until = [&](sys_seconds now) {
    const auto created = create_own_certificates(config, now);
    EXPECT_TRUE(created) << created.error().text();
    return raft::validity_of(config.peer_tls.cert_file, raft::CertificateUse::kIdentity)->until;
  };
  const sys_seconds first = until(now_);
  EXPECT_GE(first, now_ + days(365));
  EXPECT_EQ(until(now_ + days(300)), first);
  const std::string key_directory = std::filesystem::path(config.peer_tls.key_file).parent_path();
  EXPECT_EQ(std::filesystem::status(key_directory).permissions(), std::filesystem::perms::owner_all);
  const auto written = [&] { return std::filesystem::last_write_time(config.peer_tls.cert_file); };
  const auto before = written();
  until(first - days(1));
  EXPECT_NE(written(), before);
}

}  // namespace
}  // namespace tools::kvd
