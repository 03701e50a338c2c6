#include "libkv/rpc/http2/h2_server.h"

#include <algorithm>
#include <array>
#include <utility>

#include "libkv/rpc/grpc/grpc_call.h"

namespace kv::rpc {

H2Server::H2Server(ServerWorker& worker, ServerConnection& connection)
    : worker_(worker),
      connection_(connection),
      connection_info_(std::make_shared<const ConnectionInfo>(
          worker.loop().inbox(), connection.remote(),
          std::make_shared<SlowTasks::Account>(worker.shared().memory, worker.loop().inbox()))),
      session_(H2Side::kServer, *this, worker.options().concurrent_streams_max),
      budget_(*worker.shared().memory),
      ping_guard_(worker.options().keepalive_min_time),
      keepalive_(worker.options().keepalive_interval, worker.options().keepalive_timeout,
                 worker.loop().now()) {
  check_keepalive();
}

void H2Server::receive(std::string_view bytes) {
  keepalive_.on_data_received(worker_.loop().now());
  if (disconnecting_) return;
  early_resets_.pass(bytes, [this](std::string_view part) { session_.receive(part); });
}

void H2Server::produce(std::string& out, std::size_t bytes_max) {
  session_.produce(out, bytes_max);
  work();
}

void H2Server::work() {
  hold_frames(session_.queued_frames());
  resume_input();
  admit_large_requests();
  run_deferred();
  start_slow_tasks();
}

/// grpc-go does not read while it has many frames to send, so each side would wait for the other.
bool H2Server::reads_while_blocked() const {
  return !disconnecting_ && !session_.finished() && !holds_too_much(false);
}

void H2Server::hold_frames(std::size_t count) {
  const std::size_t added = (count - std::exchange(held_frames_, count)) * kQueuedFrameBytes;
  request_bytes_ += added;
  worker_.request_bytes += added;
}

bool H2Server::finished() const {
  return session_.finished() || (disconnecting_ && !session_.wants_write());
}

void H2Server::set_share(ServerStream& stream, const OutputShare& share) {
  const std::size_t before = budget_.total();
  budget_.remove(stream.share);
  stream.share = share;
  budget_.add(share);
  connection_info_->account->set_response_bytes(budget_.total());
  worker_.stalls().count_responses(before, budget_.total());
}

void H2Server::set_kind(ServerStream& stream, OutputShare::Kind kind) {
  set_share(stream, {.kind = kind, .queued = stream.share.queued, .reserved = stream.share.reserved});
}

void H2Server::on_source_changed(ServerStream& stream) {
  OutputShare share = stream.share;
  share.reserved = stream.source.reserved_bytes();
  set_share(stream, share);
  worker_.stalls().watch(stream);
  proceed(stream);
}

void H2Server::output_queued(ServerStream& stream, std::size_t bytes) {
  OutputShare share = stream.share;
  if (share.queued == 0) stream.progress.restart(worker_.loop().now());  // the client has read all there was
  admitted_bytes_ -= std::exchange(stream.admitted_bytes, 0);
  share.queued += bytes;
  set_share(stream, share);
  worker_.stalls().watch(stream);
}

void H2Server::output_taken(ServerStream& stream, std::size_t bytes) {
  OutputShare share = stream.share;
  share.queued -= bytes;
  set_share(stream, share);
  stream.sent_bytes += bytes;
  stream.progress.add(bytes, worker_.loop().now());
  output_progress_.add(bytes, worker_.loop().now());
  proceed(stream);
}

void H2Server::proceed(ServerStream& stream) {
  for (Work& task :
       stream.proceed(stream.share.queued, *worker_.shared().slow_tasks, connection_info_->account))
    defer(paces_itself(stream) ? urgent_ : paced_, stream, std::move(task));
}

bool H2Server::holds_too_much(bool is_small) const {
  const std::size_t limit = worker_.request_bytes > kThreadRequestBytesMax ? kConnectionRequestBytesMin
                                                                           : kConnectionRequestBytesMax;
  return request_bytes_ > limit + (is_small ? limit / 8 : 0);
}

bool H2Server::hold_request(ServerStream& stream, std::size_t bytes) {
  request_bytes_ += bytes - stream.held_bytes;
  worker_.request_bytes += bytes - stream.held_bytes;
  const std::size_t before = std::exchange(stream.held_bytes, bytes);
  if (bytes <= before) return true;
  worker_.stalls().watch(stream);
  stream.progress.add(bytes - before, worker_.loop().now());
  return !holds_too_much(bytes <= kSmallRequestBytes || stream.share.kind == OutputShare::Kind::kStream);
}

void H2Server::expect_request(ServerStream& stream, std::size_t bytes) {
  if (bytes <= kRequestWindowBytes / 2 || stream.admitted_bytes > 0 || !stream.window_tasks.empty()) return;
  large_requests_.push(streams_.shared(stream), [this, &stream, bytes] {
    stream.admitted_bytes = bytes;
    admitted_bytes_ += bytes;
    stream.progress.restart(worker_.loop().now());
    session_.open_window(stream, bytes);
    flush();
  });
  admit_large_requests();
}

/// While the thread is short of memory, each connection has one at a time.
void H2Server::admit_large_requests() {
  const std::size_t limit = worker_.request_bytes > kThreadRequestBytesMax / 2 ? 1 : kLargeRequestsBytesMax;
  while (large_requests_.size() > 0 && admitted_bytes_ < limit) large_requests_.pop().second();
}

void H2Server::add(std::int32_t id, std::shared_ptr<ServerStream> stream) {
  session_.attach(id, *stream);
  connection_.on_call();
  worker_.request_bytes += kCallBytes;
  stream->opened_at = worker_.loop().now();
  static_cast<void>(hold_request(*stream, head_.bytes()));
  ServerStream& added = *stream;
  streams_.add(std::move(stream));
  added.open(head_);
}

void H2Server::close(ServerStream& stream) {
  set_share(stream, {});
  static_cast<void>(hold_request(stream, 0));
  worker_.request_bytes -= kCallBytes;
  stream.on_closed();
  stream.unlink();
  connection_.on_call();
  worker_.loop().retire(streams_.remove(stream));
}

void H2Server::reset_malformed(ServerStream& stream, std::string_view why) {
  on_violation(why);
  stream.abandon();
  session_.reset(stream.id, H2Error::kProtocol);
}

void H2Server::on_headers_end(std::int32_t id, H2Stream* stream, bool trailers) {
  if (trailers) {
    if (stream != nullptr && head_.malformed_as_trailers())
      reset_malformed(static_cast<ServerStream&>(*stream), "malformed trailers");
    return;
  }
  if (head_.malformed() && !head_.too_large()) {
    on_violation("malformed request headers");
    return session_.reset(id, H2Error::kProtocol);
  }
  if (holds_too_much(head_.bytes() <= kSmallRequestBytes)) {
    report_limit("request_memory");
    return session_.reset(id, H2Error::kRefusedStream);
  }
  if (head_.too_large()) report_limit("header_size");
  if (head_.is_grpc()) return open_call(id);
  add(id, make_h2_http_stream(*this));
}

void H2Server::open_call(std::int32_t id) {
  const Registry& registry = worker_.shared().registry;
  static constexpr std::array kNotAllowed{Header{":status", "405", true}, Header{"allow", "POST", true}};
  if (!head_.is_post()) return session_.respond_without_body(id, kNotAllowed);
  Status fault = head_.fault();
  const Method* method = fault.ok() ? registry.find(head_.path()) : nullptr;
  if (fault.ok() && method == nullptr) fault = registry.unimplemented_status(head_.path());
  if (fault.ok() && final_goaway_sent_) fault = server_stopped();
  if (!fault.ok()) return send_trailers_only(session_, id, fault);
  auto call = std::make_shared<GrpcCall>(*this, *method);
  add(id, std::move(call));
}

void H2Server::on_empty_data() {
  if (!empty_data_limiter_.allow(worker_.loop().now())) disconnect_client("too_many_empty_frames");
}

/// Resets are limited because they let a client cause work faster than it gets the responses.
void H2Server::on_stream_error(H2Stream* stream, std::uint32_t error) {
  const auto now = worker_.loop().now();
  const auto* const call = static_cast<const ServerStream*>(stream);
  const bool is_free = call != nullptr ? call->sent_bytes > 0 || now - call->opened_at >= kFreeResetTime
                                       : error == static_cast<std::uint32_t>(H2Error::kRefusedStream);
  if (!is_free && !reset_limiter_.allow(now)) disconnect_client("too_many_resets");
}

void H2Server::on_ping(bool acknowledgement) {
  if (acknowledgement) {
    if (shutdown_announced_ && !final_goaway_sent_) final_goaway();
    return;
  }
  if (!ping_guard_.allow(worker_.loop().now())) disconnect_client("too_many_pings");
}

void H2Server::on_settings() {
  if (!settings_limiter_.allow(worker_.loop().now())) return disconnect_client("too_many_settings");
  connection_.on_established();
}

void H2Server::on_goaway(std::uint32_t error, std::string_view) {
  if (error != 0) on_violation("GOAWAY from the client: " + h2_error_name(error));
}

void H2Server::on_violation(std::string_view what) {
  worker_.shared().debug("http2-error",
                         {{"client", connection_info_->remote.address}, {"error", std::string(what)}});
}

/// Sends a GOAWAY frame with the reason, then closes the connection.
void H2Server::disconnect_client(std::string_view why) {
  if (std::exchange(disconnecting_, true)) return;
  worker_.shared().debug("client-disconnected",
                         {{"client", connection_info_->remote.address}, {"reason", std::string(why)}});
  report_limit(why);
  session_.goaway(H2Error::kEnhanceYourCalm, why);
}

void H2Server::resume_input() {
  if (paused_streams_.empty() || budget_.is_blocked()) return;
  for (auto& stream : std::exchange(paused_streams_, {})) {
    if (stream->index == H2Stream::kNoIndex) continue;  // closed
    if (must_pause_input(*stream)) {
      paused_streams_.push_back(std::move(stream));
    } else {
      stream->awaits_resume = false;
      stream->resume_input();
    }
  }
}

void H2Server::resume_input_later(ServerStream& stream) {
  if (std::exchange(stream.awaits_resume, true)) return;
  if (paused_streams_.size() >= 2 * streams_.size() + kFinishedDeferredMax)
    std::erase_if(paused_streams_, [](const auto& one) { return one->index == H2Stream::kNoIndex; });
  paused_streams_.push_back(streams_.shared(stream));
  flush();
}

void H2Server::run_handler(ServerStream& stream, Work&& task) {
  if (has_too_many_waiting()) return defer(paced_, stream, std::move(task));
  run_urgent(stream, std::move(task));
}

void H2Server::run_urgent(ServerStream& stream, Work&& task) {
  if (can_run_urgent(Loop::Clock::now())) return task();
  defer(urgent_, stream, std::move(task));
}

/// A stream that the client reads goes on, whatever the others do.
bool H2Server::paces_itself(const ServerStream& stream) const {
  return stream.share.kind == OutputShare::Kind::kStream && stream.paced_tasks.empty() &&
         (stream.sent_bytes > 0 || !budget_.is_full());
}

void H2Server::run(ServerStream& stream, Work&& task) {
  if (stream.must_park(stream.share.queued, *connection_info_->account))
    return stream.parked_tasks.push_back(std::move(task));
  if (paces_itself(stream)) return run_urgent(stream, std::move(task));
  if (stream.share.kind == OutputShare::Kind::kReply) set_kind(stream, OutputShare::Kind::kPaced);
  if (paced_.size() == 0 && !congested() && has_time(Loop::Clock::now())) return task();
  defer(paced_, stream, std::move(task));
}

void H2Server::defer(TaskQueue& queue, ServerStream& stream, Work&& task) {
  queue.push(streams_.shared(stream), std::move(task));
  if (queue.size() == 1) worker_.loop().flush_next_turn(connection_);
}

void H2Server::drop_tasks(ServerStream& stream) {
  for (TaskQueue* queue : {&urgent_, &paced_, &slow_, &sliced_, &large_requests_}) queue->drop(stream);
  admitted_bytes_ -= std::exchange(stream.admitted_bytes, 0);
  stream.parked_tasks.clear();
  stream.source = {};
  if (stream.share.reserved > 0)
    set_share(stream, {.kind = stream.share.kind, .queued = stream.share.queued});
}

TaskQueue H2Server::* H2Server::next_queue() const {
  const bool paced = paced_.size() > 0 && !congested();
  const bool urgent = urgent_.size() > 0 && !budget_.is_blocked();
  if (paced && (is_paced_next_ || !urgent)) return &H2Server::paced_;
  return urgent ? &H2Server::urgent_ : nullptr;
}

/// Runs deferred tasks for at most kTimeSlice in each turn. The rest continues after further output was sent,
/// or after the turns of other connections.
void H2Server::run_deferred() {
  if (next_queue() == nullptr) return;
  Loop& loop = worker_.loop();
  if (std::exchange(last_deferred_turn_, loop.now()) == loop.now()) return loop.flush_next_turn(connection_);
  const auto began = Loop::Clock::now();
  while (const auto queue = next_queue()) {
    if (Loop::Clock::now() - began >= kTimeSlice) return loop.flush_next_turn(connection_);
    is_paced_next_ = queue == &H2Server::urgent_;
    (this->*queue).pop().second();
  }
}

void H2Server::run_slow(ServerStream& stream, SlowTask&& task) {
  SlowTasks& tasks = *worker_.shared().slow_tasks;
  task.continues = stream.sent_bytes > kPieceBytes;
  if (task.is_sliced && stream.sent_bytes > 0) return tasks.add(connection_info_->account, std::move(task));
  TaskQueue& queue = task.is_sliced ? sliced_ : slow_;
  std::size_t& running = task.is_sliced ? running_sliced_ : running_slow_;
  task.done = [self = self_, &running] {
    if (*self == nullptr) return;
    --running;
    (*self)->start_slow_tasks();
  };
  queue.push(streams_.shared(stream), [this, &tasks, &running, task = std::move(task)]() mutable {
    ++running;
    tasks.add(connection_info_->account, std::move(task));
  });
  start_slow_tasks();
}

void H2Server::start_slow_tasks() {
  if (slow_.size() + sliced_.size() == 0 || congested()) return;
  if (slow_.size() > 0 && running_slow_ == 0) slow_.pop().second();
  const ClientMemory& memory = *worker_.shared().memory;
  while (sliced_.size() > 0 &&
         running_sliced_ < (memory.pressure() == Pressure::kNone ? kSlicedTasksMax : kSlicedTasksMin))
    sliced_.pop().second();
}

Holding H2Server::review(ServerStream& stream) {
  const auto now = worker_.loop().now();
  const bool is_held_back = stream.share.queued > 0 && session_.is_held_back(stream);
  const bool is_sending = stream.awaits_request() && stream.window_tasks.empty();
  const bool has_tasks = !stream.paced_tasks.empty() || !stream.sliced_tasks.empty();
  Holding holding{.connection = this,
                  .response_bytes = stream.share.queued,
                  .request_bytes = stream.awaits_request() ? stream.held_bytes : 0,
                  .has_waiting_calls = waiting_tasks() > 0 || budget_.is_blocked()};
  if (is_held_back || is_sending) {
    holding.stalled = stream.progress.stalled(now);
  } else if (stream.share.queued > 0 || (has_tasks && congested())) {
    // It waits for its turn on the connection.
    holding.stalled = std::min(stream.progress.stalled(now), output_progress_.stalled(now));
  }
  // Other calls do not wait for one that the client itself puts off.
  const auto moment = worker_.options().slow_reader_time / 10;
  if (is_held_back && now - stream.opened_at >= moment) set_kind(stream, OutputShare::Kind::kStream);
  if (is_sending && holding.stalled >= moment) admitted_bytes_ -= std::exchange(stream.admitted_bytes, 0);
  if (holding.bytes() + stream.share.reserved > 0) flush();  // other connections may have freed memory, too
  return holding;
}

/// The error is not one from which clients conclude that a write was not applied.
void H2Server::give_up(ServerStream& stream, std::string_view limit) {
  // The client has not even read the reset, and the little that is left is needed too.
  if (std::exchange(stream.is_given_up, true)) return connection_.close_at_limit(limit);
  report_limit(limit);
  stream.abandon();
  session_.reset(stream.id, H2Error::kInternal);
  H2Session::drop_output(stream);
  set_share(stream, {.kind = stream.share.kind, .queued = stream.output.size()});
  stream.progress.restart(worker_.loop().now());
  flush();
}

Loss::Kind H2Server::loss() const {
  if (streams_.size() == 0) return Loss::Kind::kChannel;
  const auto waits = [](const auto& stream) {
    return stream->share.queued > 0 || stream->awaits_request() || !stream->paced_tasks.empty();
  };
  return std::ranges::all_of(streams_.all(), waits) ? Loss::Kind::kStalled : Loss::Kind::kBusy;
}

void H2Server::check_keepalive() {
  Loop& loop = worker_.loop();
  const auto verdict = keepalive_.check(loop.now());
  if (verdict.action == Keepalive::Action::kDrop) {
    on_violation("no response to a keepalive ping");
    return connection_.close_at_limit("keepalive_time");
  }
  if (verdict.action == Keepalive::Action::kPing) {
    session_.ping();
    flush();
  }
  loop.arm(keepalive_timer_, verdict.next_check);
}

void H2Server::on_connection_lost() {
  if (std::exchange(lost_, true)) return;
  keepalive_timer_.disarm();
  final_goaway_timer_.disarm();
  retire_timer_.disarm();
  *self_ = nullptr;
  hold_frames(0);
  for (const auto& stream : streams_.snapshot()) close(*stream);
}

void H2Server::drain() {
  if (std::exchange(shutdown_announced_, true)) return;
  session_.shutdown_notice();
  session_.ping();  // the response shows that no request is under way any more
  worker_.loop().arm_after(final_goaway_timer_, kShutdownNoticeTime);
}

void H2Server::retire(std::chrono::milliseconds pause) {
  if (pause == std::chrono::milliseconds::zero()) {
    drain();
  } else if (!std::exchange(is_retiring_, true)) {
    session_.allow_no_streams();
    worker_.loop().arm_after(retire_timer_, pause);
  }
  flush();
}

void H2Server::final_goaway() {
  if (lost_ || std::exchange(final_goaway_sent_, true)) return;
  final_goaway_timer_.disarm();
  session_.goaway(H2Error::kNone, "");
  flush();
}

void H2Server::end() {
  final_goaway();
  for (const auto& stream : streams_.snapshot()) stream->on_shutdown();
}

}  // namespace kv::rpc
