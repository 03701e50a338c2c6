#include "libraft/socket/signed_chains.h"

#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/x509.h>

#include <ctime>
#include <memory>
#include <string>
#include <utility>

#include "libraft/socket/certificate_files.h"
#include "tests/support/certificates.h"

namespace raft {
namespace {

class SignedChainsTest : public ::testing::Test {
 protected:
  SignedChainsTest() { X509_STORE_add_cert(trusted_.get(), load("ca").get()); }

  static OwnedCertificate load(const std::string& who) {
    return std::move(read_certificates(testing::certificate_file(who + ".pem")).value().certificates.front());
  }

  /// The certificate of the client, with another end and signed with the key of `signer`.
  static OwnedCertificate signed_by(const std::string& signer, std::time_t end) {
    const OwnedCertificate changed = load("client");
    ASN1_TIME_set(X509_getm_notAfter(changed.get()), end);
    const OwnedPrivateKey key = read_private_key(testing::certificate_file(signer + ".key")).value();
    EXPECT_GT(X509_sign(changed.get(), key.get(), EVP_sha256()), 0);
    return {X509_dup(changed.get()), X509_free};
  }

  /// Returns OpenSSL's error code, and counts how often OpenSSL's own check has accepted a certificate.
  int verify(const OwnedCertificate& certificate, std::time_t later = 0) {
    const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> verification(X509_STORE_CTX_new(),
                                                                                       X509_STORE_CTX_free);
    EXPECT_EQ(X509_STORE_CTX_init(verification.get(), trusted_.get(), certificate.get(), nullptr), 1);
    X509_STORE_CTX_set_time(verification.get(), 0, soon_ + later);
    checked_ = 0;
    X509_STORE_CTX_set_verify_cb(verification.get(), [](int is_accepted, X509_STORE_CTX* /*verification*/) {
      checked_ += is_accepted;
      return is_accepted;
    });
    const int outcome = chains_.verify(verification.get());
    const int error = X509_STORE_CTX_get_error(verification.get());
    EXPECT_EQ(outcome == 1, error == X509_V_OK);
    return error;
  }

  static inline int checked_ = 0;
  const std::time_t soon_ = std::time(nullptr) + 600;  // after the certificates were made
  const std::time_t tomorrow_ = soon_ + 86400;
  std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> trusted_{X509_STORE_new(), X509_STORE_free};
  SignedChains chains_;
};

TEST_F(SignedChainsTest, AChainIsCheckedOnce) {
  EXPECT_EQ(verify(load("client")), X509_V_OK);
  EXPECT_EQ(checked_, 2);
  EXPECT_EQ(verify(load("client")), X509_V_OK);
  EXPECT_EQ(checked_, 0);
  EXPECT_EQ(verify(load("server")), X509_V_OK);
  EXPECT_EQ(checked_, 2);
}

TEST_F(SignedChainsTest, TheSameContentWithAnotherSignatureIsRefusedEveryTime) {
  EXPECT_EQ(verify(signed_by("ca", tomorrow_)), X509_V_OK);
  const OwnedCertificate forged = signed_by("stranger", tomorrow_);
  EXPECT_EQ(verify(forged), X509_V_ERR_CERT_SIGNATURE_FAILURE);
  EXPECT_EQ(verify(forged), X509_V_ERR_CERT_SIGNATURE_FAILURE);
}

TEST_F(SignedChainsTest, AKnownChainStillNeedsATrustedCa) {
  EXPECT_EQ(verify(load("client")), X509_V_OK);
  trusted_.reset(X509_STORE_new());
  EXPECT_EQ(verify(load("client")), X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY);
}

TEST_F(SignedChainsTest, AKnownChainIsOnlyAcceptedWhileItIsValid) {
  const OwnedCertificate brief = signed_by("ca", soon_ + 10);
  EXPECT_EQ(verify(brief), X509_V_OK);
  EXPECT_EQ(verify(brief, 9), X509_V_OK);
  EXPECT_EQ(checked_, 0);
  EXPECT_EQ(verify(brief, 11), X509_V_ERR_CERT_HAS_EXPIRED);
  EXPECT_EQ(verify(brief, -soon_), X509_V_ERR_CERT_NOT_YET_VALID);
}

TEST_F(SignedChainsTest, TheirNumberIsLimited) {
  EXPECT_EQ(verify(load("client")), X509_V_OK);
  for (std::size_t i = 0; i < SignedChains::kChainsMax; ++i)
    ASSERT_EQ(verify(signed_by("ca", tomorrow_ + static_cast<std::time_t>(i))), X509_V_OK);
  EXPECT_EQ(verify(load("client")), X509_V_OK);
  EXPECT_EQ(checked_, 2);
}

}  // namespace
}  // namespace raft
