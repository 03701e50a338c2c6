// Compares the state machines of all members with each other and with the model: they must apply the same
// entries in the same order, with the same results, and reach the same state.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "libkv/machine/command_version.h"
#include "libkv/machine/state_machine.h"
#include "tests/sim/check/auth_model.h"
#include "tests/sim/check/kv_model.h"
#include "tests/sim/check/lease_checks.h"
#include "tests/sim/check/log_tree.h"
#include "tests/sim/check/session_model.h"
#include "tests/sim/check/verdict.h"
#include "tests/sim/cluster/event_queue.h"

namespace sim {

/// A client operation that was found in the log and applied.
struct AppliedCommand {
  raft::Index index;
  Micros first_applied = 0;
  kv::Outcome outcome;
};

/// Not thread-safe.
class KvChecks {
 public:
  KvChecks(Verdict& verdict, const EventQueue& queue, const kv::SessionLimits& sessions);

  /// Checks entries that `node` has applied. `outcomes` has one element for each command among them.
  void check_applied(raft::NodeId node, std::span<const raft::Entry> entries,
                     std::span<const kv::AppliedCommand> outcomes);
  /// Checks that the entries follow one of the term `previous` wherever they are applied, so that no member
  /// continues one history with another. This holds after a fork too, which suspends the other checks.
  void check_continuation(raft::NodeId node, raft::Term previous, std::span<const raft::Entry> entries);
  /// Checks the whole state of `node`, whose last applied entry is `applied`. Called after a start, after the
  /// installation of a snapshot, and at the end.
  void check_state(raft::NodeId node, raft::EntryId applied, const kv::ReadView& view);
  /// Checks the state hashes that `node` would send to the other members.
  void check_state_hashes(raft::NodeId node, std::span<const kv::StateHash> points);
  /// Checks the result of a read at `revision`, which may be older than the newest revision.
  void check_read(raft::NodeId node, const std::string& key, const std::string& range_end,
                  std::int64_t revision, const kv::RangeResult& result);

  /// The last entry up to which `branch` is the history that was checked so far.
  [[nodiscard]] raft::Index last_shared_with(const Branch& branch) const;
  [[nodiscard]] std::int64_t revision_at(raft::Index index) const { return entries_[index.value()].revision; }
  /// Builds the models anew from `branch`, and checks all results in it. After a fork, it may have a command
  /// twice: a member proposes one again if its own history lacks it, and the two leaders of one term can both
  /// have contributed to `branch`.
  void continue_from(const Branch& branch, bool was_forked);
  /// A recovery has made a new cluster of the state, without its sessions. This takes one entry.
  void record_recovery(std::int64_t revision);

  /// A member has proposed a client operation as the command with this sequence number.
  void record_proposal(std::uint64_t operation, std::uint64_t sequence) { sequences_[operation] = sequence; }
  /// The client of an operation has gone while its member was in `term`. It must not be proposed for a later
  /// one.
  void record_abandonment(std::uint64_t operation, raft::Term term);
  /// The command of a client operation, or null if no member has applied it yet.
  [[nodiscard]] const AppliedCommand* find_command(std::uint64_t operation) const;
  [[nodiscard]] LeaseChecks& leases() { return leases_; }
  [[nodiscard]] const KvModel& model() const { return model_; }
  [[nodiscard]] raft::Index highest_applied() const { return raft::Index(entries_.size() - 1); }

  /// The states do not keep the addresses of these members (kv::kRemovedUrlsVersion).
  void record_removals_by_old_commands(const std::vector<raft::NodeId>& ids) {
    old_removals_.insert(ids.begin(), ids.end());
  }
  [[nodiscard]] bool was_removed_by_old_command(raft::NodeId id) const { return old_removals_.contains(id); }

 private:
  struct AppliedEntry {
    std::uint64_t fingerprint = 0;  // hash of the entry and its result
    std::uint64_t entry = 0;        // hash of the entry
    std::int64_t revision = 1;      // revision of the store after the entry
  };

  /// The error that a retry of `command` gets instead of the stored outcome.
  [[nodiscard]] std::optional<kv::KvError> refusal_of_retry(const kv::Command& command) const;
  /// The expected result of an entry, or nothing if the models do not cover it.
  std::optional<kv::Outcome> expected_outcome(const raft::Entry& entry);
  /// `outcome` is null if the entry is no command, or if only a recovery has applied it.
  void apply_to_models(raft::NodeId node, const raft::Entry& entry, const kv::Outcome* outcome, Micros now);
  void record_command(raft::NodeId node, const raft::Entry& entry, const kv::Outcome& outcome, Micros now);
  [[nodiscard]] AuthModel empty_auth() {
    return AuthModel([this](std::int64_t lease) { return model_.keys_of(lease); });
  }
  void fail(raft::NodeId node, const std::string& what);

  Verdict& verdict_;
  std::unordered_map<std::uint64_t, raft::Term> previous_terms_;  // by the fingerprints of entries
  const EventQueue& queue_;
  KvModel model_;
  SessionModel sessions_;
  AuthModel auth_ = empty_auth();
  LeaseChecks leases_;
  std::uint32_t command_version_ = kv::kBaseVersion;
  raft::Index forked_until_;           // the last entry of the history that was kept after a fork
  std::vector<AppliedEntry> entries_;  // by log index
  std::map<std::uint64_t, AppliedCommand> commands_;  // by sequence number
  std::map<std::uint64_t, std::uint64_t> sequences_;  // by client operation
  std::map<std::uint64_t, raft::Term> abandoned_;     // by sequence number
  std::map<raft::Index, std::uint64_t> hashes_;       // state hashes of the members, by log index
  std::set<raft::NodeId> old_removals_;
};

}  // namespace sim
