#include "libkv/rpc/server/server_connection.h"

#include <utility>

#include "libkv/rpc/http2/h2_server.h"
#include "libkv/rpc/limits.h"
#include "libkv/rpc/server/server_worker.h"
#include "libraft/socket/stream.h"

namespace kv::rpc {
namespace {

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

}  // namespace

ServerConnection::ServerConnection(ServerWorker& worker, std::shared_ptr<SocketTransport> transport,
                                   std::string peer, std::shared_ptr<const void> counted)
    : worker_(worker),
      transport_(std::move(transport)),
      peer_(std::move(peer)),
      counted_(std::move(counted)),
      timer_([this] { lingering_ ? close("closed by the server") : close_at_limit("handshake_time"); }) {}

void ServerConnection::start() {
  progress_.restart(worker_.loop().now());
  if (const auto limit = worker_.options().handshake_timeout; limit.count() > 0)
    worker_.loop().arm_after(timer_, limit);
  transport_->start(*this);
}

void ServerConnection::on_ready() {
  const std::string_view chosen = transport_->stream().protocol();
  if (chosen == "h2" || chosen == "http/1.1") start_protocol(chosen == "h2");
}

Remote ServerConnection::remote() const {
  return {.address = peer_,
          .certificate_name = transport_->stream().certificate_name(),
          .has_tls = transport_->stream().has_tls()};
}

void ServerConnection::start_protocol(bool is_http2) {
  protocol_ = is_http2 ? std::make_unique<H2Server>(worker_, *this) : make_http1_server(worker_, *this);
  worker_.loop().flush_soon(*this);
}

void ServerConnection::on_bytes(std::string_view bytes) {
  if (awaits_close_) {
    ignored_bytes_ += bytes.size();
    if (ignored_bytes_ > kAllowanceBytes) limit_lingering();
  }
  if (lingering_ || closed_) return;
  progress_.add(bytes.size(), worker_.loop().now());
  if (protocol_) return receive(bytes);
  input_.append(bytes);
  if (input_.size() < kPreface.size() && kPreface.starts_with(input_)) return;  // it may be either protocol
  start_protocol(input_.starts_with(kPreface));
  receive(std::exchange(input_, {}));
}

/// Processes as much as possible in the time of one turn. flush() continues with the rest in the next one.
void ServerConnection::receive(std::string_view bytes) {
  worker_.loop().flush_soon(*this);
  if (!input_.empty()) {
    input_.append(bytes);
    return;
  }
  do {
    protocol_->receive(bytes.substr(0, kInputPieceBytes));
    bytes.remove_prefix(std::min(bytes.size(), kInputPieceBytes));
  } while (!bytes.empty() && !closed_ && protocol_->wants_input() && has_time());
  input_ = bytes;
}

bool ServerConnection::has_time() const {
  return Loop::Clock::now() - worker_.loop().now() < kInputTimeSlice;
}

/// Writes the next part of the output. The protocol then works on, and may have more even if this part was
/// empty.
void ServerConnection::write_output() {
  std::string& out = worker_.loop().output();
  out.clear();
  const std::size_t size = write_size_.at(worker_.loop().now());
  protocol_->produce(out, size);
  if (out.empty()) return;
  write_size_.add(out.size());
  if (std::exchange(unsent_bytes_max_, size) != size) transport_->limit_unsent_bytes(static_cast<int>(size));
  progress_.add(out.size(), worker_.loop().now());
  transport_->write(out);
}

bool ServerConnection::wants_input() const {
  return protocol_->wants_input() && (transport_->writable() || protocol_->reads_while_blocked());
}

void ServerConnection::flush() {
  if (closed_ || lingering_ || !protocol_) return;
  if (!input_.empty() && wants_input() && has_time()) receive(std::exchange(input_, {}));
  if (closed_) return;
  transport_->writable() ? write_output() : protocol_->work();
  if (transport_->writable() && protocol_->finished()) return linger();
  const bool reads = wants_input();
  if (reads && input_.empty()) {
    transport_->resume();
  } else {
    transport_->pause();
  }
  if ((transport_->writable() && protocol_->wants_write()) || (reads && !input_.empty()))
    worker_.loop().flush_next_turn(*this);
}

void ServerConnection::on_writable() {
  protocol_->on_client_read();
  transport_->resume();
  worker_.loop().flush_soon(*this);
}

/// Ends the output and continues to read until the peer closes the connection. Closing it with unread input
/// would reset the connection, and the peer might lose the last response.
void ServerConnection::linger() {
  lingering_ = true;
  awaits_close_ = protocol_->client_closes() && !is_stopping_;
  if (!awaits_close_) limit_lingering();
  protocol_->on_connection_lost();
  transport_->end_output();
  transport_->resume();
}

void ServerConnection::limit_lingering() {
  awaits_close_ = false;
  worker_.on_connection_ended();
  worker_.loop().arm_after(timer_, kLingerTime);
}

void ServerConnection::on_call() {
  had_call_ = true;
  progress_.restart(worker_.loop().now());
}

Loss ServerConnection::loss() const {
  if (awaits_close_) return {.kind = Loss::Kind::kIdle, .stalled = progress_.stalled(worker_.loop().now())};
  if (closed_ || lingering_) return {};
  Loss::Kind kind = Loss::Kind::kUnused;
  if (had_call_) kind = transport_->writable() ? protocol_->loss() : Loss::Kind::kStalled;
  return {.kind = kind, .stalled = progress_.stalled(worker_.loop().now())};
}

int ServerConnection::descriptor() const {
  return transport_->stream().socket().native_handle();
}

void ServerConnection::shut_down(void (Protocol::*step)()) {
  is_stopping_ = true;
  if (awaits_close_) limit_lingering();
  if (closed_ || lingering_) return;
  if (!protocol_) return close("draining");
  (*protocol_.*step)();
  worker_.loop().flush_soon(*this);
}

void ServerConnection::on_refused(std::string_view reason) {
  worker_.shared().refusals->report(peer_, std::string(reason));
}

void ServerConnection::close_at_limit(std::string_view limit) {
  if (!closed_) worker_.shared().report_limit(peer_, limit);
  close(limit);
}

/// GOAWAY tells the client that a call which it is sending just now was not served, so it repeats that call.
void ServerConnection::give_way() {
  if (loss().kind == Loss::Kind::kChannel) {
    protocol_->end();
    write_output();
  }
  close_at_limit("idle_connection");
}

void ServerConnection::close(std::string_view reason) {
  if (closed_) return;
  closed_ = true;
  if (!lingering_ || std::exchange(awaits_close_, false)) worker_.on_connection_ended();
  timer_.disarm();
  worker_.shared().debug("client-connection-closed", {{"client", peer_}, {"reason", std::string(reason)}});
  if (protocol_) protocol_->on_connection_lost();
  transport_->close();
  counted_.reset();
  worker_.remove(*this);
}

}  // namespace kv::rpc
