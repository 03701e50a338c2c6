// The authentication token for the calls of a benchmark.
#pragma once

#include <atomic>
#include <mutex>
#include <string>

#include "libkv/client/client.h"
#include "libkv/rpc/client.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// One token for all calls. Does nothing if no user is set. Thread-safe, except for renew().
class BenchToken {
 public:
  /// `client` must outlive this object.
  explicit BenchToken(Client& client) : client_(client) {}

  /// Requests the first token, or a new one if the current token was refused. May block; called by the main
  /// thread only.
  Outcome<void> renew();
  /// Returns call options with the current token.
  [[nodiscard]] kv::rpc::CallOptions options() const;
  /// Returns whether a call failed because of its token. It can then be repeated after the next renew().
  bool mark_if_refused(const kv::rpc::Status& status);

 private:
  Client& client_;
  const bool needed_ = !client_.settings().user.empty();
  std::atomic<bool> stale_{true};
  mutable std::mutex mutex_;  // guards token_
  std::string token_;
};

}  // namespace tools::kvctl
