#include "libkv/rpc/client/client_connection.h"

#include <utility>
#include <vector>

#include "libkv/rpc/grpc/grpc_headers.h"
#include "libkv/rpc/limits.h"
#include "libraft/base/base64.h"
#include "libraft/socket/endpoint.h"
#include "libraft/socket/stream.h"

namespace kv::rpc {
namespace {

constexpr std::string_view kUserAgent = "kvd-client";

}  // namespace

std::string host_of(const ChannelOptions& options) {
  return options.unix_path.empty() ? options.host : "localhost";
}

std::string name_of(const ChannelOptions& options) {
  if (!options.unix_path.empty()) return "unix://" + options.unix_path;
  return raft::describe({options.host, options.port});
}

ClientConnection::ClientConnection(ClientLoopImpl& client_loop, ChannelOptions options,
                                   std::shared_ptr<SocketTransport> transport)
    : client_loop_(client_loop),
      loop_(client_loop.loop()),
      inbox_(loop_.inbox()),
      options_(std::move(options)),
      name_(name_of(options_)),
      authority_(options_.unix_path.empty() ? name_ : host_of(options_)),
      transport_(std::move(transport)),
      session_(H2Side::kClient, *this),
      keepalive_(options_.keepalive_interval, options_.keepalive_timeout, {}),
      keepalive_timer_([this] { check_keepalive(); }) {}

void ClientConnection::start() {
  transport_->start(*this);
  keepalive_.on_data_received(loop_.now());
  loop_.arm_after(keepalive_timer_, options_.keepalive_interval);
}

void ClientConnection::check_keepalive() {
  const auto now = loop_.now();
  if (calls_.size() == 0) keepalive_.on_data_received(now);
  Keepalive::Verdict verdict = keepalive_.check(now);
  if (verdict.action == Keepalive::Action::kDrop) {
    // If the event loop was blocked, the response to the ping may have arrived without having been read. So
    // the connection is only closed when the timer expires a second time.
    if (std::exchange(ping_overdue_, true)) return disconnect(unavailable("no response to a keepalive ping"));
    verdict.next_check = now + options_.keepalive_timeout;
  }
  if (verdict.action == Keepalive::Action::kPing) {
    session_.ping();
    loop_.flush_soon(*this);
  }
  loop_.arm(keepalive_timer_, verdict.next_check);
}

void ClientConnection::release() {
  released_ = true;
  if (calls_.size() == 0) disconnect({Code::kCancelled, "the channel was closed"});
}

std::vector<Header>& ClientConnection::common_headers(std::string_view path) {
  headers_.assign({{":method", "POST", true},
                   {":scheme", options_.tls ? "https" : "http", true},
                   {":path", path, true},
                   {":authority", authority_, true},
                   {"te", "trailers", true},
                   {"content-type", "application/grpc", true},
                   {"user-agent", kUserAgent, true}});
  return headers_;
}

bool ClientConnection::submit(const std::shared_ptr<ClientCall>& call, std::span<const Header> headers) {
  if (!connected()) return false;
  if (!session_.request(*call, headers)) {
    // The stream IDs are used up (RFC 9113 section 5.1.1). As after a GOAWAY, the open calls go on.
    connected_.store(false, std::memory_order_release);
    return false;
  }
  calls_.add(call);
  loop_.flush_soon(*this);
  return true;
}

void ClientConnection::resume(ClientCall& call) {
  if (lost_ || call.index == H2Stream::kNoIndex) return;
  session_.resume(call);
  loop_.flush_soon(*this);
}

void ClientConnection::reset(std::int32_t id) {
  if (lost_) return;
  session_.reset(id, H2Error::kCancel);
  loop_.flush_soon(*this);
}

void ClientConnection::flush() {
  if (lost_ || !transport_->writable()) return;
  std::string& out = loop_.output();
  out.clear();
  session_.produce(out, kWriteBytesMax);
  if (!out.empty()) transport_->write(out);
  if (!transport_->writable()) return;
  if (released_ && calls_.size() == 0) return release();
  if (session_.finished()) {
    disconnect(unavailable("connection closed" + (violation_.empty() ? "" : ": " + violation_)));
  } else if (!out.empty() && session_.wants_write()) {
    loop_.flush_next_turn(*this);
  }
}

void ClientConnection::on_ready() {
  if (options_.tls && transport_->stream().protocol() != "h2") {
    return disconnect(unavailable("the server does not speak HTTP/2 (ALPN)"));
  }
  loop_.flush_soon(*this);
}

void ClientConnection::on_bytes(std::string_view bytes) {
  keepalive_.on_data_received(loop_.now());
  ping_overdue_ = false;
  if (const auto reason = ready_ ? parse_h2_refusal(bytes) : std::nullopt)
    return disconnect(unavailable("refused by the server: " + std::string(*reason)));
  if (ready_ && bytes.starts_with("HTTP/1."))
    return disconnect(unavailable("not an HTTP/2 server: it responds with HTTP/1"));
  if (!session_.receive(bytes)) {
    return disconnect(unavailable("not an HTTP/2 server, or a protocol error: " + violation_));
  }
  loop_.flush_soon(*this);
}

void ClientConnection::on_closed(std::string_view reason) {
  if (transport_->has_tls_mismatch()) cause_ = raft::Cause::kTlsMismatch;
  disconnect(unavailable("connection lost: " + std::string(reason)));
}

void ClientConnection::disconnect(Status status) {
  if (std::exchange(lost_, true)) return;
  connected_.store(false, std::memory_order_release);
  lost_status_ = std::move(status);
  keepalive_timer_.disarm();
  transport_->close();
  // The socket must be destroyed before the event loop, but calls and channels may keep this object alive
  // longer.
  loop_.retire(std::move(transport_));
  for (const auto& call : calls_.snapshot()) {
    loop_.retire(calls_.remove(*call));
    call->finish(lost_status_);
  }
  notify_ready(lost_status_);
  client_loop_.remove(*this);
}

void ClientConnection::notify_ready(const Status& status) {
  if (ready_) std::exchange(ready_, std::nullopt)->set_value(status);
}

void ClientConnection::on_header(H2Stream* stream, std::string_view name, std::string_view value) {
  if (stream != nullptr) static_cast<ClientCall*>(stream)->on_header(name, value);
}

void ClientConnection::on_headers_end(std::int32_t, H2Stream* stream, bool trailers) {
  if (stream != nullptr && !trailers) static_cast<ClientCall*>(stream)->on_headers_end();
}

void ClientConnection::on_stream_closed(H2Stream& stream, std::uint32_t error) {
  auto& call = static_cast<ClientCall&>(stream);
  call.on_stream_closed(error);
  if (call.index != H2Stream::kNoIndex) loop_.retire(calls_.remove(call));
  if (released_ && calls_.size() == 0) loop_.flush_soon(*this);
}

void ClientConnection::on_goaway(std::uint32_t error, std::string_view text) {
  connected_.store(false, std::memory_order_release);
  if (error == 0) return;
  violation_ = "GOAWAY " + h2_error_name(error) + " \"" + std::string(text) + "\"";
}

ClientCall::ClientCall(std::shared_ptr<ClientConnection> connection, ClientRequest request)
    : connection_(std::move(connection)), request_(std::move(request)), reader_(message_bytes_max()) {}

std::size_t ClientCall::message_bytes_max() const {
  const std::size_t of_connection = connection_->receive_message_bytes_max();
  return std::min(of_connection, request_.options.receive_message_bytes_max.value_or(of_connection));
}

/// Thread-safe.
void ClientCall::pass_to_loop(InboxItem&& item) {
  const auto& inbox = connection_->inbox();
  if (inbox->on_own_thread()) return deliver(std::move(item));
  if (inbox->push(shared_from_this(), std::move(item))) return;
  // The event loop has ended, and with it all other uses of this call.
  finish(loop_ended());
}

// The following functions run on the event loop's thread.

void ClientCall::deliver(InboxItem&& item) {
  if (finished_) return;
  if (std::holds_alternative<StartCall>(item)) return submit();
  if (std::holds_alternative<CancelCall>(item)) return abort({Code::kCancelled, "context canceled"});
  if (output_ended) return;
  if (auto* message = std::get_if<SendMessage>(&item)) output.push_message(std::move(message->bytes));
  output_ended = std::holds_alternative<HalfClose>(item);
  connection_->resume(*this);
}

void ClientCall::submit() {
  const CallOptions& options = request_.options;
  std::vector<Header>& headers = connection_->common_headers(request_.path);
  if (options.timeout) {
    timeout_text_ = format_timeout(*options.timeout);
    headers.push_back({"grpc-timeout", timeout_text_, true});
    connection_->loop().arm_after(*this, *options.timeout);
  }
  for (auto& [name, value] : request_.options.metadata) {
    if (name.ends_with("-bin")) value = raft::base64_encode(value, raft::Base64::kUnpadded);
    headers.push_back({name, value, false, false});
  }
  if (!request_.stream_events) {
    output.push_message(std::move(request_.message));
    output_ended = true;
  }
  if (!connection_->submit(shared_from_this(), headers)) finish(connection_->lost_status());
}

void ClientCall::abort(Status status) {
  if (finished_) return;
  if (index != kNoIndex) connection_->reset(id);
  finish(std::move(status));
}

void ClientCall::on_header(std::string_view name, std::string_view value) {
  if (name == ":status") {
    http_status_ = value;
  } else if (name == "grpc-status") {
    code_ = parse_code(value);
  } else if (name == "grpc-message") {
    message_ = percent_decode(value);
  } else if (name == "content-type") {
    content_type_ = value;
  }
}

void ClientCall::on_headers_end() {
  if (finished_ || code_ || http_status_.starts_with('1')) return;  // 1xx: the final response follows
  if (http_status_ != "200") return abort(status_of_http(http_status_));
  if (!content_type_.starts_with("application/grpc")) {
    abort({Code::kUnknown, "unexpected content-type \"" + content_type_ + "\""});
  }
}

void ClientCall::on_data(std::string_view bytes) {
  connection_->consume(*this, bytes.size());
  report_progress();
  if (!finished_ && request_.options.on_received) request_.options.on_received();
  while (!finished_) {
    const FrameReader::Frame frame = reader_.next(bytes);
    switch (frame.kind) {
      case FrameReader::Kind::kNeedMore:
        return;
      case FrameReader::Kind::kBadFlag:
        return abort({Code::kInternal, "grpc: malformed message prefix"});
      case FrameReader::Kind::kTooLarge:
        return abort(message_too_large(frame.length, message_bytes_max()));
      case FrameReader::Kind::kMessage:
        if (frame.compressed) return abort({Code::kInternal, "grpc: compressed message without an encoding"});
        handle_message(reader_.take(frame));
    }
  }
}

void ClientCall::handle_message(std::string message) {
  if (request_.stream_events) {
    if (request_.stream_events->on_message) request_.stream_events->on_message(std::move(message));
    return;
  }
  if (std::exchange(received_, true)) return abort({Code::kInternal, "grpc: more than one response message"});
  response_ = std::move(message);
}

void ClientCall::on_peer_end() {
  if (finished_) return;
  // The status has arrived. If the request is not complete yet, the server does not read the rest.
  if (!output_ended || output.size() > 0) connection_->reset(id);
  finish(final_status());
}

Status ClientCall::final_status() const {
  if (!code_) return {Code::kInternal, "server closed the stream without sending trailers"};
  if (*code_ == Code::kOk && !reader_.at_boundary())
    return {Code::kInternal, "grpc: unexpected end of a message"};
  if (*code_ == Code::kOk && !request_.stream_events && !received_) {
    return {Code::kInternal, "grpc: OK without a response message"};
  }
  return {*code_, message_};
}

void ClientCall::on_stream_closed(std::uint32_t h2_error) {
  if (finished_) return;
  if (h2_error == static_cast<std::uint32_t>(H2Error::kRefusedStream)) sent_ = false;
  if (!sent_) return finish({Code::kUnavailable, "the server no longer accepts requests on this connection"});
  finish(status_of_reset(h2_error));
}

void ClientCall::finish(Status status) {
  if (std::exchange(finished_, true)) return;
  disarm();
  if (auto events = std::exchange(request_.stream_events, std::nullopt)) {
    if (events->on_done) events->on_done(std::move(status));
  } else if (auto done = std::exchange(request_.done, nullptr)) {
    if (!status.ok()) response_.clear();
    done({std::move(status), std::move(response_), sent_});
  }
}

}  // namespace kv::rpc
