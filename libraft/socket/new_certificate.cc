#include "libraft/socket/new_certificate.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <memory>

namespace raft {
namespace {

using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;
using Key = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using Buffer = std::unique_ptr<BIO, decltype(&BIO_free)>;

constexpr int kSerialBits = 127;  // RFC 5280 allows 20 bytes
/// Certificates are valid this long before they are created, because clocks differ.
constexpr long kClockDifferenceSeconds = 3600;

bool set_serial(X509* certificate) {
  const std::unique_ptr<BIGNUM, decltype(&BN_free)> number(BN_new(), BN_free);
  return number && BN_rand(number.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(certificate)) != nullptr;
}

/// `issuer` may be the certificate itself.
bool add_extension(X509* certificate, X509* issuer, int type, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const std::unique_ptr<X509_EXTENSION, decltype(&X509_EXTENSION_free)> extension(
      X509V3_EXT_conf_nid(nullptr, &context, type, value.c_str()), X509_EXTENSION_free);
  return extension && X509_add_ext(certificate, extension.get(), -1) == 1;
}

/// Returns the hosts in the format of OpenSSL's configuration, such as "IP:127.0.0.1,DNS:localhost".
std::string alternative_names(const std::vector<std::string>& hosts) {
  std::string names;
  for (const std::string& host : hosts) {
    const std::unique_ptr<ASN1_OCTET_STRING, decltype(&ASN1_OCTET_STRING_free)> address(
        a2i_IPADDRESS(host.c_str()), ASN1_OCTET_STRING_free);
    names.append(names.empty() ? "" : ",").append(address ? "IP:" : "DNS:").append(host);
  }
  return names;
}

bool add_name(X509_NAME* subject, const char* field, const std::string& value) {
  return value.empty() || X509_NAME_add_entry_by_txt(subject, field, MBSTRING_UTF8,
                                                     reinterpret_cast<const unsigned char*>(value.data()),
                                                     static_cast<int>(value.size()), -1, 0) == 1;
}

bool set_subject(X509* certificate, const std::string& common_name) {
  const std::unique_ptr<X509_NAME, decltype(&X509_NAME_free)> name(X509_NAME_new(), X509_NAME_free);
  return name && add_name(name.get(), "O", "kvd") && add_name(name.get(), "CN", common_name) &&
         X509_set_subject_name(certificate, name.get()) == 1;
}

bool add_extensions(X509* certificate, X509* issuer, const CertificateSubject& subject) {
  const auto add = [&](int type, const std::string& value) {
    return add_extension(certificate, issuer, type, value);
  };
  const bool has_hosts = !subject.hosts.empty();
  if (!add(NID_subject_key_identifier, "hash") || !add(NID_authority_key_identifier, "keyid") ||
      (has_hosts && !add(NID_subject_alt_name, alternative_names(subject.hosts)))) {
    return false;
  }
  if (subject.is_authority)
    return add(NID_key_usage, "critical,keyCertSign,cRLSign") &&
           add(NID_basic_constraints, "critical,CA:TRUE");
  return add(NID_key_usage, "critical,digitalSignature") &&
         add(NID_ext_key_usage, has_hosts ? "serverAuth,clientAuth" : "clientAuth") &&
         add(NID_basic_constraints, "critical,CA:FALSE");
}

bool fill(X509* certificate, EVP_PKEY* key, X509* issuer, const CertificateSubject& subject,
          std::chrono::days validity) {
  constexpr int kVersion3 = 2;
  return X509_set_version(certificate, kVersion3) == 1 && set_serial(certificate) &&
         X509_gmtime_adj(X509_getm_notBefore(certificate), -kClockDifferenceSeconds) != nullptr &&
         X509_time_adj_ex(X509_getm_notAfter(certificate), static_cast<int>(validity.count()), 0, nullptr) !=
             nullptr &&
         set_subject(certificate, subject.common_name) &&
         X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
         X509_set_pubkey(certificate, key) == 1 && add_extensions(certificate, issuer, subject);
}

std::string content_of(BIO* buffer) {
  char* text = nullptr;
  const long size = BIO_get_mem_data(buffer, &text);
  return {text, static_cast<std::size_t>(size)};
}

Buffer buffer_with(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

std::unexpected<Error> openssl_error() {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return fail(ErrorCode::kUnavailable, "new certificate", reason == nullptr ? "cannot be created" : reason);
}

}  // namespace

Result<NewCertificate> create_certificate(const CertificateSubject& subject, std::chrono::days validity,
                                          const NewCertificate* issuer) {
  const Key key(EVP_EC_gen("P-256"), EVP_PKEY_free);
  const Certificate certificate(X509_new(), X509_free);
  Certificate issuer_certificate(nullptr, X509_free);
  Key issuer_key(nullptr, EVP_PKEY_free);
  if (issuer != nullptr) {
    issuer_certificate.reset(
        PEM_read_bio_X509(buffer_with(issuer->certificate).get(), nullptr, nullptr, nullptr));
    issuer_key.reset(PEM_read_bio_PrivateKey(buffer_with(issuer->key).get(), nullptr, nullptr, nullptr));
    if (!issuer_certificate || !issuer_key ||
        X509_check_private_key(issuer_certificate.get(), issuer_key.get()) != 1) {
      return openssl_error();
    }
  }
  const Buffer certificate_text(BIO_new(BIO_s_mem()), BIO_free);
  const Buffer key_text(BIO_new(BIO_s_mem()), BIO_free);
  const bool is_created =
      key && certificate && certificate_text && key_text &&
      fill(certificate.get(), key.get(), issuer_certificate ? issuer_certificate.get() : certificate.get(),
           subject, validity) &&
      X509_sign(certificate.get(), issuer_key ? issuer_key.get() : key.get(), EVP_sha256()) > 0 &&
      PEM_write_bio_X509(certificate_text.get(), certificate.get()) == 1 &&
      PEM_write_bio_PrivateKey(key_text.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) == 1;
  if (!is_created) return openssl_error();
  return NewCertificate{content_of(certificate_text.get()), content_of(key_text.get())};
}

}  // namespace raft
