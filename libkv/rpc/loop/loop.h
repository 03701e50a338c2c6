// An event loop on a thread of its own, for sockets, timers and messages from other threads.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "libkv/rpc/loop/timers.h"
#include "libkv/rpc/status.h"
#include "libraft/base/delayed_wakeups.h"
#include "libraft/base/result.h"

namespace boost::asio {
class io_context;
}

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
  bool is_reply = false;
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
};

/// Passes messages and tasks from other threads to an I/O thread, in batches with one wake-up each.
/// It outlives the thread, so that calls can always use it; push() fails after
/// the thread has ended. Its size is not limited here: its messages belong to open calls, whose number is
/// limited for each connection, and streams limit themselves with ServerCall::queued_bytes. push() and
/// post() are thread-safe; all other functions are used on the event loop's thread only.
class Inbox final : public raft::WakeableQueue {
 public:
  /// `wake` must make the event loop call deliver_all() soon. It is called once for each batch, with the lock
  /// held.
  explicit Inbox(std::function<void()> wake) : wake_(std::move(wake)) {}

  /// Returns false, and does not change `item`, if the event loop has ended. `to` may be null for tasks.
  bool push(std::shared_ptr<InboxReceiver> to, InboxItem&& item);
  bool post(Work task) { return push(nullptr, std::move(task)); }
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
  void wake_loop();

  static thread_local Inbox* current_;

  std::vector<Envelope> batch_;  // used on the event loop's thread only
  std::mutex mutex_;             // guards the following members
  std::function<void()> wake_;
  bool closed_ = false;
  std::vector<Envelope> items_;
  bool is_woken_ = false;  // the event loop was woken for items_
};

/// An object that collects output during a turn, and sends it at the end of the turn.
class Flushable : public std::enable_shared_from_this<Flushable> {
 public:
  virtual ~Flushable() = default;
  virtual void flush() = 0;

 private:
  friend class Loop;  // sets the following members
  bool flush_due_ = false;
  bool next_turn_due_ = false;
};

/// An event loop. A turn is the processing of one event: a ready socket, a timer, or the messages in the
/// inbox. Output is sent at the end of a turn, so that many responses need only one system call. prepare(),
/// start(), stop(), inbox() and context() are thread-safe; all other functions may only be called during a
/// turn.
class Loop {
 public:
  using Clock = std::chrono::steady_clock;

  /// Begins a turn, and ends it in the destructor. Turns can be nested; output is sent at the end of the
  /// outermost one.
  class Turn {
   public:
    explicit Turn(Loop& loop);
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;
    ~Turn();

   private:
    const raft::DelayedWakeups wakeups_;  // other threads get all requests of the turn at once
    Loop& loop_;
  };

  /// `name` is the name of the thread, at most 15 bytes.
  explicit Loop(std::string name);
  ~Loop();

  /// Acquires the file descriptors and the thread, unless it has them. Must succeed before context() gets a
  /// socket. After an error, it can be called again.
  raft::Result<void> prepare();
  /// Lets the thread run, after prepare(). Further calls have no effect.
  void start();
  /// Runs `last` on the event loop's thread, closes the inbox and ends the thread. Further calls have no
  /// effect.
  void stop(const std::function<void()>& last);

  [[nodiscard]] const std::shared_ptr<Inbox>& inbox() const { return inbox_; }
  boost::asio::io_context& context();

  /// The time at which the current turn began.
  [[nodiscard]] Clock::time_point now() const { return now_; }
  void arm(Timer& timer, Clock::time_point when);
  void arm_after(Timer& timer, Clock::duration delay) { arm(timer, now_ + delay); }
  void flush_soon(Flushable& target);
  /// Flushes `target` in a turn of its own, after other connections had theirs.
  void flush_next_turn(Flushable& target);
  /// Runs `task` when no other function of its object is on the call stack.
  void at_turn_end(Work task) { end_of_turn_tasks_.push_back(std::move(task)); }
  /// Keeps `object` alive until the end of the turn, because its functions may be on the call stack.
  void retire(std::shared_ptr<void> object) { retired_.push_back(std::move(object)); }

  /// Buffers for a single read or write, shared by all connections of this event loop.
  std::span<char> input() { return input_; }
  std::string& output() { return output_; }

 private:
  struct Parts;  // the members that need Asio's headers

  void end_turn();
  void schedule_next_turn();
  void run_next_turn();
  void set_wake();
  void on_wake();

  const std::string name_;
  std::unique_ptr<Parts> parts_;
  std::shared_ptr<Inbox> inbox_;  // shared with calls, which may outlive the event loop
  Timers timers_;
  Clock::time_point now_;
  Clock::time_point wake_at_ = Clock::time_point::max();
  int depth_ = 0;
  std::vector<std::shared_ptr<Flushable>> due_;
  std::vector<std::shared_ptr<Flushable>> flushing_;
  std::deque<std::shared_ptr<Flushable>> next_turn_;
  std::vector<Work> end_of_turn_tasks_;
  std::vector<std::shared_ptr<void>> retired_;
  std::vector<char> input_;
  std::string output_;
};

}  // namespace kv::rpc
