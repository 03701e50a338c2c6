// Notices when the key of a lock that is held is deleted.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>

#include "libkv/client/background.h"
#include "libkv/client/watcher.h"

namespace kv::client {

/// The pause before a lock repeats a request or a watch that has failed.
inline constexpr std::chrono::milliseconds kLockRetryPause{100};

/// Reads the key of a lock. Fails with kLost unless it still has this create revision.
Result<etcdserverpb::RangeResponse> read_lock_key(Client& client, const std::string& key,
                                                  std::int64_t created, const Until& until);

/// Returns a watch for the deletions in `range` after `revision`, which the program's watches do not notice.
std::unique_ptr<Watcher> watch_deletions(Client& client, KeyRange range, std::int64_t revision);

/// Makes the lease count as lost when the key is gone. It works on the threads that all locks of the client
/// share.
class HeldKey : public std::enable_shared_from_this<HeldKey> {
 public:
  HeldKey(Client& client, std::string key, std::int64_t created, std::shared_ptr<KeptLease> lease)
      : client_(client), key_(std::move(key)), created_(created), lease_(std::move(lease)) {}

  /// The key has existed at `revision`.
  Result<void> start(std::int64_t revision);
  /// Must be called before the key is deleted on purpose, and before the client is destroyed.
  void stop();

 private:
  void run_after(std::chrono::milliseconds delay, TaskThread& thread, void (HeldKey::*step)());
  void watch_after(std::chrono::milliseconds delay);
  void read_after(std::chrono::milliseconds delay);
  void watch();
  void on_change(const Result<etcdserverpb::WatchResponse>& change);
  void read_again();
  void report_deletion();

  Client& client_;
  const std::string key_;
  const std::int64_t created_;
  const std::shared_ptr<KeptLease> lease_;
  std::int64_t revision_ = 0;
  std::stop_source stopped_;
  std::mutex mutex_;  // guards watcher_
  std::unique_ptr<Watcher> watcher_;
};

}  // namespace kv::client
