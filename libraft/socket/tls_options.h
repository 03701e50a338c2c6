// The options of TLS connections: certificates, versions and cipher suites.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

enum class TlsVersion : std::uint8_t { kTls12, kTls13 };

struct TlsPolicy {
  TlsVersion min = TlsVersion::kTls12;
  TlsVersion max = TlsVersion::kTls13;  ///< must not be lower than min
  /// Cipher suites for TLS 1.2 as an OpenSSL cipher list, see openssl_ciphers(). Empty: OpenSSL's defaults.
  /// The suites of TLS 1.3 are always enabled.
  std::string ciphers = {};

  bool operator==(const TlsPolicy&) const = default;
};

/// What names the owner of a certificate. A URI is a subject alternative name, such as a SPIFFE ID.
enum class CertificateName : std::uint8_t {
  kCommonName,
  kUri,              ///< a certificate with no URI, or with several, has no name
  kUriOrCommonName,  ///< the same, but a certificate with no URI has its common name
};

/// The certificate of a program, and the rules for the certificates of the other side. All files are in PEM
/// format.
struct TlsOptions {
  std::string cert_file;  ///< with all intermediate certificates; empty: none, which only clients may have
  std::string key_file;
  /// The authorities that sign the certificates of the other side. If empty, clients trust the authorities of
  /// the system, and servers do not ask for certificates.
  std::string trusted_ca_file;
  /// Only for servers: refuse clients without a certificate that is signed by trusted_ca_file.
  bool client_cert_auth = false;
  /// Only for servers: also accept connections that are not encrypted.
  bool is_optional = false;
  TlsPolicy policy = {};
  /// What a program that is both server and client presents as a client. Empty: cert_file and key_file.
  std::string client_cert_file = {};
  std::string client_key_file = {};
  /// Lists of revoked certificates (CRLs) of the authorities above. A single list may also be in DER format.
  /// Lists that should have been replaced by newer ones remain valid. Empty: none.
  std::string crl_file = {};
  /// If one of these is not empty, the other side's certificate must have one of these common names, or must
  /// be valid for one of these host names or IP addresses.
  std::vector<std::string> allowed_common_names = {};
  std::vector<std::string> allowed_hosts = {};
  /// Only for clients: accept every certificate.
  bool skip_verification = false;
  /// A third list of allowed names: URIs, which are compared byte by byte. One whose last path segment is an
  /// asterisk stands for all URIs below that path. A server that has an allowed URI need not be valid for its
  /// host. A server that allows URIs refuses clients without a certificate.
  std::vector<std::string> allowed_uris = {};
  /// Only for servers: what they report as the name of a client.
  CertificateName client_name = CertificateName::kCommonName;

  bool operator==(const TlsOptions&) const = default;
};

/// Converts the names of cipher suites to an OpenSSL cipher list. The names are those of the IANA registry
/// and of Go, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. Suites of TLS 1.3 are accepted but have no
/// effect. kInvalidArgument if a name is unknown (the error lists the supported ones), or if no suite for
/// TLS 1.2 is given.
RAFT_EXPORT Result<std::string> openssl_ciphers(std::span<const std::string_view> suites);

}  // namespace raft
