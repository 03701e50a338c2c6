// Reads certificates and lists of revoked certificates, and determines when they expire.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"

// OpenSSL's X509, EVP_PKEY and X509_CRL. Its headers are not needed here.
struct x509_st;
struct evp_pkey_st;
struct X509_crl_st;

namespace raft {

using OwnedCertificate = std::unique_ptr<x509_st, void (*)(x509_st*)>;
using OwnedPrivateKey = std::unique_ptr<evp_pkey_st, void (*)(evp_pkey_st*)>;
using RevocationList = std::unique_ptr<X509_crl_st, void (*)(X509_crl_st*)>;

struct CertificateBundle {
  std::vector<OwnedCertificate> certificates;
  bool has_revocation_list = false;
};

// These return all items of their kind in a file, and at least one. They read it once, so it can be a pipe.
// kInvalidArgument names the file if any part of it cannot be read.

Result<CertificateBundle> read_certificates(const std::string& file);
/// Asks for a passphrase if the key has one, and there is a terminal or standard input.
Result<OwnedPrivateKey> read_private_key(const std::string& file);
Result<std::vector<RevocationList>> read_revocation_lists(const std::string& file);

/// What the certificates or lists in a file are used for.
enum class CertificateUse {
  kIdentity,     ///< a certificate and its intermediate certificates: it is valid until one of them expires
  kAuthorities,  ///< trusted authorities: they are useful until the last one expires
  kRevocations,  ///< lists of revoked certificates: they are current until one should have been replaced
};

struct Validity {
  std::chrono::sys_seconds from;
  std::chrono::sys_seconds until;
};

Validity validity_of(const x509_st* certificate);
/// Returns when the certificate or list is valid that decides about the file. kInvalidArgument as above.
RAFT_EXPORT Result<Validity> validity_of(const std::string& file, CertificateUse use);

}  // namespace raft
