// Passes messages and tasks from other threads to an I/O thread, in batches with one wake-up each.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <variant>
#include <vector>

#include "libkv/rpc/status.h"
#include "libraft/base/delayed_wakeups.h"

namespace kv::rpc {

using Work = std::function<void()>;
/// See ServerCall::post_urgent().
struct UrgentWork {
  Work work;
};
struct SendMessage {
  std::string bytes;
};
/// Sends a message and finishes the call with status OK.
struct ReplyMessage {
  std::string bytes;
};
struct SendParts {
  std::vector<std::shared_ptr<const std::string>> parts;
  std::size_t bytes = 0;
};
struct StartCall {};
struct HalfClose {};
struct CancelCall {};

/// A Status finishes the call.
using InboxItem = std::variant<Work, UrgentWork, SendMessage, ReplyMessage, SendParts, Status, StartCall,
                               HalfClose, CancelCall>;

/// Receives messages from an inbox. Used on the event loop's thread only.
class InboxReceiver {
 public:
  virtual ~InboxReceiver() = default;
  virtual void deliver(InboxItem&& item) = 0;
  /// Runs a task that was pushed for this object. Implementations may run it later.
  virtual void run(Work&& work) { work(); }
};

/// The inbox of an I/O thread. It outlives the thread, so that calls can always use it; push() fails after
/// the thread has ended. Its size is not limited here: its messages belong to open calls, whose number is
/// limited for each connection, and streams limit themselves with ServerCall::queued_bytes. push() is
/// thread-safe; all other functions are used on the event loop's thread only.
class Inbox final : public raft::WakeableQueue {
 public:
  /// `wake` must make the event loop call deliver_all() soon. It is called once for each batch, with the lock
  /// held.
  explicit Inbox(std::function<void()> wake) : wake_(std::move(wake)) {}

  /// Returns false, and does not change `item`, if the event loop has ended. `to` may be null for tasks.
  bool push(std::shared_ptr<InboxReceiver> to, InboxItem&& item);
  [[nodiscard]] bool on_own_thread() const { return current_ == this; }

  /// Makes this the inbox of the calling thread.
  void adopt_thread() { current_ = this; }
  void deliver_all();
  void wake() override;
  /// Delivers the remaining messages. Later calls of push() fail.
  void close();

 private:
  struct Envelope {
    std::shared_ptr<InboxReceiver> to;  // shared with other users of the call
    InboxItem item;
  };
  void deliver_batch();
  void wake_loop();

  static thread_local Inbox* current_;

  std::vector<Envelope> batch_;  // used on the event loop's thread only
  std::mutex mutex_;             // guards the following members
  std::function<void()> wake_;
  bool closed_ = false;
  std::vector<Envelope> items_;
  bool is_woken_ = false;  // the event loop was woken for items_
};

}  // namespace kv::rpc
