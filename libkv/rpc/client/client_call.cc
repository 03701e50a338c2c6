#include "libkv/rpc/client/client_call.h"

#include <utility>
#include <vector>

#include "libkv/rpc/client/client_connection.h"
#include "libkv/rpc/grpc/grpc_headers.h"
#include "libraft/base/base64.h"

namespace kv::rpc {

ClientCall::ClientCall(std::shared_ptr<ClientConnection> connection, ClientRequest request,
                       std::size_t message_bytes_max)
    : connection_(std::move(connection)), request_(std::move(request)), reader_(message_bytes_max) {}

/// Thread-safe.
void ClientCall::pass_to_loop(InboxItem&& item) {
  const auto& inbox = connection_->inbox();
  if (inbox->on_own_thread()) return deliver(std::move(item));
  if (inbox->push(shared_from_this(), std::move(item))) return;
  // The event loop has ended, and with it all other uses of this call.
  finish({Code::kCancelled, "the client loop has ended"});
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
  started_ = connection_->submit(shared_from_this(), headers);
  if (!started_) finish(connection_->lost_status());
}

void ClientCall::abort(Status status) {
  if (finished_) return;
  if (started_) connection_->reset(id);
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
  while (!finished_) {
    const FrameReader::Frame frame = reader_.next(bytes);
    switch (frame.kind) {
      case FrameReader::Kind::kNeedMore:
        return;
      case FrameReader::Kind::kBadFlag:
        return abort({Code::kInternal, "grpc: malformed message prefix"});
      case FrameReader::Kind::kTooLarge:
        return abort(message_too_large(frame.length, connection_->receive_message_bytes_max()));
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
  started_ = false;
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
