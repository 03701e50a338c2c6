#include "libkv/rpc/h2_server.h"

#include <utility>

#include "libkv/rpc/block_cache.h"
#include "libkv/rpc/grpc_call.h"
#include "libkv/rpc/h2_http_stream.h"
#include "libkv/rpc/limits.h"
#include "libkv/rpc/server_connection.h"

namespace kv::rpc {

std::unique_ptr<Protocol> make_h2_server(ServerWorker& worker, ServerConnection& connection, Remote remote,
                                         std::function<void()> established) {
  return std::make_unique<H2Server>(worker, connection, std::move(remote), std::move(established));
}

H2Server::H2Server(ServerWorker& worker, ServerConnection& connection, Remote remote,
                   std::function<void()> established)
    : worker_(worker),
      connection_(connection),
      connection_info_(std::make_shared<const ConnectionInfo>(worker.loop().inbox(), std::move(remote))),
      established_(std::move(established)),
      session_({H2Side::kServer, worker.shared().options.concurrent_streams_max}, *this),
      ping_guard_(worker.shared().options.keepalive_min_time),
      reset_limiter_(kResetBurst, kResetsPerSecond),
      empty_data_limiter_(kEmptyDataBurst, kEmptyDataPerSecond),
      settings_limiter_(kSettingsBurst, kSettingsPerSecond),
      keepalive_(worker.shared().options.keepalive_interval, worker.shared().options.keepalive_timeout,
                 worker.loop().now()),
      keepalive_timer_([this] { check_keepalive(); }),
      final_goaway_timer_([this] { final_goaway(); }) {
  check_keepalive();
}

H2Server::~H2Server() {
  on_connection_lost();
}

bool H2Server::receive(std::string_view bytes) {
  keepalive_.on_data_received(worker_.loop().now());
  if (disconnecting_) return false;
  return session_.receive(bytes);
}

void H2Server::produce(std::string& out, std::size_t bytes_max) {
  session_.produce(out, bytes_max);
  resume_input();
  run_deferred();
  start_slow_task();
}

bool H2Server::finished() const {
  return session_.finished() || (disconnecting_ && !session_.wants_write());
}

void H2Server::flush() {
  worker_.loop().flush_soon(connection_);
}

bool H2Server::congested() const {
  return queued_bytes_ > kConnectionQueueBytesMax ||
         (queued_bytes_ > kConnectionQueueBytesMin && worker_.queued_bytes() > kThreadQueueBytesMax);
}

bool H2Server::holds_too_much() const {
  return request_bytes_ > kConnectionRequestBytesMax ||
         (request_bytes_ > kConnectionRequestBytesMin && worker_.request_bytes > kThreadRequestBytesMax);
}

bool H2Server::hold_request(ServerStream& stream, std::size_t bytes) {
  request_bytes_ += bytes - stream.held_bytes;
  worker_.request_bytes += bytes - stream.held_bytes;
  stream.held_bytes = bytes;
  return !holds_too_much();
}

void H2Server::release_request(ServerStream& stream) {
  static_cast<void>(hold_request(stream, 0));
}

void H2Server::add(std::int32_t id, std::shared_ptr<ServerStream> stream) {
  session_.attach(id, *stream);
  static_cast<void>(hold_request(*stream, head_.bytes()));
  streams_.add(std::move(stream));
}

void H2Server::on_headers_begin(std::int32_t, H2Stream*) {
  head_.reset();
}

void H2Server::on_header(std::string_view name, std::string_view value) {
  head_.add(name, value);
}

void H2Server::on_headers_end(std::int32_t id, H2Stream*, bool trailers) {
  if (trailers) return;  // gRPC has no trailers in requests
  if (head_.malformed() && !head_.too_large()) {
    on_violation("malformed request headers");
    return session_.reset(id, H2Error::kProtocol);
  }
  if (streams_.size() >= kOpenStreamsMax || holds_too_much())
    return session_.reset(id, H2Error::kRefusedStream);
  if (head_.is_grpc()) return open_call(id);
  auto stream = std::make_shared<H2HttpStream>(*this);
  add(id, stream);
  stream->open(head_);
}

void H2Server::open_call(std::int32_t id) {
  const Registry& registry = worker_.shared().registry;
  if (!head_.is_post()) return send_method_not_allowed(session_, id);
  Status fault = head_.fault();
  const Method* method = fault.ok() ? registry.find(head_.path()) : nullptr;
  if (fault.ok() && method == nullptr) fault = registry.unimplemented_status(head_.path());
  if (fault.ok() && final_goaway_sent_) fault = server_stopped();
  if (!fault.ok()) return send_trailers_only(session_, id, fault);
  auto call = make_cached<GrpcCall>(*this, *method);
  GrpcCall& opened = *call;
  add(id, std::move(call));
  opened.open(head_);
}

void H2Server::on_data(H2Stream& stream, std::string_view bytes) {
  static_cast<ServerStream&>(stream).on_data(bytes);
}

void H2Server::on_empty_data() {
  if (!empty_data_limiter_.allow(worker_.loop().now())) disconnect_client("too_many_empty_frames");
}

void H2Server::on_peer_end(H2Stream& stream) {
  static_cast<ServerStream&>(stream).on_peer_end();
}

void H2Server::on_stream_closed(H2Stream& stream, std::uint32_t) {
  auto& closed = static_cast<ServerStream&>(stream);
  output_left(closed.output.size());
  release_request(closed);
  closed.on_closed();
  worker_.loop().retire(streams_.remove(closed));
}

void H2Server::on_stream_error(std::uint32_t) {
  if (!reset_limiter_.allow(worker_.loop().now())) disconnect_client("too_many_resets");
}

void H2Server::on_ping(bool acknowledgement) {
  if (acknowledgement) {
    if (shutdown_announced_ && !final_goaway_sent_) final_goaway();
    return;
  }
  if (!ping_guard_.allow(worker_.loop().now(), streams_.size() > 0)) disconnect_client("too_many_pings");
}

void H2Server::on_settings() {
  if (!settings_limiter_.allow(worker_.loop().now())) return disconnect_client("too_many_settings");
  if (established_) std::exchange(established_, nullptr)();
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
  session_.goaway(H2Error::kEnhanceYourCalm, why);
}

void H2Server::resume_input() {
  if (paused_streams_.empty() || congested()) return;
  for (const auto& stream : std::exchange(paused_streams_, {})) {
    if (stream->index != H2Stream::kNoIndex) stream->resume_input();
  }
}

void H2Server::pause_input(const ServerStream& stream) {
  paused_streams_.push_back(streams_.shared(stream));
}

void H2Server::run(ServerStream& stream, Work&& task) {
  if (can_run(Loop::Clock::now())) return task();
  remove_dropped();
  stream.deferred.push_back(std::move(task));
  deferred_.push_back(streams_.shared(stream));
  if (deferred_.size() == 1) worker_.loop().flush_next_turn(connection_);
}

void H2Server::drop_tasks(ServerStream& stream) {
  if (stream.deferred.empty()) return;
  stream.deferred.clear();
  ++dropped_;
}

/// Removes the streams whose tasks were dropped. Otherwise a client that sends requests, reads no responses
/// and resets the streams could make the queue grow without bound.
void H2Server::remove_dropped() {
  if (dropped_ < kFinishedDeferredMax || dropped_ < deferred_.size() / 2) return;
  std::erase_if(deferred_, [](const auto& stream) { return stream->deferred.empty(); });
  dropped_ = 0;
}

/// Runs deferred tasks for at most kTimeSlice in each turn. The rest continues after further output was sent,
/// or after the turns of other connections.
void H2Server::run_deferred() {
  if (deferred_.empty() || congested()) return;
  Loop& loop = worker_.loop();
  if (std::exchange(last_deferred_turn_, loop.now()) == loop.now()) return loop.flush_next_turn(connection_);
  const auto began = Loop::Clock::now();
  while (!deferred_.empty() && !congested()) {
    if (Loop::Clock::now() - began >= kTimeSlice) return loop.flush_next_turn(connection_);
    const auto stream = std::move(deferred_.front());
    deferred_.pop_front();
    if (stream->deferred.empty()) continue;
    const Work task = std::move(stream->deferred.front());
    stream->deferred.erase(stream->deferred.begin());
    task();
  }
}

void H2Server::run_slow(ServerStream& stream, Work&& task) {
  slow_tasks_.emplace_back(streams_.shared(stream), std::move(task));
  start_slow_task();
}

void H2Server::start_slow_task() {
  while (!slow_tasks_.empty() && !slow_task_owner_ && !congested()) {
    auto next = std::move(slow_tasks_.front());
    slow_tasks_.pop_front();
    if (next.first->index == H2Stream::kNoIndex) continue;  // closed
    slow_task_owner_ = std::make_shared<H2Server*>(this);
    worker_.shared().slow_tasks->add(
        [task = std::move(next.second), owner = slow_task_owner_, inbox = connection_info_->inbox] {
          task();
          static_cast<void>(inbox->push(nullptr, Work([owner] {
                                          if (*owner == nullptr) return;  // the connection was closed
                                          (*owner)->slow_task_owner_ = nullptr;
                                          (*owner)->start_slow_task();
                                        })));
        });
  }
}

void H2Server::check_keepalive() {
  Loop& loop = worker_.loop();
  const auto verdict = keepalive_.check(loop.now());
  if (verdict.action == Keepalive::Action::kDrop) {
    on_violation("no response to a keepalive ping");
    return connection_.close("keepalive timeout");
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
  if (slow_task_owner_) *slow_task_owner_ = nullptr;
  for (const auto& stream : streams_.snapshot()) {
    output_left(stream->output.size());
    release_request(*stream);
    stream->on_closed();
    worker_.loop().retire(streams_.remove(*stream));
  }
}

void H2Server::drain() {
  if (std::exchange(shutdown_announced_, true)) return;
  session_.shutdown_notice();
  session_.ping();  // the response shows that no request is under way any more
  Loop& loop = worker_.loop();
  loop.arm(final_goaway_timer_, loop.now() + kShutdownNoticeTime);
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
