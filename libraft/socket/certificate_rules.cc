#include "libraft/socket/certificate_rules.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <memory>
#include <new>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/text.h"
#include "libraft/socket/revocations.h"
#include "libraft/socket/signed_chains.h"
#include "libraft/socket/uri_pattern.h"

namespace raft {
namespace {

constexpr std::size_t kSubjectBytesMax = 256;

/// `pattern` may begin with "*.", which stands for exactly one label.
bool matches_name(std::string_view pattern, std::string_view host) {
  const auto lower = [](char c) { return std::tolower(static_cast<unsigned char>(c)); };
  if (std::ranges::equal(pattern, host, {}, lower, lower)) return true;
  if (host.ends_with('.')) host.remove_suffix(1);
  if (const auto dot = host.find('.');
      pattern.starts_with("*.") && dot != 0 && dot != std::string_view::npos) {
    pattern.remove_prefix(1);
    host.remove_prefix(dot);
  }
  return std::ranges::equal(pattern, host, {}, lower, lower);
}

/// Returns the subject alternative names of the type GEN_DNS or GEN_URI. They may contain any bytes.
std::vector<std::string> alternative_names(const X509* certificate, int wanted) {
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      GENERAL_NAMES_free);
  std::vector<std::string> found;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const void* const value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
    if (type != wanted) continue;
    const auto* const name = static_cast<const ASN1_STRING*>(value);
    found.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(name)),
                       static_cast<std::size_t>(ASN1_STRING_length(name)));
  }
  return found;
}

bool is_spiffe_uri(std::string_view uri) {
  return uri.starts_with(kSpiffeScheme);
}

/// Returns why a certificate with a SPIFFE ID is no leaf certificate by the specification X.509-SVID. Empty
/// if it is one, or if it has no such ID.
std::string_view svid_fault(const X509* certificate) {
  const std::vector<std::string> uris = alternative_names(certificate, GEN_URI);
  if (std::ranges::none_of(uris, is_spiffe_uri)) return {};
  if (uris.size() > 1) return "it has several URIs";
  auto* const cached = const_cast<X509*>(certificate);  // OpenSSL only fills its cache of the extensions
  const std::uint32_t flags = X509_get_extension_flags(cached);
  const std::uint32_t usage = (flags & EXFLAG_KUSAGE) != 0 ? X509_get_key_usage(cached) : 0;
  if ((flags & EXFLAG_CA) != 0 || (usage & (KU_KEY_CERT_SIGN | KU_CRL_SIGN)) != 0)
    return "it is a signing certificate";
  return {};
}

bool is_sent_by_peer(const X509_STORE_CTX* verification, const X509* certificate) {
  const STACK_OF(X509)* const sent = X509_STORE_CTX_get0_untrusted(verification);
  for (int i = 0; i < sk_X509_num(sent); ++i) {
    if (sk_X509_value(sent, i) == certificate) return true;
  }
  return false;
}

/// OpenSSL chooses an issuer by its name and identifiers, and tries no other. But while an authority is being
/// replaced, there are two with the same name, and a renewed one has another serial number. So the signature
/// decides between trusted authorities. Not between those of the other side, which could send hundreds.
template <class Certificate>  // X509, which is const since OpenSSL 4
int is_issuer(X509_STORE_CTX* verification, Certificate* certificate, Certificate* issuer) {
  const bool fits = X509_check_issued(issuer, certificate) == X509_V_OK;
  const bool has_key_ids =
      X509_get0_authority_key_id(certificate) != nullptr && X509_get0_subject_key_id(issuer) != nullptr;
  if ((fits && has_key_ids) || certificate == issuer || is_sent_by_peer(verification, issuer))
    return fits ? 1 : 0;
  if (X509_NAME_cmp(X509_get_issuer_name(certificate), X509_get_subject_name(issuer)) != 0) return 0;
  ERR_set_mark();
  const bool has_signed = X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
  ERR_pop_to_mark();
  return has_signed ? 1 : 0;
}

/// Checks the purposes in a verified chain as Go does: each extended key usage must permit `usage`, and the
/// other key usages of the first certificate do not matter. Returns an error code of OpenSSL.
int check_purposes(const STACK_OF(X509) * chain, std::uint32_t usage) {
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    X509* const certificate = sk_X509_value(chain, i);
    if ((X509_get_extended_key_usage(certificate) & (usage | XKU_ANYEKU)) == 0)
      return X509_V_ERR_INVALID_PURPOSE;
    if (i > 0 && (X509_get_extension_flags(certificate) & (EXFLAG_CA | EXFLAG_V1)) == 0)
      return X509_V_ERR_INVALID_CA;
  }
  return X509_V_OK;
}

/// Belongs to an SSL_CTX, and is freed together with it.
struct CertificateRules {
  std::shared_ptr<const Revocations> revoked;  // shared with the contexts that replace this one
  std::vector<std::string> common_names;
  std::vector<std::string> hosts;
  std::vector<std::string> uris;
  CertificateName client_name = CertificateName::kCommonName;
  std::shared_ptr<SignedChains> signed_chains = std::make_shared<SignedChains>();  // shared with copies

  /// Whether a server is accepted or refused for its URIs, so that its host does not matter.
  [[nodiscard]] bool is_decided_by_uri(const X509* certificate) const {
    return !uris.empty() && (has_allowed_uri(certificate) || !has_allowed_name(certificate));
  }

  /// Returns an error code of OpenSSL; X509_V_OK if the chain is accepted.
  [[nodiscard]] int check(const STACK_OF(X509) * chain) const {
    if (revoked->has_any_of(chain)) return X509_V_ERR_CERT_REVOKED;
    return has_allowed_name(sk_X509_value(chain, 0)) ? X509_V_OK : X509_V_ERR_APPLICATION_VERIFICATION;
  }

 private:
  [[nodiscard]] bool has_allowed_uri(const X509* certificate) const {
    std::vector<std::string> own = alternative_names(certificate, GEN_URI);
    if (!svid_fault(certificate).empty()) std::erase_if(own, is_spiffe_uri);
    // An ID that is listed in full cannot be mistaken for another one, whatever its form.
    const auto allows = [](const std::string& entry, const std::string& uri) {
      return matches_uri(entry, uri) && (entry == uri || !is_spiffe_uri(uri) || is_workload_id(uri));
    };
    return std::ranges::find_first_of(uris, own, allows) != uris.end();
  }
  [[nodiscard]] bool has_allowed_name(const X509* certificate) const {
    if (common_names.empty() && hosts.empty() && uris.empty()) return true;
    const std::string name = common_name_of(certificate);
    return has_allowed_uri(certificate) || (!name.empty() && std::ranges::count(common_names, name) > 0) ||
           std::ranges::any_of(hosts,
                               [&](const std::string& host) { return is_valid_for_host(certificate, host); });
  }
};

void free_rules(void* /*parent*/, void* rules, CRYPTO_EX_DATA* /*data*/, int /*index*/, long /*argument*/,
                void* /*pointer*/) {
  const std::unique_ptr<CertificateRules> freed(static_cast<CertificateRules*>(rules));
}

int rules_index() {
  static const int index = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, free_rules);
  return index;
}

const CertificateRules& rules_of(const SSL* connection) {
  return *static_cast<const CertificateRules*>(
      SSL_CTX_get_ex_data(SSL_get_SSL_CTX(connection), rules_index()));
}

int reason_index() {
  static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
  return index;
}

const SSL* connection_of(const X509_STORE_CTX* verification) {
  return static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx()));
}

void record_reason(X509_STORE_CTX* verification) {
  const SSL* const connection = connection_of(verification);
  auto* const reason = static_cast<std::string*>(SSL_get_ex_data(connection, reason_index()));
  const X509* const certificate = X509_STORE_CTX_get0_cert(verification);
  if (reason == nullptr || certificate == nullptr) return;
  const int error = X509_STORE_CTX_get_error(verification);
  *reason = "the certificate of " + subject_of(certificate) + ": " +
            (error == X509_V_ERR_APPLICATION_VERIFICATION ? "it has none of the allowed names"
                                                          : X509_verify_cert_error_string(error));
  const std::string_view fault = svid_fault(certificate);
  if (error == X509_V_ERR_APPLICATION_VERIFICATION && !fault.empty())
    reason->append(", and is not a valid SVID: ").append(fault);
}

/// Replaces X509_verify_cert(). Every trusted certificate ends a chain, also that of an intermediate
/// authority or of the other side itself. Purposes and host names are checked here. `role` is that of the
/// certificate's owner.
int verify_chain(X509_STORE_CTX* verification, const CertificateRules& rules, TlsRole role) {
  X509_VERIFY_PARAM* const parameters = X509_STORE_CTX_get0_param(verification);
  const char* const expected = X509_VERIFY_PARAM_get0_host(parameters, 0);
  std::string host = expected == nullptr ? "" : expected;
  if (rules.is_decided_by_uri(X509_STORE_CTX_get0_cert(verification))) {
    host.clear();
    X509_VERIFY_PARAM_set1_ip(parameters, nullptr, 0);
  }
  X509_VERIFY_PARAM_set1_host(parameters, nullptr, 0);
  X509_VERIFY_PARAM_set_hostflags(parameters, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);  // for name constraints
  X509_VERIFY_PARAM_set_flags(parameters, X509_V_FLAG_PARTIAL_CHAIN);
  X509_VERIFY_PARAM_set_purpose(parameters, X509_PURPOSE_ANY);
  int outcome = rules.signed_chains->verify(verification);
  if (outcome > 0) {
    const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(verification);
    int error = check_purposes(chain, role == TlsRole::kClient ? XKU_SSL_CLIENT : XKU_SSL_SERVER);
    if (!host.empty() && !is_valid_for_host(sk_X509_value(chain, 0), host))
      error = X509_V_ERR_HOSTNAME_MISMATCH;
    if (error == X509_V_OK) error = rules.check(chain);
    if (error != X509_V_OK) {
      X509_STORE_CTX_set_error(verification, error);
      outcome = 0;
    }
  }
  return outcome;
}

/// Called by OpenSSL during a handshake.
int verify(X509_STORE_CTX* verification, void* argument) {
  const TlsRole role = SSL_is_server(connection_of(verification)) == 1 ? TlsRole::kClient : TlsRole::kServer;
  const int outcome = verify_chain(verification, *static_cast<const CertificateRules*>(argument), role);
  if (outcome <= 0) record_reason(verification);
  return outcome;
}

/// `error` is a result of verify_chain().
std::string describe_refusal(int error, TlsRole role) {
  switch (error) {
    case X509_V_ERR_INVALID_PURPOSE:
      return std::string("it or its CA lacks the extended key usage ") +
             (role == TlsRole::kClient ? "clientAuth" : "serverAuth");
    case X509_V_ERR_APPLICATION_VERIFICATION:
      return "it has none of the allowed names";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      return "no trusted CA has signed it, or an intermediate certificate is missing";
    default:
      return X509_verify_cert_error_string(error);
  }
}

}  // namespace

Result<void> add_certificate_rules(SSL_CTX* context, const TlsOptions& options,
                                   std::shared_ptr<const Revocations> revoked) {
  auto rules = std::make_unique<CertificateRules>();
  rules->revoked = std::move(revoked);
  rules->common_names = options.allowed_common_names;
  rules->hosts = options.allowed_hosts;
  rules->uris = options.allowed_uris;
  rules->client_name = options.client_name;
  if (!std::ranges::all_of(rules->uris, is_uri_pattern))
    return fail(ErrorCode::kInvalidArgument, "allowed_uris", kUriPatternRule);
  if (!rules->uris.empty() && (SSL_CTX_get_verify_mode(context) & SSL_VERIFY_PEER) == 0)
    return fail(ErrorCode::kInvalidArgument, "allowed_uris",
                "needs certificates that are verified with a CA");
  if (SSL_CTX_set_ex_data(context, rules_index(), rules.get()) != 1) throw std::bad_alloc();
  X509_STORE_set_check_issued(SSL_CTX_get_cert_store(context), is_issuer);
  SSL_CTX_set_cert_verify_callback(context, verify, rules.release());
  return {};
}

const Revocations& revocations_of(const SSL* connection) {
  return *rules_of(connection).revoked;
}

void record_refused_certificate(SSL* connection, std::string& reason) {
  if (SSL_set_ex_data(connection, reason_index(), &reason) != 1) throw std::bad_alloc();
}

PredictedRefusal predict_refusal(SSL_CTX* own, TlsRole role, const std::vector<std::string>& hosts,
                                 SSL_CTX* judge, std::shared_ptr<const Revocations> revoked) {
  X509* const certificate = SSL_CTX_get0_certificate(own);
  if (certificate == nullptr) return {};
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(own, &intermediates);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> verification(X509_STORE_CTX_new(),
                                                                                     X509_STORE_CTX_free);
  if (!verification ||
      X509_STORE_CTX_init(verification.get(), SSL_CTX_get_cert_store(judge), certificate, intermediates) != 1)
    throw std::bad_alloc();
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(verification.get()),
                                   SSL_CTX_get_security_level(judge));
  CertificateRules rules = *static_cast<const CertificateRules*>(SSL_CTX_get_ex_data(judge, rules_index()));
  rules.revoked = std::move(revoked);
  const bool is_accepted = verify_chain(verification.get(), rules, role) > 0;
  ERR_clear_error();
  if (!is_accepted) {
    const int error = X509_STORE_CTX_get_error(verification.get());
    return {.reason = describe_refusal(error, role),
            .is_certain = error == X509_V_ERR_CERT_REVOKED || error == X509_V_ERR_CERT_HAS_EXPIRED ||
                          error == X509_V_ERR_CERT_NOT_YET_VALID || error == X509_V_ERR_INVALID_PURPOSE};
  }
  const auto is_named = [&](const std::string& host) { return is_valid_for_host(certificate, host); };
  if (hosts.empty() || rules.is_decided_by_uri(certificate) || std::ranges::any_of(hosts, is_named))
    return {};
  return {.reason = "it is not valid for " + joined(hosts, " or ")};
}

bool is_valid_for_host(const X509* certificate, const std::string& host) {
  constexpr int kNotAnAddress = -2;
  const bool in_brackets = host.starts_with('[') && host.ends_with(']');
  const std::string address = in_brackets ? host.substr(1, host.size() - 2) : host;
  // The function does not change the certificate, although its parameter is not const.
  const int as_address = X509_check_ip_asc(const_cast<X509*>(certificate), address.c_str(), 0);
  if (as_address != kNotAnAddress) return as_address == 1;
  // X509_check_host() would refuse "*.svc" and underscores, and take ".example.com" for all its subdomains.
  return std::ranges::any_of(alternative_names(certificate, GEN_DNS), [&](const std::string& pattern) {
    return !pattern.empty() && matches_name(pattern, host);
  });
}

std::string common_name_of(const X509* certificate) {
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  int place = -1;
  for (int next = -1; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, next)) >= 0;) place = next;
  if (place < 0) return {};
  unsigned char* text = nullptr;
  const int size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, place)));
  if (size < 0) return {};
  std::string name(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return name;
}

std::string selected_name_of(const SSL* connection, const X509* certificate) {
  const CertificateName selected = rules_of(connection).client_name;
  if (selected == CertificateName::kCommonName) return common_name_of(certificate);
  const std::vector<std::string> uris = alternative_names(certificate, GEN_URI);
  if (uris.empty() && selected == CertificateName::kUriOrCommonName) return common_name_of(certificate);
  return uris.size() == 1 && svid_fault(certificate).empty() ? uris.front() : "";
}

std::string subject_of(const X509* certificate) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
  if (!out) throw std::bad_alloc();
  X509_NAME_print_ex(out.get(), X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253);
  char* text = nullptr;
  const long size = BIO_get_mem_data(out.get(), &text);
  std::string subject = size > 0 ? std::string(text, static_cast<std::size_t>(size)) : "";
  for (const std::string& uri : alternative_names(certificate, GEN_URI))
    subject.append(subject.empty() ? "URI:" : ",URI:").append(uri);
  if (subject.empty()) return "an empty subject";
  subject.resize(std::min(subject.size(), kSubjectBytesMax));
  std::ranges::replace_if(subject, [](char c) { return c < 0x20 || c > 0x7e || c == '"'; }, '?');
  return subject;
}

}  // namespace raft
