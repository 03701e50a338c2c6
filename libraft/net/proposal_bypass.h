// Lets small proposals pass a large one on their way to the leader.
#pragma once

#include <atomic>
#include <cstddef>
#include <variant>
#include <vector>

#include "libraft/core/message.h"

namespace raft {

/// On a slow link, a large proposal occupies the connection for entries for seconds, and the writes of all
/// other clients of this member would wait behind it. They may use the connection for heartbeats instead, but
/// only with a small fraction of its bytes, so that they do not delay those. Thread-safe.
class ProposalBypass {
 public:
  static constexpr std::size_t kLargeBytes = 64U << 10U;
  static constexpr std::size_t kFraction = 32;

  /// Must be called for all messages for ConnectionKind::kEntries. Returns whether these take the other way.
  bool admits(const std::vector<Message>& messages) {
    std::size_t bytes = 0;
    for (const Message& message : messages) {
      const auto* const forward = std::get_if<ForwardProposals>(&message);
      if (forward == nullptr) return false;
      for (const SharedBytes& payload : forward->payloads) bytes += payload ? payload->size() : 0;
    }
    if (bytes >= kLargeBytes) {
      bytes_left_ = bytes / kFraction;
      return false;
    }
    std::size_t left = bytes_left_;
    return bytes < left && bytes_left_.compare_exchange_strong(left, left - bytes);
  }

 private:
  std::atomic<std::size_t> bytes_left_ = 0;
};

}  // namespace raft
