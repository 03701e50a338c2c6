#include "libraft/net/sender.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <iterator>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/net/codec.h"

namespace raft {
namespace {

/// Write buffers up to this size are kept for the next frame. A larger one was only needed for a single large
/// message.
constexpr std::size_t kFrameBytesKept = 4U << 20U;

/// After this number of frames, the rest waits until the I/O thread has served its other connections.
constexpr int kFramesBeforeYield = 8;

}  // namespace

/// A message above the limit is accepted if the queue is empty. Otherwise, an entry that is larger than the
/// limit would stop replication forever.
bool SendQueue::fits(std::size_t bytes) const {
  if (bytes > kMessageBytesMax) return false;
  return messages_ == 0 || (messages_ < messages_max_ && bytes <= bytes_max_ - std::min(bytes_, bytes_max_));
}

SendQueue::PushResult SendQueue::push(std::vector<Message>&& messages) {
  std::lock_guard lock(mutex_);
  if (!open_) return {.dropped = messages.size()};
  std::size_t kept = 0;
  for (const Message& message : messages) {
    const std::size_t bytes = encoded_size(message);
    if (!fits(bytes)) break;
    bytes_ += bytes;
    ++messages_;
    ++kept;
  }
  const std::size_t dropped = messages.size() - kept;
  if (kept == 0) return {.dropped = dropped};
  messages.resize(kept);
  if (items_.empty()) {
    items_.swap(messages);
  } else {
    items_.insert(items_.end(), std::make_move_iterator(messages.begin()),
                  std::make_move_iterator(messages.end()));
  }
  return {.dropped = dropped, .must_wake = !std::exchange(reader_active_, true)};
}

void SendQueue::take(std::vector<Message>& batch) {
  RAFT_CHECK(batch.empty());
  std::lock_guard lock(mutex_);
  batch.swap(items_);
  if (batch.empty()) reader_active_ = false;
}

void SendQueue::mark_written(std::size_t bytes, std::size_t messages) {
  std::lock_guard lock(mutex_);
  RAFT_CHECK(bytes <= bytes_);
  RAFT_CHECK(messages <= messages_);
  bytes_ -= bytes;
  messages_ -= messages;
}

void SendQueue::open() {
  std::lock_guard lock(mutex_);
  RAFT_CHECK(open_ || items_.empty());
  open_ = true;
}

std::size_t SendQueue::close() {
  std::vector<Message> dropped;  // destroyed after the mutex is unlocked
  std::lock_guard lock(mutex_);
  open_ = reader_active_ = false;
  bytes_ = messages_ = 0;
  dropped.swap(items_);
  return dropped.size();
}

Sender::Sender(boost::asio::io_context& io, NetContext& context, std::shared_ptr<PeerCounters> stats)
    : io_(io),
      context_(context),
      stats_(std::move(stats)),
      queue_(context.limits.queue_bytes_max, context.limits.queue_messages_max) {}

void Sender::send(std::vector<Message>&& messages) {
  const SendQueue::PushResult pushed = queue_.push(std::move(messages));
  if (pushed.dropped > 0) stats_->messages_dropped += pushed.dropped;
  if (!pushed.must_wake) return;
  const std::unique_lock lock(context_.sending, std::try_to_lock);
  lock ? flush() : flush_later();
}

void Sender::flush_later() {
  boost::asio::post(io_, [self = shared_from_this()] {
    const std::lock_guard lock(self->context_.sending);
    self->flush();
  });
}

void Sender::connect(OutgoingConnection::Target target, std::function<void()> established,
                     std::function<void(const std::string& reason)> lost) {
  OutgoingConnection::Events events{.lost = std::move(lost)};
  events.established = [this, report = std::move(established)] {
    report();
    flush();
  };
  events.written = [this] {
    frame_written();
    flush();
  };
  const std::lock_guard lock(context_.sending);
  connection_ = std::make_shared<OutgoingConnection>(io_, context_, std::move(target), std::move(events));
  connection_->start();
}

void Sender::close() {
  const std::lock_guard lock(context_.sending);
  if (connection_) connection_->close();
  connection_.reset();
  // Messages that were taken from the queue but not written are lost as well. A frame that was being written
  // may or may not arrive.
  stats_->messages_dropped += queue_.close() + (batch_.size() - batch_next_);
  batch_.clear();
  batch_next_ = frame_messages_ = frame_bytes_ = 0;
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
    if (!connection_->write(frame_)) return;
    frame_written();
  }
  flush_later();
}

void Sender::fill_frame() {
  if (frame_.capacity() > kFrameBytesKept) std::string().swap(frame_);
  frame_.clear();
  begin_frame(frame_);
  const std::size_t first = batch_next_;
  frame_bytes_ = 0;  // as the queue has counted them
  while (batch_next_ < batch_.size() && frame_.size() < kFrameHeaderBytes + kFrameTargetBytes) {
    const Message& next = batch_[batch_next_++];
    frame_bytes_ += encoded_size(next);
    encode(next, frame_, connection_->version());
  }
  frame_messages_ = batch_next_ - first;
  finish_frame(frame_, FrameType::kMessages);
  if (batch_next_ == batch_.size()) {
    batch_.clear();
    batch_next_ = 0;
  }
}

}  // namespace raft
