// Compares the states of the members, by the hashes that they had after the same log entry.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "libkv/server/divergence/state_hash_history.h"
#include "libraft/core/membership.h"

namespace kv {

/// The result for the newest log entry for which enough hashes are known.
struct Comparison {
  enum class Result : std::uint8_t {
    kUnknown,     ///< too few members have reported a hash
    kAgrees,      ///< a majority of the voters has the same state as this member
    kDiverged,    ///< a majority of the voters has the same state, but this member has a different one
    kNoMajority,  ///< the states differ, and no majority of the voters agrees
  };
  Result result = Result::kUnknown;
  raft::Index index;
  std::uint64_t own_hash = 0;
  std::uint64_t other_hash =
      0;  ///< kDiverged: the hash of the majority; kNoMajority: that of the first member in `others`
  std::vector<raft::NodeId> others;  ///< kDiverged: the majority; kNoMajority: the members whose state
                                     ///< differs from that of this one
};

/// Not thread-safe.
class KV_EXPORT StateComparison {
 public:
  explicit StateComparison(raft::NodeId self) : self_(self) {}

  void add_own(const StateHash& state_hash) { own_.add(state_hash); }
  /// Adds the hashes that another member has reported. Returns true if they are the first for its current
  /// state. That member then has no hashes of this one yet.
  bool add_received(raft::NodeId from, std::uint64_t incarnation, std::span<const StateHash> state_hashes);
  /// The state of this member was replaced, so its hashes are no longer valid.
  void clear_own() { own_ = {}; }
  /// Removes the hashes of nodes that are no longer members.
  void keep_only(const std::vector<MemberInfo>& members);

  [[nodiscard]] Comparison compare(const std::vector<MemberInfo>& members) const;
  /// The hashes to send to the other members.
  [[nodiscard]] std::vector<StateHash> hashes_to_send() const { return own_.newest(StateHashHistory::kSent); }

 private:
  struct Other {
    std::uint64_t incarnation = 0;
    StateHashHistory state_hashes;
  };

  [[nodiscard]] Comparison compare_at(const StateHash& state_hash,
                                      const std::vector<MemberInfo>& members) const;

  const raft::NodeId self_;
  StateHashHistory own_;
  std::map<raft::NodeId, Other> others_;
};

}  // namespace kv
