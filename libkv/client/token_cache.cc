#include "libkv/client/token_cache.h"

#include <utility>

namespace kv::client {

Result<std::string> TokenCache::get(const Until& until,
                                    const std::function<Result<std::string>()>& request_token,
                                    const void* requester) {
  std::unique_lock lock(mutex_);
  if (!changed_.wait_until(lock, until.stop, until.deadline,
                           [&] { return token_ || !requesting_.contains(requester); })) {
    if (until.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
    return fail(ErrorCode::kTimeout, "authentication, or opening a session, did not complete in time");
  }
  if (token_) return *token_;
  requesting_.insert(requester);
  lock.unlock();
  auto token = request_token();
  lock.lock();
  requesting_.erase(requester);
  if (token) token_ = *token;
  changed_.notify_all();
  return token;
}

void TokenCache::forget(std::string_view refused) {
  const std::lock_guard lock(mutex_);
  if (token_ == refused) token_.reset();
}

}  // namespace kv::client
