// The server's side of an HTTP/2 connection.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "libkv/rpc/http/request_head.h"
#include "libkv/rpc/http2/early_resets.h"
#include "libkv/rpc/http2/h2_session.h"
#include "libkv/rpc/http2/keepalive.h"
#include "libkv/rpc/http2/server_stream.h"
#include "libkv/rpc/limits.h"
#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/rate_limiter.h"
#include "libkv/rpc/server/server_connection.h"
#include "libkv/rpc/server/server_worker.h"

namespace kv::rpc {

/// The data of a connection that its calls need. Calls may outlive the connection.
struct ConnectionInfo {
  std::shared_ptr<Inbox> inbox;
  Remote remote;
  std::shared_ptr<SlowTasks::Account> account;
};

/// Dispatches requests, owns the streams, and disconnects clients that send too many frames of certain types.
/// Used on the worker's thread only.
class H2Server final : public Protocol, private H2Events {
 public:
  H2Server(ServerWorker& worker, ServerConnection& connection);
  ~H2Server() override { on_connection_lost(); }

  void receive(std::string_view bytes) override;
  void produce(std::string& out, std::size_t bytes_max) override;
  void work() override;
  [[nodiscard]] bool reads_while_blocked() const override;
  [[nodiscard]] bool wants_input() const override { return next_queue() == nullptr; }
  [[nodiscard]] bool wants_write() const override { return session_.wants_write(); }
  void on_client_read() override { keepalive_.on_data_received(worker_.loop().now()); }
  [[nodiscard]] Loss::Kind loss() const override;
  [[nodiscard]] bool finished() const override;
  void on_connection_lost() override;
  void drain() override;
  void end() override;

  // Used by streams.
  [[nodiscard]] H2Session& session() { return session_; }
  [[nodiscard]] ServerWorker& worker() { return worker_; }
  [[nodiscard]] const std::shared_ptr<const ConnectionInfo>& connection_info() const {
    return connection_info_;
  }
  /// Schedules sending, because output was queued.
  void flush() { worker_.loop().flush_soon(connection_); }
  /// See ServerCall::retire_connection().
  void retire(std::chrono::milliseconds pause);
  void output_queued(ServerStream& stream, std::size_t bytes);
  void output_taken(ServerStream& stream, std::size_t bytes);
  void set_kind(ServerStream& stream, OutputShare::Kind kind);
  /// See PacedCall.
  Holding review(ServerStream& stream);
  void give_up(ServerStream& stream, std::string_view limit);
  void on_source_changed(ServerStream& stream);
  /// See OutputBudget.
  [[nodiscard]] bool congested() const { return budget_.is_congested(); }
  [[nodiscard]] bool must_pause_input(const ServerStream& stream) const {
    return budget_.pauses_input(stream.share);
  }
  /// Sets how much memory the request of `stream` uses. Returns false if the client's requests use too much
  /// together, so that this one must be refused.
  [[nodiscard]] bool hold_request(ServerStream& stream, std::size_t bytes);
  /// The only request of `stream` has up to `bytes`. If they are many, the client may send them when there is
  /// memory for them. May be called repeatedly.
  void expect_request(ServerStream& stream, std::size_t bytes);
  /// Calls stream.resume_input() when must_pause_input() is false, at the end of this turn or later.
  void resume_input_later(ServerStream& stream);
  /// Whether the handler of a request may run at `now`, instead of being passed to run_handler().
  [[nodiscard]] bool can_run_handler(Loop::Clock::time_point now) const {
    return !has_too_many_waiting() && can_run_urgent(now);
  }
  void run_handler(ServerStream& stream, Work&& task);
  /// These run `task` now or later: see post_urgent(), post() and post_slow() of ServerCall.
  void run_urgent(ServerStream& stream, Work&& task);
  void run(ServerStream& stream, Work&& task);
  void run_slow(ServerStream& stream, SlowTask&& task);
  void report_limit(std::string_view limit) const {
    worker_.shared().report_limit(connection_info_->remote.address, limit);
  }
  /// Ends a call whose request violates RFC 9113 section 8.1.
  void reset_malformed(ServerStream& stream, std::string_view why);
  /// Drops the tasks of a stream that have not started, and its source. Called when its call has finished.
  void drop_tasks(ServerStream& stream);

 private:
  void on_headers_begin() override { head_.reset(); }
  void on_header(H2Stream*, std::string_view name, std::string_view value) override {
    head_.add(name, value);
  }
  void on_headers_end(std::int32_t id, H2Stream* stream, bool trailers) override;
  void on_misplaced_headers(H2Stream& stream) override {
    reset_malformed(static_cast<ServerStream&>(stream), "trailers that do not end their stream");
  }
  void on_empty_data() override;
  void on_stream_closed(H2Stream& stream, std::uint32_t) override {
    close(static_cast<ServerStream&>(stream));
  }
  void on_stream_error(H2Stream* stream, std::uint32_t error) override;
  void on_ping(bool acknowledgement) override;
  void on_settings() override;
  void on_goaway(std::uint32_t error, std::string_view text) override;
  void on_response_sent() override { ping_guard_.on_response_sent(); }
  void on_headers_too_large() override { report_limit("header_size"); }
  void on_violation(std::string_view what) override;

  void open_call(std::int32_t id);
  void add(std::int32_t id, std::shared_ptr<ServerStream> stream);
  void resume_input();
  void admit_large_requests();
  void set_share(ServerStream& stream, const OutputShare& share);
  void proceed(ServerStream& stream);
  [[nodiscard]] bool paces_itself(const ServerStream& stream) const;
  [[nodiscard]] bool has_time(Loop::Clock::time_point now) const {
    return now - worker_.loop().now() < kTimeSlice;
  }
  [[nodiscard]] bool can_run_urgent(Loop::Clock::time_point now) const {
    return urgent_.size() == 0 && !budget_.is_blocked() && has_time(now);
  }
  [[nodiscard]] std::size_t waiting_tasks() const { return paced_.size() + slow_.size() + sliced_.size(); }
  [[nodiscard]] bool has_too_many_waiting() const { return waiting_tasks() >= kWaitingTasksMax; }
  /// The queue whose tasks can run; null if there is none.
  [[nodiscard]] TaskQueue H2Server::* next_queue() const;
  void defer(TaskQueue& queue, ServerStream& stream, Work&& task);
  void run_deferred();
  void hold_frames(std::size_t count);
  void start_slow_tasks();
  [[nodiscard]] bool holds_too_much(bool is_small) const;
  void close(ServerStream& stream);
  void check_keepalive();
  void final_goaway();
  void disconnect_client(std::string_view why);

  ServerWorker& worker_;
  ServerConnection& connection_;
  std::shared_ptr<const ConnectionInfo> connection_info_;  // shared with the calls
  EarlyResetFilter early_resets_;
  H2Session session_;
  StreamTable<ServerStream> streams_;
  std::vector<std::shared_ptr<ServerStream>> paused_streams_;
  OutputBudget budget_;
  TaskQueue urgent_{&ServerStream::urgent_tasks};
  TaskQueue paced_{&ServerStream::paced_tasks};
  TaskQueue slow_{&ServerStream::slow_tasks};
  TaskQueue sliced_{&ServerStream::sliced_tasks};
  TaskQueue large_requests_{&ServerStream::window_tasks};  // that wait for their windows
  bool is_paced_next_ = false;                             // the first two queues take turns
  std::size_t running_slow_ = 0;
  std::size_t running_sliced_ = 0;
  Progress output_progress_;                    // of all streams together
  Loop::Clock::time_point last_deferred_turn_;  // the turn in which deferred tasks ran last
  // Shared with slow tasks. Points to null once the connection is lost.
  const std::shared_ptr<H2Server*> self_ = std::make_shared<H2Server*>(this);
  RequestHead head_;
  PingGuard ping_guard_;
  RateLimiter reset_limiter_{kResetBurst, kResetsPerSecond};
  RateLimiter empty_data_limiter_{kEmptyDataBurst, kEmptyDataPerSecond};
  RateLimiter settings_limiter_{kSettingsBurst, kSettingsPerSecond};
  Keepalive keepalive_;
  CallbackTimer keepalive_timer_{[this] { check_keepalive(); }};
  CallbackTimer final_goaway_timer_{[this] { final_goaway(); }};
  CallbackTimer retire_timer_{[this] { retire({}); }};
  std::size_t request_bytes_ = 0;    // total of all streams
  std::size_t admitted_bytes_ = 0;   // the same
  std::size_t held_frames_ = 0;      // counted in request_bytes_
  bool is_retiring_ = false;         // the client may open no further streams
  bool shutdown_announced_ = false;  // the client was notified of the shutdown
  bool final_goaway_sent_ = false;   // the final GOAWAY frame is queued
  bool disconnecting_ =
      false;  // the client violated a limit; the connection is closed after the GOAWAY frame was sent
  bool lost_ = false;
};

/// A plain HTTP request (ETCD_API.md#connections). It is served by the same handler as HTTP/1.1 requests.
std::shared_ptr<ServerStream> make_h2_http_stream(H2Server& server);

}  // namespace kv::rpc
