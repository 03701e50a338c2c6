// A call whose client is in the server's process. It has the handlers, limits and metrics of a gRPC call, but
// its messages are passed as they are, without frames or a socket.
//
// What server.h calls the connection's thread is the owner of the call. That is usually an I/O thread of the
// server. But a client that waits for a unary call has nothing else to do, and waking another thread takes
// longer than to read a key. So if the method never blocks (ServerOptions::never_blocks), the call borrows
// the client's thread: wait() runs the handler, the tasks of post_urgent() and the end of the call. Other
// tasks may wait for a disk, and the client could then not keep its deadline. At the first of them, wait()
// hands the call over to the I/O thread for good.
//
// For example, a read of a cached key at a sole member never leaves the client's thread. A write is proposed
// there, and the thread that applies it wakes the client directly.
//
// Three invariants hold: a call has one owner at a time, which gets its items in the order of pass(); a
// borrowed call has no timer and is unknown to the StallMonitor; and the end of a call is its last use of the
// server.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <variant>

#include "libkv/rpc/client.h"
#include "libkv/rpc/local/local_connection.h"
#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/server.h"
#include "libkv/rpc/server/paced_call.h"

namespace kv::rpc {

struct LocalRequest {
  std::string path;
  Metadata metadata;
  std::optional<ServerCall::Clock::time_point> deadline;
  std::size_t response_bytes_max = 0;
  std::optional<std::string> message;  ///< of a unary call; nothing for a stream
  /// Called once for each result of take(), on any thread and with a lock held. Null if wait() is used.
  std::function<void()> on_ready = nullptr;
};

class LocalCall final : public ServerCall,
                        public InboxReceiver,
                        public PacedCall,
                        public Timer,
                        public std::enable_shared_from_this<LocalCall> {
 public:
  using Clock = ServerCall::Clock;

  LocalCall(std::shared_ptr<LocalConnection> connection, LocalRequest request);

  // For the client: thread-safe.
  void start();
  /// Passes an item to the owner. A stream's client passes SendMessage and HalfClose.
  void pass(InboxItem&& item);
  /// Ends the call for the client at once, whatever the server is doing. Unread messages are dropped.
  void abort(Status status);
  /// Aborts with Cancelled, or with DeadlineExceeded if the deadline has passed.
  void cancel();
  /// Returns the next message of a stream, or the result after the last one, or nothing.
  std::variant<std::monostate, std::string, UnaryResult> take();
  /// Waits for the result of a unary call. Must follow start() on the same thread.
  UnaryResult wait(const std::stop_token& stop);

  // ServerCall
  [[nodiscard]] std::string_view path() const override { return request_.path; }
  [[nodiscard]] const Metadata& metadata() const override { return request_.metadata; }
  [[nodiscard]] std::optional<Clock::time_point> deadline() const override { return request_.deadline; }
  [[nodiscard]] std::string_view peer() const override { return "unix:embedded"; }
  [[nodiscard]] std::string_view certificate_name() const override { return {}; }
  [[nodiscard]] bool cancelled() const override { return is_cancelled_.load(std::memory_order_relaxed); }
  void send(std::string message) override;
  void finish(Status status) override { finish_at_limit({}, std::move(status)); }
  void finish_at_limit(std::string_view limit, Status status) override;
  void reply(std::string message) override;
  void reply_in_pieces(const std::shared_ptr<ResponsePieces>& pieces) override;
  void post(std::function<void()> work) override { pass(std::move(work)); }
  void post_urgent(std::function<void()> work) override { pass(UrgentWork{std::move(work)}); }
  void post_slow(std::function<void()> work) override { post_task(SlowTask::whole(std::move(work))); }
  void post_sliced(Steps steps) override { post_task(SlowTask::sliced(std::move(steps))); }
  [[nodiscard]] std::size_t queued_bytes() const override { return queued_bytes_.load(); }
  [[nodiscard]] bool is_memory_short() const override { return connection_->account->is_memory_short(); }
  [[nodiscard]] bool may_block() const override { return connection_->inbox->on_own_thread(); }
  void pause_requests(bool paused) override;
  void hold_memory(std::size_t bytes) override;
  void hold_data(const std::function<bool()>& is_outdated, std::size_t final_bytes) override;
  void delay_stop() override { delays_stop_ = true; }

 private:
  friend LocalConnection;

  // These require the lock, and release it.
  void pass(InboxItem&& item, std::unique_lock<std::mutex>& lock);
  void close(Status status, std::unique_lock<std::mutex>& lock);
  void run_borrowed(std::unique_lock<std::mutex>& lock) noexcept;
  // These require the lock.
  void hand_over();
  void set_end(Status status);
  void set_queued(std::size_t bytes);
  UnaryResult take_result();

  void post_task(SlowTask task);
  void change_source(Work change);
  [[nodiscard]] std::size_t counted_queue() const;

  // These run on the owner's thread.
  void deliver(InboxItem&& item) override;
  void on_timer() override;
  Holding review() override;
  void give_up(std::string_view limit) override;
  void on_source_changed() override;
  void open();
  void read_requests();
  void dispatch(std::string_view message);
  void end(Status status);

  const std::shared_ptr<LocalConnection> connection_;  // shared with the channel and its other calls
  LocalRequest request_;                               // only its message changes, in the constructor
  const bool is_unary_;                                // for the client; the method may be a stream
  const std::size_t large_request_bytes_;              // 0 if the request is small

  std::atomic<bool> is_cancelled_ = false;
  std::atomic<bool> delays_stop_ = false;
  // These three change only with the lock held.
  std::atomic<bool> is_closed_ = false;  // the owner has got the status, or will get it; nothing else runs
  std::atomic<std::size_t> queued_bytes_ = 0;
  std::atomic<std::size_t> taken_bytes_ = 0;

  // Guarded by the mutex of the connection.
  LocalConnection::Calls::iterator place_;
  bool is_admitted_ = false;

  // Used by the owner.
  std::unique_ptr<StreamHandler> handler_;
  std::list<std::string> requests_;
  Clock::time_point began_;
  std::size_t counted_bytes_ = 0;  // in the memory of the server
  bool is_half_closed_;            // and the handler does not know it yet
  bool is_paused_ = false;
  bool is_dispatched_ = false;  // the handler of a unary method was called

  std::mutex mutex_;                 // guards the following members
  std::condition_variable changed_;  // for wait()
  const Method* method_ = nullptr;   // set by the owner when the call begins
  bool is_borrowed_;
  std::list<InboxItem> items_;  // for the client's thread, while it is the owner
  std::list<std::string> responses_;
  std::size_t response_bytes_ = 0;
  std::string limit_;          // because of which the call ends
  std::optional<Status> end_;  // for the client
  bool is_sent_ = false;       // see UnaryResult::sent
};

}  // namespace kv::rpc
