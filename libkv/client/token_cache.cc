#include "libkv/client/token_cache.h"

#include <utility>

namespace tools::kvctl {

Outcome<std::string> TokenCache::get(TimePoint deadline,
                                     const std::function<Outcome<std::string>()>& request_token) {
  if (auto token = cached()) return std::move(*token);
  std::unique_lock lock(request_mutex_, std::defer_lock);
  if (deadline == TimePoint::max()) {
    lock.lock();
  } else if (!lock.try_lock_until(deadline)) {
    return refuse(kExitTimeout, "authentication did not complete in time");
  }
  if (auto token = cached()) return std::move(*token);
  TRY_ASSIGN(std::string token, request_token());
  const std::lock_guard guard(mutex_);
  token_ = token;
  return token;
}

void TokenCache::forget(std::string_view refused) {
  const std::lock_guard lock(mutex_);
  if (token_ == refused) token_.reset();
}

std::optional<std::string> TokenCache::cached() const {
  const std::lock_guard lock(mutex_);
  return token_;
}

}  // namespace tools::kvctl
