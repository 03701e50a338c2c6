#include "tests/support/certificates.h"

#include <gtest/gtest.h>

#include <fstream>

#include "libraft/socket/certificate_files.h"
#include "libraft/socket/new_certificate.h"
#include "libraft/socket/tls_context.h"
#include "tests/support/temporary_directory.h"

namespace raft {
namespace {

using std::chrono::days;
using std::chrono::seconds;
using testing::certificate_file;

class CertificateFilesTest : public ::testing::Test {
 protected:
  /// Returns the days from now until the file expires, rounded.
  long days_left(const std::string& file, CertificateUse use) const {
    const auto validity = validity_of(file, use);
    EXPECT_TRUE(validity) << validity.error().text();
    return validity ? std::chrono::round<days>(validity->until - now_).count() : 0;
  }
  std::string joined(const std::string& first, const std::string& second) const {
    const std::string path = directory_.path() + "/joined.pem";
    std::ofstream(path) << std::ifstream(certificate_file(first)).rdbuf()
                        << std::ifstream(certificate_file(second)).rdbuf();
    return path;
  }

  const testing::TemporaryDirectory directory_;
  const std::chrono::sys_seconds now_ = std::chrono::floor<seconds>(std::chrono::system_clock::now());
};

TEST_F(CertificateFilesTest, AChainExpiresWithItsFirstCertificateAndAuthoritiesWithTheLast) {
  const std::string both = joined("server.pem", "expired.pem");
  EXPECT_EQ(days_left(certificate_file("server.pem"), CertificateUse::kIdentity), 2);
  EXPECT_EQ(days_left(both, CertificateUse::kIdentity), 0);
  EXPECT_EQ(days_left(both, CertificateUse::kAuthorities), 2);
  EXPECT_EQ(days_left(certificate_file("ca.crl"), CertificateUse::kRevocations), 2);
}

TEST_F(CertificateFilesTest, ErrorsNameTheFile) {
  const std::string key = certificate_file("server.key");
  EXPECT_EQ(validity_of(key, CertificateUse::kIdentity).error().text(),
            key + ": contains a private key, but no certificate; check whether the files are swapped");
  EXPECT_EQ(validity_of(key, CertificateUse::kRevocations).error().text(),
            key + ": contains no certificate revocation list");
  EXPECT_EQ(validity_of("/none", CertificateUse::kIdentity).error().text(),
            "/none: No such file or directory");
  const std::string cut = directory_.path() + "/cut.pem";
  std::ofstream(cut) << "-----BEGIN CERTIFICATE-----\nMIIB";
  EXPECT_FALSE(validity_of(cut, CertificateUse::kAuthorities));
}

TEST_F(CertificateFilesTest, EveryBlockIsReadOrTheFileIsRefused) {
  const auto text_of = [](const std::string& name) {
    std::ifstream in(certificate_file(name));
    return std::string(std::istreambuf_iterator<char>(in), {});
  };
  const auto replaced = [](std::string text, const std::string& from, const std::string& to) {
    for (auto at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
      text.replace(at, from.size(), to);
    return text;
  };
  const std::string path = directory_.path() + "/bundle";
  const auto count = [&path](const std::string& text, bool has_lists) {
    std::ofstream(path) << text;
    const auto lists = read_revocation_lists(path);
    const auto bundle = read_certificates(path);
    if (has_lists) return lists ? lists->size() : 0;
    return bundle ? bundle->certificates.size() : 0;
  };
  for (const bool has_lists : {false, true}) {
    const std::string one = text_of(has_lists ? "ca.crl" : "ca.pem");
    for (const std::string& second :
         {"# new\n\xef\xbb\xbf" + one, "  " + replaced(one, "\n", "\n  "), replaced(one, "\n", "\r\n"),
          replaced(one, "\n", "\n\n"), replaced(one, "\n", " "), "subject=CN = a\n" + one, one + '\0',
          text_of("server.key") + one})
      EXPECT_EQ(count(one + second, has_lists), 2U) << second;
    std::string wide = "\xff\xfe";
    for (const char c : replaced(one + one, "\n", "\r\n")) wide += {c, '\0'};
    EXPECT_EQ(count(wide, has_lists), 2U);
    EXPECT_EQ(count(one + wide, has_lists), 0U);
    EXPECT_EQ(count(one.substr(0, one.size() - 1) + one, has_lists), 2U);
    for (const std::string& disabled : {"# " + replaced(one, "\n", "\n# "), "#" + one})
      EXPECT_EQ(count(one + disabled, has_lists), 1U) << disabled;
    for (const std::string& second :
         {one.substr(1), one.substr(40), one.substr(0, 100), one.substr(0, 100) + "\n" + one, "# new" + one,
          replaced(one, "\n", "\\n"), replaced(one, "-----\nMI", "-----\n"), "> " + one,
          replaced(replaced(one, "CERTIFICATE", "CERT"), "X509 CRL", "CRL"), std::string("0\x82\x01\x02")})
      EXPECT_EQ(count(one + second, has_lists), 0U) << second;
  }
}

TEST_F(CertificateFilesTest, ARevocationListAmongTheAuthoritiesIsNotIgnored) {
  TlsOptions options{.cert_file = certificate_file("server.pem"),
                     .key_file = certificate_file("server.key"),
                     .trusted_ca_file = joined("ca.pem", "ca.crl")};
  EXPECT_FALSE(TlsContext::for_server(options));
  options.crl_file = options.trusted_ca_file;
  EXPECT_TRUE(TlsContext::for_server(options));
}

TEST_F(CertificateFilesTest, ASelfSignedCertificateIsValidForItsHosts) {
  const auto made = create_certificate({.hosts = {"127.0.0.1", "::1", "localhost"}}, days(365));
  ASSERT_TRUE(made) << made.error().text();
  TlsOptions options{.cert_file = directory_.path() + "/cert.pem",
                     .key_file = directory_.path() + "/key.pem"};
  std::ofstream(options.cert_file) << made->certificate;
  std::ofstream(options.key_file) << made->key;
  EXPECT_EQ(days_left(options.cert_file, CertificateUse::kIdentity), 365);
  EXPECT_TRUE(TlsContext::for_server(options));
}

}  // namespace
}  // namespace raft
