#include "libraft/net/peer.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

#include "libraft/core/describe.h"
#include "libraft/net/codec.h"
#include "libraft/net/message_kind.h"

namespace raft {
namespace {

/// Write buffers up to this size are kept for the next frame. A larger one was only needed for a single large
/// message.
constexpr std::size_t kFrameBytesKept = 4U << 20U;

/// After this number of frames, the I/O thread serves its other connections first.
constexpr int kFramesBeforeYield = 8;

}  // namespace

Peer::Peer(boost::asio::io_context& io, NetContext& context, PeerAddress address, ConnectionKind kind,
           Random random)
    : io_(io),
      context_(context),
      id_(address.id),
      kind_(kind),
      stats_(kind == ConnectionKind::kMessages ? context.stats.for_peer(address.id)
                                               : std::make_shared<PeerCounters>()),
      queue_(context.limits.queue_bytes_max, context.limits.queue_messages_max),
      address_(std::move(address)),
      backoff_(context.limits.reconnect_delay_min, context.limits.reconnect_delay_max, random),
      reconnect_timer_(io) {}

void Peer::send(std::vector<Message>&& messages) {
  const SendQueue::PushResult pushed = queue_.push(std::move(messages));
  if (pushed.dropped > 0) stats_->messages_dropped += pushed.dropped;
  if (!pushed.must_wake) return;
  if (context_.is_io_thread()) return flush();
  boost::asio::post(io_, [self = shared_from_this()] { self->flush(); });
}

void Peer::start() {
  if (!stopped_ && !connection_) connect();
}

void Peer::set_address(PeerAddress address) {
  if (stopped_ || address == address_) return;
  const Endpoint current = endpoint();
  address_ = std::move(address);
  const auto kept = std::ranges::find(address_.endpoints, current);
  if (established_ && kept != address_.endpoints.end()) {
    attempts_ = static_cast<std::size_t>(kept - address_.endpoints.begin());
    return;
  }
  attempts_ = 0;
  backoff_.reset();
  disconnect();
  connect();
}

void Peer::reconnect_now() {
  if (stopped_ || connection_) return;
  connect();
}

void Peer::stop() {
  stopped_ = true;
  disconnect();
}

const Endpoint& Peer::endpoint() const {
  return address_.endpoints[attempts_ % address_.endpoints.size()];
}

void Peer::connect() {
  reconnect_timer_.cancel();
  connection_ = std::make_shared<OutgoingConnection>(
      io_, context_,
      OutgoingConnection::Target{id_, endpoint(), attempts_ / address_.endpoints.size(), kind_},
      static_cast<OutgoingConnectionEvents&>(*this));
  connection_->start();
}

void Peer::disconnect() {
  reconnect_timer_.cancel();
  if (connection_) connection_->close();
  connection_.reset();
  stats_->connected = false;
  stats_->round_trip_us = 0;
  // Messages that were taken from the queue but not written are lost as well. A frame that was being written
  // may or may not arrive.
  const std::size_t dropped = queue_.close() + (batch_.size() - batch_next_);
  stats_->messages_dropped += dropped;
  batch_.clear();
  batch_next_ = 0;
  established_ = writing_ = false;
}

void Peer::schedule_reconnect() {
  ++attempts_;
  reconnect_timer_.expires_after(backoff_.next());
  reconnect_timer_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
    if (!error) self->start();
  });
}

void Peer::on_established() {
  established_ = true;
  established_at_ = std::chrono::steady_clock::now();
  stats_->connects += 1;
  queue_.open();
  stats_->connected = true;
  report(LogLevel::kInfo, "peer-connected", "");
}

void Peer::on_lost(const std::string& reason) {
  const bool was_established = established_;
  // A connection that is lost soon after it was established counts as a failed attempt. Otherwise it would be
  // retried without delay.
  if (was_established &&
      std::chrono::steady_clock::now() - established_at_ >= context_.limits.reconnect_delay_max) {
    backoff_.reset();
  }
  if (!was_established) stats_->connect_failures += 1;
  disconnect();
  report(LogLevel::kWarning, was_established ? "peer-disconnected" : "peer-unreachable", reason);
  schedule_reconnect();
}

/// Each endpoint is a separate subject of the log. Attempts alternate between endpoints, so with a common
/// subject every attempt would be logged.
void Peer::report(LogLevel level, std::string_view event, const std::string& reason) {
  LogFields fields{{"peer", describe(id_)}, {"address", describe(endpoint())}};
  const std::string subject = log_line("", fields);
  if (!reason.empty()) fields.push_back({"reason", reason});
  context_.log.report(level, subject, std::string(event) + reason, event, fields);
}

void Peer::on_written() {
  writing_ = false;
  frame_written();
  flush();
}

void Peer::frame_written() {
  queue_.mark_written(frame_bytes_, frame_messages_);
  stats_->messages_sent += frame_messages_;
}

/// Sends the queued messages. All messages that were queued while the last frame was being sent go into the
/// next frame.
void Peer::flush() {
  if (!established_ || writing_) return;
  for (int frames = 0; frames < kFramesBeforeYield; ++frames) {
    if (batch_.empty()) queue_.take(batch_);
    if (batch_.empty()) return;
    fill_frame();
    const bool nothing = frame_.size() == kFrameHeaderBytes;  // the peer's version knows none of the messages
    if (!nothing && !connection_->write(frame_)) {
      writing_ = true;
      return;
    }
    frame_written();
  }
  boost::asio::post(io_, [self = shared_from_this()] { self->flush(); });
}

void Peer::fill_frame() {
  if (frame_.capacity() > kFrameBytesKept) frame_ = {};
  frame_.clear();
  begin_frame(frame_);
  const std::size_t first = batch_next_;
  std::size_t skipped_bytes = 0;
  while (batch_next_ < batch_.size() && frame_.size() < kFrameHeaderBytes + kFrameTargetBytes) {
    const Message& next = batch_[batch_next_++];
    if (protocol_version_of(next) <= connection_->version()) {
      encode(next, frame_);
    } else {
      skipped_bytes += encoded_size(next);
      stats_->messages_dropped += 1;
    }
  }
  frame_messages_ = batch_next_ - first;
  frame_bytes_ = frame_.size() - kFrameHeaderBytes + skipped_bytes;
  finish_frame(frame_, FrameType::kMessages);
  if (batch_next_ == batch_.size()) {
    batch_.clear();
    batch_next_ = 0;
  }
}

}  // namespace raft
