// Decides which work of an HTTP/2 connection waits while its client has not read the earlier responses.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "libkv/rpc/limits.h"

namespace kv::rpc {

/// The share of one stream in an OutputBudget.
struct OutputShare {
  enum class Kind : std::uint8_t {
    kReply,   ///< one response, which was made without waiting
    kStream,  ///< any number of responses; whoever sends them watches the size of the queue
    kPaced,   ///< made by tasks that wait while the connection is congested
  };

  Kind kind = Kind::kReply;
  std::size_t queued = 0;
  std::size_t reserved = 0;  ///< memory for a response that is made while it is sent
};

/// Large responses wait for each other, but small ones have room of their own, and streams that the client
/// does not read delay nothing else. `is_short` means that the thread has more than kThreadQueueBytesMax.
class OutputBudget {
 public:
  void add(const OutputShare& share) {
    total_ += share.queued + share.reserved;
    reserved_ += share.reserved;
    (share.kind == OutputShare::Kind::kPaced ? paced_ : direct_) += limiting_bytes(share);
  }
  void remove(const OutputShare& share) {
    total_ -= share.queued + share.reserved;
    reserved_ -= share.reserved;
    (share.kind == OutputShare::Kind::kPaced ? paced_ : direct_) -= limiting_bytes(share);
  }

  [[nodiscard]] std::size_t total() const { return total_; }
  /// The part of total() that the client could read now.
  [[nodiscard]] std::size_t queued() const { return total_ - reserved_; }
  /// Tasks that make large responses wait.
  [[nodiscard]] bool is_congested(bool is_short) const { return paced_ + direct_ > limit(is_short); }
  /// Slow tasks wait. Responses that are sent in pieces take long, so they leave room for others.
  [[nodiscard]] bool delays_slow_tasks(bool is_short) const {
    return is_congested(is_short) || reserved_ >= limit(is_short) / 2;
  }
  /// All requests wait, because the client does not even read small responses.
  [[nodiscard]] bool is_blocked(bool is_short) const {
    return direct_ > limit(is_short) + kSmallReplyBytesMax;
  }
  /// The further requests of a stream wait until the client has read its responses.
  [[nodiscard]] bool pauses_input(const OutputShare& share, bool is_short) const {
    return is_blocked(is_short) ||
           share.queued > (total_ > limit(is_short) ? kStreamQueueBytesMin : kStreamQueueBytesMax);
  }

 private:
  static std::size_t limit(bool is_short) {
    return is_short ? kConnectionQueueBytesMin : kConnectionQueueBytesMax;
  }
  /// A stream counts a little, which limits the number of unread ones.
  static std::size_t limiting_bytes(const OutputShare& share) {
    constexpr std::size_t kStreamBytes = 4096;
    return share.kind == OutputShare::Kind::kStream ? std::min(share.queued, kStreamBytes) : share.queued;
  }

  std::size_t total_ = 0;
  std::size_t reserved_ = 0;
  std::size_t paced_ = 0;
  std::size_t direct_ = 0;
};

}  // namespace kv::rpc
