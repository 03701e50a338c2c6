// Messages that must not be sent before a disk write is durable.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "libraft/core/effects.h"

namespace raft {

/// Messages by receiver, in the order in which they are sent.
using OutgoingMessages = std::map<NodeId, std::vector<Message>>;

class Outbox {
 public:
  /// Adds the messages of a step. Those that wait for no write are moved to `outgoing` at once.
  void add(std::vector<Send> sends, OutgoingMessages& outgoing) {
    for (Send& send : sends) {
      if (send.after == 0) {
        outgoing[send.to].push_back(std::move(send.message));
      } else {
        const std::uint64_t after = send.after;
        waiting_.emplace(after, std::move(send));
      }
    }
  }

  /// All writes up to `sequence` are durable: moves the messages that waited for them to `outgoing`.
  void release(std::uint64_t sequence, OutgoingMessages& outgoing) {
    const auto end = waiting_.upper_bound(sequence);
    for (auto it = waiting_.begin(); it != end; ++it)
      outgoing[it->second.to].push_back(std::move(it->second.message));
    waiting_.erase(waiting_.begin(), end);
  }

  [[nodiscard]] std::size_t size() const { return waiting_.size(); }

 private:
  std::multimap<std::uint64_t, Send> waiting_;
};

}  // namespace raft
