#include "libkv/rpc/client/client_connection.h"

#include <utility>

#include "libkv/rpc/limits.h"
#include "libraft/socket/endpoint.h"
#include "libraft/socket/stream.h"

namespace kv::rpc {
namespace {

constexpr std::string_view kUserAgent = "kvd-client/0.1";

}  // namespace

std::string host_of(const ChannelOptions& options) {
  return options.unix_path.empty() ? options.host : "localhost";
}

std::string name_of(const ChannelOptions& options) {
  if (!options.unix_path.empty()) return "unix://" + options.unix_path;
  return raft::describe({options.host, options.port});
}

ClientConnection::ClientConnection(ClientLoopImpl& client_loop, ChannelOptions options,
                                   std::shared_ptr<Transport> transport, std::function<void(bool)> ready)
    : client_loop_(client_loop),
      loop_(client_loop.loop()),
      inbox_(loop_.inbox()),
      options_(std::move(options)),
      name_(name_of(options_)),
      authority_(options_.unix_path.empty() ? name_ : host_of(options_)),
      transport_(std::move(transport)),
      ready_(std::move(ready)),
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
    if (std::exchange(ping_overdue_, true)) {
      return disconnect({Code::kUnavailable, name_ + ": no response to a keepalive ping"});
    }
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
  if (lost_ || !connected() || !session_.request(*call, headers)) return false;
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

Status ClientConnection::lost_status() const {
  if (!lost_)
    return {Code::kUnavailable, name_ + ": the server no longer accepts requests on this connection"};
  return lost_status_;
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
    disconnect(
        {Code::kUnavailable, name_ + ": connection closed" + (violation_.empty() ? "" : ": " + violation_)});
  } else if (!out.empty() && session_.wants_write()) {
    loop_.flush_next_turn(*this);
  }
}

void ClientConnection::on_ready() {
  if (options_.tls && transport_->stream().protocol() != "h2") {
    return disconnect({Code::kUnavailable, name_ + ": the server does not speak HTTP/2 (ALPN)"});
  }
  loop_.flush_soon(*this);
}

void ClientConnection::on_bytes(std::string_view bytes) {
  if (lost_) return;
  keepalive_.on_data_received(loop_.now());
  ping_overdue_ = false;
  if (const auto reason = ready_ ? parse_h2_refusal(bytes) : std::nullopt)
    return disconnect({Code::kUnavailable, name_ + ": refused by the server: " + std::string(*reason)});
  if (!session_.receive(bytes)) {
    return disconnect(
        {Code::kUnavailable, name_ + ": not an HTTP/2 server, or a protocol error: " + violation_});
  }
  loop_.flush_soon(*this);
}

void ClientConnection::on_closed(std::string_view reason) {
  disconnect({Code::kUnavailable, name_ + ": connection lost: " + std::string(reason)});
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
  notify_ready(false);
  client_loop_.remove(*this);
}

void ClientConnection::notify_ready(bool is_ready) {
  if (ready_) std::exchange(ready_, nullptr)(is_ready);
}

void ClientConnection::on_header(std::string_view name, std::string_view value) {
  if (headers_call_ != nullptr) headers_call_->on_header(name, value);
}

void ClientConnection::on_headers_end(std::int32_t, H2Stream* stream, bool trailers) {
  headers_call_ = nullptr;
  if (stream != nullptr && !trailers) static_cast<ClientCall*>(stream)->on_headers_end();
}

void ClientConnection::on_stream_closed(H2Stream& stream, std::uint32_t error) {
  auto& call = static_cast<ClientCall&>(stream);
  if (headers_call_ == &call) headers_call_ = nullptr;
  call.on_stream_closed(error);
  if (call.index != H2Stream::kNoIndex) loop_.retire(calls_.remove(call));
  if (released_ && calls_.size() == 0) loop_.flush_soon(*this);
}

void ClientConnection::on_goaway(std::uint32_t error, std::string_view text) {
  connected_.store(false, std::memory_order_release);
  if (error == 0) return;
  violation_ = "GOAWAY " + h2_error_name(error) + " \"" + std::string(text) + "\"";
}

}  // namespace kv::rpc
