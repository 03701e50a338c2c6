// Decides which work of an HTTP/2 connection waits while its client has not read the earlier responses.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "libkv/rpc/limits.h"
#include "libkv/rpc/server/client_memory.h"

namespace kv::rpc {

/// The share of one stream in an OutputBudget.
struct OutputShare {
  enum class Kind : std::uint8_t {
    kReply,   ///< one response, which was made without waiting
    kStream,  ///< the client sets its pace, and whoever adds to it watches the size of the queue
    kPaced,   ///< made by tasks that wait while the connection is congested
  };

  Kind kind = Kind::kReply;
  std::size_t queued = 0;
  std::size_t reserved = 0;  ///< memory for a response that is made while it is sent
};

/// Large responses wait for each other, but small ones have room of their own. Streams that the client does
/// not read delay nothing else until the memory is used up, and then stall_rule.h ends them.
class OutputBudget {
 public:
  /// `memory` must outlive the budget.
  explicit OutputBudget(const ClientMemory& memory) : memory_(memory) {}

  void add(const OutputShare& share) {
    total_ += share.queued + share.reserved;
    sum_of(share.kind) += limiting_bytes(share);
  }
  void remove(const OutputShare& share) {
    total_ -= share.queued + share.reserved;
    sum_of(share.kind) -= limiting_bytes(share);
  }

  [[nodiscard]] std::size_t total() const { return total_; }
  /// The connection has all the memory that it can get.
  [[nodiscard]] bool is_full() const {
    return total_ > kAllowanceBytes &&
           (total_ > connection_share(memory_.bytes_max) || memory_.pressure() == Pressure::kFull);
  }
  /// Tasks that begin large responses wait.
  [[nodiscard]] bool is_congested() const { return paced_ + direct_ > limit() || is_full(); }
  /// All requests wait, because the client does not even read small responses.
  [[nodiscard]] bool is_blocked() const {
    if (is_full()) return direct_ > 2 * kAllowanceBytes || streams_ > kConnectionQueueBytesMax;
    return direct_ > limit() + kSmallReplyBytesMax;
  }
  /// The further requests of a stream wait until the client has read its responses.
  [[nodiscard]] bool pauses_input(const OutputShare& share) const {
    return is_blocked() || share.queued > (total_ > limit() ? kStreamQueueBytesMin : kStreamQueueBytesMax);
  }

 private:
  [[nodiscard]] std::size_t limit() const {
    return memory_.pressure() == Pressure::kNone ? kConnectionQueueBytesMax : kAllowanceBytes;
  }
  /// A stream counts a little, which limits the number of unread ones.
  static std::size_t limiting_bytes(const OutputShare& share) {
    constexpr std::size_t kStreamBytes = 4096;
    return share.kind == OutputShare::Kind::kStream ? std::min(share.queued, kStreamBytes) : share.queued;
  }
  std::size_t& sum_of(OutputShare::Kind kind) {
    if (kind == OutputShare::Kind::kStream) return streams_;
    return kind == OutputShare::Kind::kPaced ? paced_ : direct_;
  }

  const ClientMemory& memory_;
  std::size_t total_ = 0;
  std::size_t paced_ = 0;
  std::size_t direct_ = 0;
  std::size_t streams_ = 0;
};

}  // namespace kv::rpc
