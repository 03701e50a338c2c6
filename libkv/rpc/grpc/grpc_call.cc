#include "libkv/rpc/grpc/grpc_call.h"

#include <array>
#include <utility>

#include "libkv/rpc/grpc/grpc_headers.h"
#include "libkv/rpc/grpc/gzip.h"
#include "libkv/rpc/http2/h2_server.h"
#include "libkv/rpc/limits.h"
#include "libraft/base/check.h"

namespace kv::rpc {
namespace {

constexpr Header kStatus200{":status", "200", true};
constexpr Header kContentType{"content-type", "application/grpc", true};
constexpr Header kAcceptEncoding{"grpc-accept-encoding", "gzip,identity", true};
constexpr Header kStatusOk{"grpc-status", "0", true};

std::string code_text(Code code) {
  return std::to_string(static_cast<int>(code));
}

std::size_t bytes_in(const std::vector<std::shared_ptr<const std::string>>& parts) {
  std::size_t bytes = 0;
  for (const auto& part : parts) bytes += part->size();
  return bytes;
}

}  // namespace

Status server_stopped() {
  return {Code::kUnavailable, "etcdserver: server stopped"};
}

void send_trailers_only(H2Session& session, std::int32_t id, const Status& status) {
  const std::string code = code_text(status.code);
  const std::string text = percent_encode(status.message);
  const std::array headers{kStatus200, kContentType, kAcceptEncoding, Header{"grpc-status", code},
                           Header{"grpc-message", text}};
  session.respond_without_body(id, headers);
}

GrpcCall::GrpcCall(H2Server& server, const Method& method)
    : method_(method),
      connection_info_(server.connection_info()),
      server_(&server),
      reader_(server.worker().options().receive_message_bytes_max) {}

std::string_view GrpcCall::peer() const {
  return connection_info_->remote.address;
}

std::string_view GrpcCall::certificate_name() const {
  return connection_info_->remote.certificate_name;
}

void GrpcCall::open(RequestHead& head) {
  ServerWorker& worker = server_->worker();
  metadata_ = std::move(head.metadata());
  encoding_ = head.encoding();
  head_bytes_ = head.bytes();
  method_.observer->started();
  began_ = Clock::now();
  if (method_.unary) delay_stop();
  if (head.timeout()) {
    deadline_ = worker.loop().now() + *head.timeout();
    worker.loop().arm(*this, *deadline_);
  }
  if (!method_.stream) return;
  server_->set_kind(*this, OutputShare::Kind::kStream);
  handler_ = method_.stream(shared_from_this());
  if (finished_ && handler_) end_handler();  // the factory has refused the call
}

// The following functions are thread-safe.

void GrpcCall::pass_to_loop(InboxItem&& item) {
  if (connection_info_->inbox->on_own_thread()) return deliver(std::move(item));
  // If the event loop has ended, the client's connection is closed too, and the message can be dropped.
  connection_info_->inbox->push(shared_from_this(), std::move(item));
}

void GrpcCall::send(std::string message) {
  queued_bytes_.fetch_add(kFramePrefixBytes + message.size(), std::memory_order_relaxed);
  pass_to_loop(SendMessage{std::move(message)});
}

void GrpcCall::send_parts(std::vector<std::shared_ptr<const std::string>> parts) {
  const std::size_t bytes = bytes_in(parts);
  queued_bytes_.fetch_add(kFramePrefixBytes + bytes, std::memory_order_relaxed);
  pass_to_loop(SendParts{std::move(parts), bytes});
}

void GrpcCall::reply(std::string message) {
  queued_bytes_.fetch_add(kFramePrefixBytes + message.size(), std::memory_order_relaxed);
  pass_to_loop(ReplyMessage{std::move(message)});
}

void GrpcCall::reply_parts(std::vector<std::shared_ptr<const std::string>> parts) {
  const std::size_t bytes = bytes_in(parts);
  queued_bytes_.fetch_add(kFramePrefixBytes + bytes, std::memory_order_relaxed);
  pass_to_loop(SendParts{.parts = std::move(parts), .bytes = bytes, .is_reply = true});
}

void GrpcCall::on_loop(Work work) {
  connection_info_->inbox->post([self = shared_from_this(), work = std::move(work)] {
    if (!self->is_over()) work();
  });
}

void GrpcCall::reply_in_pieces(const std::shared_ptr<ResponsePieces>& pieces) {
  on_loop([this, pieces] { begin_pieces(pieces); });
}

void GrpcCall::finish_at_limit(std::string_view limit, Status status) {
  if (!connection_info_->inbox->on_own_thread())
    return on_loop([this, name = std::string(limit), status] { finish_at_limit(name, status); });
  if (!is_over()) server_->report_limit(limit);
  finish_on_loop(std::move(status));
}

void GrpcCall::finish_for_retry(Status status) {
  on_loop([this, status = std::move(status)] {
    if (method_.unary || headers_sent_) return finish_on_loop(status);
    mark_finished(status.code);
    server_->session().reset(id, H2Error::kRefusedStream);
    server_->flush();
  });
}

void GrpcCall::retire_connection(std::chrono::milliseconds pause) {
  on_loop([this, pause] {
    if (!headers_sent_) server_->retire(pause);
  });
}

void GrpcCall::post_urgent(std::function<void()> work) {
  connection_info_->inbox->push(shared_from_this(), UrgentWork{std::move(work)});
}

void GrpcCall::post(std::function<void()> work) {
  // Always uses the inbox, even on the event loop's thread: tasks run in order, and never inside the caller's
  // stack frame.
  connection_info_->inbox->push(shared_from_this(), std::move(work));
}

void GrpcCall::post_slow(std::function<void()> work) {
  post_task(SlowTask::whole(std::move(work)));
}

void GrpcCall::post_sliced(Steps steps) {
  post_task(SlowTask::sliced(std::move(steps)));
}

void GrpcCall::post_task(SlowTask task) {
  task.is_abandoned = [self = shared_from_this()] { return self->cancelled(); };
  post([this, task = std::move(task)]() mutable { server_->run_slow(*this, std::move(task)); });
}

bool GrpcCall::is_memory_short() const {
  return connection_info_->account->is_memory_short();
}

void GrpcCall::hold_memory(std::size_t bytes) {
  on_loop([this, bytes] {
    source.memory_bytes = bytes;
    on_source_changed();
  });
}

void GrpcCall::hold_data(const std::function<bool()>& is_outdated, std::size_t final_bytes) {
  on_loop([this, is_outdated, final_bytes] {
    source.is_outdated = is_outdated;
    source.final_bytes = final_bytes;
    on_source_changed();
  });
}

// Slow clients

Holding GrpcCall::review() {
  return server_->review(*this);
}

void GrpcCall::give_up(std::string_view limit) {
  server_->give_up(*this, limit);
}

void GrpcCall::on_source_changed() {
  server_->on_source_changed(*this);
}

// Requests

bool GrpcCall::awaits_request() const {
  return (method_.unary && !dispatched_) || (!reader_.at_boundary() && paused_input_.empty());
}

bool GrpcCall::congested() const {
  return server_ != nullptr && server_->congested();
}

void GrpcCall::pause_requests(bool paused) {
  is_paused_ = paused;
  if (!paused && server_ != nullptr && !paused_input_.empty()) server_->resume_input_later(*this);
}

/// What arrives of the request of a unary call is always read. If necessary, its handler waits.
bool GrpcCall::must_pause_input() const {
  return !finished_ && !method_.unary && (is_paused_ || server_->must_pause_input(*this));
}

void GrpcCall::on_data(std::string_view bytes) {
  if (paused_input_.empty()) bytes.remove_prefix(read_messages(bytes));
  paused_input_.append(bytes);
  hold_input();
}

void GrpcCall::resume_input() {
  paused_from_ += read_messages(std::string_view(paused_input_).substr(paused_from_));
  if (paused_from_ > paused_input_.size() / 2)
    paused_input_ = paused_input_.substr(std::exchange(paused_from_, 0));
  if (paused_input_.empty()) paused_input_.shrink_to_fit();
  hold_input();
  if (paused_input_.empty() && std::exchange(paused_end_, false)) end_of_requests();
  server_->flush();  // sends the window update
}

std::size_t GrpcCall::read_messages(std::string_view bytes) {
  const std::size_t size = bytes.size();
  while (!is_over() && !must_pause_input()) {
    const FrameReader::Frame frame = reader_.next(bytes);
    if (frame.kind == FrameReader::Kind::kNeedMore) break;
    handle_frame(frame);
  }
  const std::size_t used = finished_ ? size : size - bytes.size();
  if (finished_ || !method_.unary) {
    server_->session().consume(*this, used);
  } else {
    server_->expect_request(*this, reader_.awaited_bytes());
  }
  return used;
}

void GrpcCall::hold_input() {
  if (!paused_input_.empty() && !is_paused_) server_->resume_input_later(*this);
  if (!finished_ && (!dispatched_ || !reader_.at_boundary()))
    static_cast<void>(hold(reader_.held_bytes() + paused_input_.size() - paused_from_));
}

/// Counts the memory that a request uses until it is answered. Returns false, and refuses the call, if the
/// client's requests use too much together.
bool GrpcCall::hold(std::size_t bytes) {
  if (server_->hold_request(*this, head_bytes_ + bytes)) return true;
  finish_at_limit("request_memory", {Code::kResourceExhausted, "etcdserver: too many requests"});
  return false;
}

void GrpcCall::handle_frame(const FrameReader::Frame& frame) {
  if (frame.kind == FrameReader::Kind::kTooLarge) {
    const std::size_t limit = server_->worker().options().receive_message_bytes_max;
    return finish_at_limit("message_size", message_too_large(frame.length, limit));
  }
  if (frame.kind == FrameReader::Kind::kBadFlag) {
    return finish_on_loop({Code::kInternal, "grpc: the message's compressed flag is neither 0 nor 1"});
  }
  if (frame.compressed) return decompress_and_dispatch(frame.message);
  dispatch(frame.message);
}

void GrpcCall::decompress_and_dispatch(std::string_view compressed) {
  if (encoding_.empty() || encoding_ == "identity") {
    return finish_on_loop({Code::kInternal, "grpc: compressed flag set with identity or empty encoding"});
  }
  if (encoding_ != "gzip") {
    return finish_on_loop({Code::kUnimplemented,
                           "grpc: Decompressor is not installed for grpc-encoding \"" + encoding_ + "\""});
  }
  const std::size_t limit = server_->worker().options().receive_message_bytes_max;
  const auto inflated = gunzip(compressed, limit);
  if (inflated) return dispatch(*inflated);
  if (inflated.error() == GunzipError::kTooLarge)
    return finish_at_limit("message_size", message_too_large(limit + 1, limit));
  finish_on_loop({Code::kInternal, "grpc: failed to decompress the received message"});
}

void GrpcCall::dispatch(std::string_view message) {
  server_->worker().count_bytes(message.size(), 0);
  method_.observer->received();
  if (handler_) return handler_->on_message(message);
  if (!method_.unary) return;
  if (std::exchange(dispatched_, true)) {
    return finish_on_loop({Code::kInternal, "grpc: more than one request message for a unary method"});
  }
  if (!hold(message.size())) return;
  // began_ is close enough to the current time, which would take longer to get.
  if (server_->can_run_handler(began_)) return method_.unary(shared_from_this(), message);
  server_->run_handler(
      *this, [this, request = std::string(message)] { method_.unary(shared_from_this(), request); });
}

void GrpcCall::on_peer_end() {
  if (paused_input_.empty()) return end_of_requests();
  paused_end_ = true;
}

void GrpcCall::end_of_requests() {
  if (finished_) return;
  if (!reader_.at_boundary()) return finish_on_loop({Code::kInternal, "grpc: unexpected end of a message"});
  if (handler_) return handler_->on_half_close();
  if (!dispatched_) finish_on_loop({Code::kInternal, "grpc: the request ended without a message"});
}

// Responses

void GrpcCall::deliver(InboxItem&& item) {
  if (auto* reply = std::get_if<ReplyMessage>(&item)) {
    queue_reply(reply->bytes.size(), std::move(reply->bytes));
  } else if (auto* urgent = std::get_if<UrgentWork>(&item)) {
    if (!is_over()) server_->run_urgent(*this, std::move(urgent->work));
  } else if (auto* work = std::get_if<Work>(&item)) {
    if (!is_over()) server_->run(*this, std::move(*work));
  } else if (auto* message = std::get_if<SendMessage>(&item)) {
    queue(message->bytes.size(), std::move(message->bytes));
  } else if (auto* shared = std::get_if<SendParts>(&item)) {
    if (shared->is_reply) return queue_reply(shared->bytes, std::move(shared->parts));
    queue(shared->bytes, std::move(shared->parts));
  } else if (auto* status = std::get_if<Status>(&item)) {
    finish_on_loop(std::move(*status));
  }
}

template <class Message>
void GrpcCall::queue(std::size_t bytes, Message&& message) {
  const std::size_t size = kFramePrefixBytes + bytes;
  if (is_over()) {
    queued_bytes_.fetch_sub(size, std::memory_order_relaxed);
    return;
  }
  server_->worker().count_bytes(0, bytes);
  response_bytes_ += bytes;
  method_.observer->sent();
  server_->output_queued(*this, size);
  const bool idle = output.size() == 0;
  output.push_message(std::forward<Message>(message));
  send_queued(idle);
}

template <class Message>
void GrpcCall::queue_reply(std::size_t bytes, Message&& message) {
  // A response that found room must not use up that of small ones, however large it is.
  if (bytes > kSmallRequestBytes && !is_over() && !congested())
    server_->set_kind(*this, OutputShare::Kind::kPaced);
  queue(bytes, std::forward<Message>(message));
  finish_on_loop({});
}

void GrpcCall::queue_bytes(std::string bytes) {
  queued_bytes_.fetch_add(bytes.size(), std::memory_order_relaxed);
  server_->output_queued(*this, bytes.size());
  const bool idle = output.size() == 0;
  output.push_raw(std::move(bytes));
  send_queued(idle);
}

void GrpcCall::send_queued(bool was_idle) {
  static constexpr std::array kHeaders{kStatus200, kContentType};
  if (!std::exchange(headers_sent_, true)) {
    server_->session().respond(*this, kHeaders);
  } else if (was_idle) {
    server_->session().resume(*this);
  }
  server_->flush();
}

void GrpcCall::begin_pieces(std::shared_ptr<ResponsePieces> pieces) {
  source.unmade_bytes = pieces->size();
  if (source.unmade_bytes == 0) return reply({});
  server_->worker().count_bytes(0, source.unmade_bytes);
  response_bytes_ += source.unmade_bytes;
  method_.observer->sent();
  server_->set_kind(*this, OutputShare::Kind::kStream);
  queue_bytes(frame_prefix(source.unmade_bytes));
  await_reader(std::move(pieces));
}

void GrpcCall::await_reader(std::shared_ptr<ResponsePieces> pieces) {
  source.memory_bytes = pieces->memory_bytes();
  source.make_piece = [self = shared_from_this(), pieces = std::move(pieces)](std::size_t bytes) {
    // Shared because a task must be copyable.
    const auto piece = std::make_shared<std::expected<std::string, Status>>(pieces->next(bytes));
    self->on_loop([call = self.get(), pieces, piece] { call->on_piece(pieces, std::move(*piece)); });
  };
  on_source_changed();
}

void GrpcCall::on_piece(std::shared_ptr<ResponsePieces> pieces, std::expected<std::string, Status> piece) {
  if (!piece) return finish_on_loop(std::move(piece.error()));
  RAFT_CHECK(piece->size() <= source.unmade_bytes);
  source.unmade_bytes -= piece->size();
  if (!piece->empty()) queue_bytes(std::move(*piece));
  if (source.unmade_bytes == 0) return finish_on_loop({});
  await_reader(std::move(pieces));
}

void GrpcCall::finish_on_loop(Status status) {
  if (is_over()) return;
  const bool is_within_message = has_more_pieces();
  mark_finished(status.code);
  if (is_within_message) {
    // Clients would not see trailers here. They take a refused stream for one that had no effect.
    const bool is_late = status.code == Code::kDeadlineExceeded;
    server_->session().reset(id, is_late ? H2Error::kCancel : H2Error::kInternal);
  } else if (!headers_sent_ && !status.ok()) {
    headers_sent_ = true;
    send_trailers_only(server_->session(), id, status);
  } else {
    status_ = std::move(status);
    output_ended = true;
    return send_queued(output.size() == 0);
  }
  server_->flush();
}

/// Marks the call as finished for the handler and the metrics. Its last bytes may still be queued.
void GrpcCall::mark_finished(Code code) {
  finished_ = true;
  server_->drop_tasks(*this);
  disarm();
  const auto took = Clock::now() - began_;
  method_.observer->handled(code, took);
  if (on_end) on_end(*this, {code, took, response_bytes_});
  if (delays_stop_) server_->worker().on_unary_finished();
  if (handler_) end_handler();
}

void GrpcCall::end_handler() {
  server_->worker().loop().at_turn_end([self = shared_from_this()] {
    self->handler_->on_done();
    self->handler_.reset();
  });
}

bool GrpcCall::submit_trailers() {
  if (status_.ok()) {
    static constexpr std::array kTrailers{kStatusOk};
    server_->session().trailers(id, kTrailers);
    return true;
  }
  const std::string code = code_text(status_.code);
  const std::string text = percent_encode(status_.message);
  const std::array trailers{Header{"grpc-status", code}, Header{"grpc-message", text}};
  server_->session().trailers(id, trailers);
  return true;
}

void GrpcCall::on_output_taken(std::size_t count) {
  server_->output_taken(*this, count);
  queued_bytes_.fetch_sub(count, std::memory_order_relaxed);
}

void GrpcCall::on_timer() {
  cancelled_.store(true, std::memory_order_relaxed);
  // If responses are queued because the client does not read them, the trailers would never be sent. So the
  // stream is reset.
  const bool stuck = output.size() > 0 && !has_more_pieces();
  finish_on_loop({Code::kDeadlineExceeded, "context deadline exceeded"});
  if (stuck && server_ != nullptr) server_->session().reset(id, H2Error::kCancel);
}

void GrpcCall::abandon() {
  if (finished_) return;
  cancelled_.store(true, std::memory_order_relaxed);
  mark_finished(Code::kCancelled);
}

void GrpcCall::delay_stop() {
  if (!finished_ && !std::exchange(delays_stop_, true)) server_->worker().on_unary_started();
}

void GrpcCall::on_shutdown() {
  // The end of the connection tells the client that the server is unavailable; a reset would not.
  if (has_more_pieces()) return abandon();
  finish_on_loop(server_stopped());
}

void GrpcCall::on_closed() {
  abandon();
  queued_bytes_.fetch_sub(output.size(), std::memory_order_relaxed);
  output.clear();
  server_ = nullptr;
}

}  // namespace kv::rpc
