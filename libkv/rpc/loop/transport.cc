#include "libkv/rpc/loop/transport.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <boost/asio/post.hpp>
#include <utility>

#include "libraft/socket/stream.h"

namespace kv::rpc {

SocketTransport::SocketTransport(Loop& loop, std::unique_ptr<raft::Stream> stream)
    : loop_(loop), stream_(std::move(stream)) {}

SocketTransport::~SocketTransport() = default;

void SocketTransport::start(TransportEvents& events) {
  events_ = &events;
  // The caller does not expect events yet.
  boost::asio::post(stream_->socket().get_executor(), [self = shared_from_this()] {
    self->stream_->async_handshake([self](const error_code& error) { self->on_handshake(error); });
  });
}

void SocketTransport::on_handshake(const error_code& error) {
  if (events_ == nullptr) return;
  Loop::Turn turn(loop_);
  if (stream_->is_tls_error(error)) {
    const std::string reason = stream_->describe_handshake_error(error);
    has_tls_mismatch_ = stream_->is_tls_mismatch(error);
    events_->on_refused(reason);
    return fail(reason);
  }
  if (error) return fail(error);
  ready_ = true;
  events_->on_ready();
  if (!waiting_) wait_readable();
}

void SocketTransport::resume() {
  paused_ = false;
  if (ready_ && !waiting_) wait_readable();
}

void SocketTransport::wait_readable() {
  if (events_ == nullptr || paused_) return;
  waiting_ = true;
  stream_->async_wait_readable(
      [self = shared_from_this()](const error_code& error) { self->on_readable(error); });
}

void SocketTransport::on_readable(const error_code& error) {
  waiting_ = false;
  if (events_ == nullptr) return;
  Loop::Turn turn(loop_);
  if (error) return fail(error);
  if (paused_) return;
  error_code read_error;
  const auto input = loop_.input();
  const std::size_t count = stream_->read_some(input, read_error);
  if (read_error) return fail(read_error);
  if (count > 0) events_->on_bytes({input.data(), count});
  if (!waiting_) wait_readable();
}

void SocketTransport::write(std::string_view bytes) {
  error_code error;
  const std::size_t count = stream_->write_some(bytes, error);
  if (error) {
    // Report the error later: the caller does not expect events while it writes.
    boost::asio::post(stream_->socket().get_executor(), [self = shared_from_this(), error] {
      Loop::Turn turn(self->loop_);
      self->fail(error);
    });
    return;
  }
  if (count == bytes.size()) return;
  rest_.assign(bytes.substr(count));
  wait_writable();
}

void SocketTransport::wait_writable() {
  stream_->async_wait_writable(
      [self = shared_from_this()](const error_code& error) { self->on_writable(error); });
}

void SocketTransport::on_writable(const error_code& error) {
  if (events_ == nullptr) return;
  Loop::Turn turn(loop_);
  if (error) return fail(error);
  const std::string rest = std::exchange(rest_, {});
  write(rest);
  if (rest_.empty() && events_ != nullptr) events_->on_writable();
}

void SocketTransport::limit_unsent_bytes(int bytes) {
  // This fails for Unix domain sockets, which hold little anyway.
  static_cast<void>(
      setsockopt(stream_->socket().native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof(bytes)));
}

void SocketTransport::end_output() {
  stream_->end_output();
}

void SocketTransport::close() {
  events_ = nullptr;
  stream_->close();
}

void SocketTransport::fail(const error_code& error) {
  has_tls_mismatch_ = stream_->is_tls_mismatch(error);
  fail(raft::closed_by_peer(error) ? "closed by the peer" : error.message());
}

void SocketTransport::fail(std::string_view reason) {
  if (events_ == nullptr) return;
  std::exchange(events_, nullptr)->on_closed(reason);
}

}  // namespace kv::rpc
