// Checks certificates in PEM format as the other side of a TLS connection would.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "libraft/socket/new_certificate.h"

namespace tools::kvctl {

/// Returns when the first certificate in `pem` expires, or nothing if there is none.
std::optional<std::chrono::sys_seconds> expiry_of(const std::string& pem);

/// Returns why `files` do not identify `subject` to somebody who trusts the certificates in `ca`, as the
/// rest of a sentence about their directory. Empty if they do.
std::string find_certificate_problem(const raft::NewCertificate& files,
                                     const raft::CertificateSubject& subject, const std::string& ca);

}  // namespace tools::kvctl
