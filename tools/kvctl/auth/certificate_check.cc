#include "tools/kvctl/auth/certificate_check.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <memory>

namespace tools::kvctl {
namespace {

std::unique_ptr<BIO, decltype(&BIO_free)> pem_reader(const std::string& pem) {
  return {BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free};
}

std::unique_ptr<X509, decltype(&X509_free)> next_certificate(BIO* reader) {
  return {PEM_read_bio_X509(reader, nullptr, nullptr, nullptr), X509_free};
}

/// Returns X509_V_OK or an error of X509_STORE_CTX_get_error(3).
int verify_chain(X509* certificate, const std::string& ca) {
  const std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> store(X509_STORE_new(), X509_STORE_free);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(X509_STORE_CTX_new(),
                                                                              X509_STORE_CTX_free);
  if (!store || !check) return X509_V_ERR_OUT_OF_MEM;
  const auto reader = pem_reader(ca);
  while (const auto trusted = next_certificate(reader.get())) X509_STORE_add_cert(store.get(), trusted.get());
  ERR_clear_error();  // the end of the text
  X509_STORE_set_flags(store.get(), X509_V_FLAG_PARTIAL_CHAIN);
  if (X509_STORE_CTX_init(check.get(), store.get(), certificate, nullptr) != 1) return X509_V_ERR_OUT_OF_MEM;
  return X509_verify_cert(check.get()) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check.get());
}

}  // namespace

std::optional<std::chrono::sys_seconds> expiry_of(const std::string& pem) {
  const auto certificate = next_certificate(pem_reader(pem).get());
  std::tm time{};
  if (!certificate || ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &time) != 1) return std::nullopt;
  return std::chrono::sys_seconds(std::chrono::seconds(::timegm(&time)));
}

std::string find_certificate_problem(const raft::NewCertificate& files,
                                     const raft::CertificateSubject& subject, const std::string& ca) {
  const auto certificate = next_certificate(pem_reader(files.certificate).get());
  const auto no_passphrase = [](char*, int, int, void*) { return -1; };
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(pem_reader(files.key).get(), nullptr, no_passphrase, nullptr), EVP_PKEY_free);
  if (!certificate || !key) return "is incomplete";
  if (X509_check_private_key(certificate.get(), key.get()) != 1) return "has the key of another certificate";
  if (const int error = verify_chain(certificate.get(), ca); error != X509_V_OK)
    return std::string("has a certificate that is not valid (") + X509_verify_cert_error_string(error) + ")";
  const auto is_named = [&](const std::string& host) {
    return X509_check_ip_asc(certificate.get(), host.c_str(), 0) == 1 ||
           X509_check_host(certificate.get(), host.data(), host.size(), 0, nullptr) == 1;
  };
  return std::ranges::all_of(subject.hosts, is_named) ? "" : "has a certificate for other addresses";
}

}  // namespace tools::kvctl
