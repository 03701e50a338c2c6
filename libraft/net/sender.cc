#include "libraft/net/sender.h"

#include <boost/asio/post.hpp>
#include <utility>

#include "libraft/net/codec.h"

namespace raft {
namespace {

/// Write buffers up to this size are kept for the next frame. A larger one was only needed for a single large
/// message.
constexpr std::size_t kFrameBytesKept = 4U << 20U;

/// After this number of frames, the I/O thread serves its other connections first.
constexpr int kFramesBeforeYield = 8;

}  // namespace

Sender::Sender(boost::asio::io_context& io, NetContext& context, std::shared_ptr<PeerCounters> stats,
               Events events)
    : io_(io),
      context_(context),
      stats_(std::move(stats)),
      events_(std::move(events)),
      queue_(context.limits.queue_bytes_max, context.limits.queue_messages_max) {}

void Sender::send(std::vector<Message>&& messages) {
  const SendQueue::PushResult pushed = queue_.push(std::move(messages));
  if (pushed.dropped > 0) stats_->messages_dropped += pushed.dropped;
  if (!pushed.must_wake) return;
  if (context_.is_io_thread()) return flush();
  boost::asio::post(io_, [self = shared_from_this()] { self->flush(); });
}

void Sender::connect(OutgoingConnection::Target target) {
  connection_ = std::make_shared<OutgoingConnection>(io_, context_, std::move(target),
                                                     static_cast<OutgoingConnectionEvents&>(*this));
  connection_->start();
}

void Sender::close() {
  if (connection_) connection_->close();
  connection_.reset();
  // Messages that were taken from the queue but not written are lost as well. A frame that was being written
  // may or may not arrive.
  stats_->messages_dropped += queue_.close() + (batch_.size() - batch_next_);
  batch_.clear();
  batch_next_ = frame_messages_ = frame_bytes_ = 0;
}

void Sender::on_established() {
  events_.established();
  flush();
}

void Sender::on_written() {
  frame_written();
  flush();
}

void Sender::frame_written() {
  queue_.mark_written(std::exchange(frame_bytes_, 0), frame_messages_);
  stats_->messages_sent += std::exchange(frame_messages_, 0);
}

/// Sends the queued messages. All messages that were queued while the last frame was being sent go into the
/// next frame.
void Sender::flush() {
  if (!connection_ || !connection_->may_write()) return;
  for (int frames = 0; frames < kFramesBeforeYield; ++frames) {
    if (batch_.empty()) queue_.take(batch_);
    if (batch_.empty()) return;
    fill_frame();
    const bool nothing = frame_.size() == kFrameHeaderBytes;  // the peer's version knows none of the messages
    if (!nothing && !connection_->write(frame_)) return;
    frame_written();
  }
  boost::asio::post(io_, [self = shared_from_this()] { self->flush(); });
}

void Sender::fill_frame() {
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
