#include "libraft/socket/signed_chains.h"

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <array>
#include <chrono>
#include <new>
#include <optional>
#include <utility>

#include "libraft/socket/certificate_files.h"

namespace raft {
namespace {

/// Belongs to one call of SignedChains::verify().
struct RunningCheck {
  SignedChains* chains;
  X509_STORE_CTX_verify_fn of_openssl;
};

/// The time at which the certificates must be valid.
std::chrono::sys_seconds time_of(const X509_STORE_CTX* verification) {
  const X509_VERIFY_PARAM* const parameters = X509_STORE_CTX_get0_param(verification);
  if ((X509_VERIFY_PARAM_get_flags(parameters) & X509_V_FLAG_USE_CHECK_TIME) != 0)
    return std::chrono::sys_seconds(std::chrono::seconds(X509_VERIFY_PARAM_get_time(parameters)));
  return std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
}

/// Returns the digests of the certificates. Nothing unless all of them are certain to be valid `now`: in
/// their first and last second, OpenSSL decides.
std::optional<std::string> digests_if_valid(const STACK_OF(X509) * chain, std::chrono::sys_seconds now) {
  std::string digests;
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    const X509* const certificate = sk_X509_value(chain, i);
    const Validity validity = validity_of(certificate);
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    if (now <= validity.from || now >= validity.until ||
        X509_digest(certificate, EVP_sha256(), digest.data(), &size) != 1)
      return std::nullopt;
    digests.append(digest.begin(), digest.begin() + size);
  }
  return digests;
}

}  // namespace

int SignedChains::verify(X509_STORE_CTX* verification) {
  RunningCheck check{.chains = this, .of_openssl = X509_STORE_CTX_get_verify(verification)};
  if (X509_STORE_CTX_set_app_data(verification, &check) != 1) throw std::bad_alloc();
  X509_STORE_CTX_set_verify(verification, check_signatures_and_times);
  const int outcome = X509_verify_cert(verification);
  X509_STORE_CTX_set_verify(verification, check.of_openssl);
  X509_STORE_CTX_set_app_data(verification, nullptr);
  return outcome;
}

/// OpenSSL calls this step when it has built the chain, and has found its last certificate trusted.
int SignedChains::check_signatures_and_times(X509_STORE_CTX* verification) {
  const RunningCheck& check = *static_cast<const RunningCheck*>(X509_STORE_CTX_get_app_data(verification));
  auto chain = digests_if_valid(X509_STORE_CTX_get0_chain(verification), time_of(verification));
  if (chain && check.chains->contains(*chain)) return 1;
  const int outcome = check.of_openssl(verification);
  if (chain && outcome > 0) check.chains->add(std::move(*chain));
  return outcome;
}

bool SignedChains::contains(const std::string& chain) const {
  const std::lock_guard lock(mutex_);
  return chains_.contains(chain);
}

void SignedChains::add(std::string chain) {
  const std::lock_guard lock(mutex_);
  if (chains_.size() >= kChainsMax) chains_.clear();
  chains_.insert(std::move(chain));
}

}  // namespace raft
