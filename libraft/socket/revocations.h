// The revocation lists that are in force for the new and the established connections of a TlsContext.
#pragma once

#include <openssl/x509.h>

#include <atomic>
#include <cstdint>
#include <mutex>
#include <vector>

#include "libraft/socket/certificate_files.h"

namespace raft {

/// Thread-safe.
class Revocations {
 public:
  void replace(std::vector<RevocationList> lists) {
    const std::lock_guard lock(mutex_);
    lists_.swap(lists);
    ++version_;
  }

  /// Changes with the lists; 0 until there are any.
  [[nodiscard]] std::uint64_t version() const { return version_.load(std::memory_order_relaxed); }

  /// `chain` may be null.
  [[nodiscard]] bool has_any_of(const STACK_OF(X509) * chain) const {
    const std::lock_guard lock(mutex_);
    for (const RevocationList& list : lists_) {
      for (int i = 0; i < sk_X509_num(chain); ++i) {
        X509_REVOKED* entry = nullptr;
        if (X509_CRL_get0_by_cert(list.get(), &entry, sk_X509_value(chain, i)) == 1) return true;
      }
    }
    return false;
  }

 private:
  mutable std::mutex mutex_;  // guards lists_
  std::vector<RevocationList> lists_;
  std::atomic<std::uint64_t> version_ = 0;
};

}  // namespace raft
