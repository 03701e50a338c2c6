// Reads certificates and lists of revoked certificates, and determines when they expire.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"

// OpenSSL's X509_CRL. Its headers are not needed here.
struct X509_crl_st;

namespace raft {

using RevocationList = std::unique_ptr<X509_crl_st, void (*)(X509_crl_st*)>;

/// Returns the content of a file, which is never empty. kInvalidArgument names the file if it cannot be read,
/// or has something else in it.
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

/// Returns when the certificate or list is valid that decides about the file. kInvalidArgument as above.
RAFT_EXPORT Result<Validity> validity_of(const std::string& file, CertificateUse use);

}  // namespace raft
