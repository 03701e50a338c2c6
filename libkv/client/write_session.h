// The session in which a client makes its writes. In a session, a write can be sent again if its response was
// lost.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "libkv/rpc/metadata.h"

namespace kv::client {

/// Assigns sequence numbers to the writes of a session. Thread-safe.
class WriteSession {
 public:
  /// Starts a session with the ID that a server has returned (kvd.Sessions/Open), or with none if the cluster
  /// does not support sessions. The sequence numbers start at 1 again.
  void open(std::string id) {
    const std::lock_guard lock(mutex_);
    id_ = std::move(id);
    next_ = 1;
    in_flight_.clear();
  }

  /// Identifies one write. All attempts of the write use the same values.
  struct WriteId {
    std::string id;
    std::uint64_t sequence = 0;
    std::uint64_t acknowledged = 0;

    [[nodiscard]] rpc::Metadata metadata() const {
      return {{"kvd-session", id},
              {"kvd-sequence", std::to_string(sequence)},
              {"kvd-acknowledged", std::to_string(acknowledged)}};
    }
  };
  /// Returns the next sequence number, or nothing if there is no session.
  std::optional<WriteId> begin() {
    const std::lock_guard lock(mutex_);
    if (id_.empty()) return std::nullopt;
    const std::uint64_t sequence = next_++;
    in_flight_.insert(sequence);
    return WriteId{.id = id_, .sequence = sequence, .acknowledged = *in_flight_.begin() - 1};
  }

  /// Call this when the write will not be sent again.
  void end(const WriteId& write_id) {
    const std::lock_guard lock(mutex_);
    if (write_id.id == id_) in_flight_.erase(write_id.sequence);
  }

 private:
  std::mutex mutex_;  // guards the members below
  std::string id_;    // empty: none
  std::uint64_t next_ = 1;
  std::set<std::uint64_t> in_flight_;
};

}  // namespace kv::client
