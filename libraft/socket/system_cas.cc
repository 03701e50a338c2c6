#include "libraft/socket/system_cas.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "libraft/base/system_error.h"

namespace raft {
namespace {

constexpr std::array kCaBundles{
    "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // RHEL, Fedora, Amazon Linux
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",  // SUSE
    "/etc/ssl/cert.pem",
};

/// OpenSSL ignores a default file that it cannot open, so only errno tells why.
Result<void> check_errno() {
  const std::error_code error(errno, std::generic_category());
  return cause_of(error) == Cause::kOther ? Result<void>() : fail(socket_error("the system's CAs", error));
}

}  // namespace

Result<void> trust_system_cas(SSL_CTX* context) {
  errno = 0;
  SSL_CTX_set_default_verify_paths(context);
  RETURN_IF_ERROR(check_errno());
  if (std::getenv(X509_get_default_cert_file_env()) != nullptr) return {};
  for (const char* bundle : kCaBundles) {
    std::error_code ignored;
    if (std::filesystem::equivalent(bundle, X509_get_default_cert_file(), ignored))
      return {};  // loaded above
    if (SSL_CTX_load_verify_file(context, bundle) == 1) return {};
    ERR_clear_error();
    RETURN_IF_ERROR(check_errno());
  }
  return {};
}

}  // namespace raft
