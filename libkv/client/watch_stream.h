// A stream of the Watch service with a single watch.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/rpc/client.h"
#include "tools/kvctl/process/notifier.h"

namespace tools::kvctl {

/// The limits of the queue of received responses. While the queue is full, nothing is read from the
/// connection, and flow control makes the server wait.
inline constexpr std::size_t kWatchQueueMax = 256;
inline constexpr std::size_t kWatchQueueBytesMax = 64 << 20;

/// Used by one thread, except for the callbacks, which run on the thread of the client loop.
class WatchStream {
 public:
  WatchStream(Notifier& notifier, kv::rpc::Channel& channel, const etcdserverpb::WatchCreateRequest& request,
              kv::rpc::CallOptions options);
  /// Cancels the call and waits until it has ended.
  ~WatchStream();
  WatchStream(const WatchStream&) = delete;
  WatchStream& operator=(const WatchStream&) = delete;

  /// Requests a progress notification. Call this without holding the mutex of the Notifier.
  void request_progress();

  // Call these with the mutex of the Notifier held:

  [[nodiscard]] bool ready() const { return !queue_.empty() || status_.has_value(); }
  /// Removes and returns the oldest response in the queue.
  std::optional<std::string> take();
  /// The status with which the call ended, once the queue is empty; null before that.
  [[nodiscard]] const kv::rpc::Status* final_status() const;

 private:
  void on_message(std::string bytes);
  void on_done(kv::rpc::Status status);

  Notifier& notifier_;
  std::deque<std::string> queue_;
  std::size_t queue_bytes_ = 0;
  bool closing_ = false;
  std::optional<kv::rpc::Status> status_;
  std::shared_ptr<kv::rpc::ClientStream> stream_;  // shared with its channel
};

}  // namespace tools::kvctl
