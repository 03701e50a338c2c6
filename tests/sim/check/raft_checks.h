// Checks the safety properties of Raft (Figure 3 of the paper) after every event, and that each member keeps
// the promises that it makes in its messages.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libraft/core/core.h"
#include "libraft/log/log_store.h"
#include "tests/sim/check/log_image.h"
#include "tests/sim/check/log_tree.h"
#include "tests/sim/check/verdict.h"
#include "tests/sim/run/coverage.h"

namespace sim {

/// Not thread-safe.
class RaftChecks {
 public:
  /// All members start with entry 1 as committed: it creates the cluster and is in no log.
  RaftChecks(Verdict& verdict, Coverage& coverage);

  /// A member has opened its log. It must contain everything that was written. The write that a crash
  /// interrupted may be missing.
  void check_opened_log(raft::NodeId node, const raft::LogState& found);
  /// The files of the state of `node` have the entries up to `stored`, so its log must have them too.
  void check_stored(raft::NodeId node, raft::Index stored);
  /// A member's log is written: the first two are called before a write, the third after its completion.
  void begin_append(raft::NodeId node, const raft::LogBatch& batch);
  void begin_truncation(raft::NodeId node, raft::EntryId base);
  void complete_write(raft::NodeId node);
  /// The disk of the member was changed while it was down: its next start may find anything.
  void replace_disk(raft::NodeId node);
  /// The same for a disk that has lost promises on which others may rely. If the member breaks one, this is a
  /// fork and no failure.
  void forget_promises(raft::NodeId node);
  /// An old copy or a clone takes part, which was made when the entries up to `committed` were committed.
  void record_copy(raft::Index committed) {
    oldest_copy_ = std::min(oldest_copy_.value_or(committed), committed);
  }
  /// A fork may only cost the entries after this one.
  [[nodiscard]] raft::Index oldest_copy() const { return oldest_copy_.value_or(highest_committed()); }
  /// From now on, the entries of `branch` are the committed ones, and no promise may be broken.
  void continue_from(const Branch& branch);
  /// A recovery has begun a new log for `node`, after one more entry of `term`.
  void record_recovery(raft::NodeId node, raft::Term term);
  [[nodiscard]] bool has_forgotten_promises() const { return !forgotten_terms_.empty(); }
  /// Whether any member has had this one as a voter in its configuration.
  [[nodiscard]] bool was_voter(raft::NodeId node) const { return voters_.contains(node); }
  /// The newest committed configuration.
  [[nodiscard]] raft::Configuration committed_configuration() const;
  /// A leader reports that the disk of the member with this description has lost entries.
  void check_loss(raft::NodeId leader, const std::string& peer);
  /// Whether a majority of the voters other than `node` has everything that is in the log of `node`.
  [[nodiscard]] bool is_replicated(raft::NodeId node, const std::vector<raft::NodeId>& voters) const;
  [[nodiscard]] const raft::HardState& durable_hard_state(raft::NodeId node) const {
    return disks_.at(node).image.hard_state();
  }

  /// A member before a step.
  struct CoreState {
    raft::CoreStatus status;
    raft::Membership membership;
    raft::Index applied;  ///< by the state machine
  };
  void check_step(raft::NodeId node, const CoreState& before, const raft::Core& core);
  /// A member sends a message. Everything that the message promises must be on the member's disk.
  void check_message(raft::NodeId from, raft::NodeId to, const raft::Message& message);
  /// A member receives a message, which its next step processes.
  void record_arrival(raft::NodeId from, raft::NodeId to, const raft::Message& message);

  /// The highest index that any member has committed.
  [[nodiscard]] raft::Index highest_committed() const { return raft::Index(committed_.size() - 1); }
  [[nodiscard]] std::uint64_t leaders_elected() const { return leaders_.size(); }

 private:
  struct Committed {
    raft::Term term;
    raft::Term leader;  // the term of the leader that committed the entry
  };
  struct Disk {
    LogImage image;
    std::vector<LogImage> possible_after_crash;  // what a crash may leave on disk instead of `image`
    LogImage after_write;
  };
  /// The reads of other members in one step of a member. Each is named by its asker and its ID.
  using ReadName = std::pair<raft::NodeId, std::uint64_t>;
  struct ReadsOfStep {
    std::map<ReadName, raft::Term> asked;
    std::vector<ReadName> answered;
    bool has_responses = false;  // to read rounds
  };

  void check_read_index(raft::NodeId from, raft::NodeId to, const raft::ReadIndexReply& reply);
  void check_confirmations(raft::NodeId node, const CoreState& before, const raft::Core& core);
  void check_leader(raft::NodeId node, const raft::CoreStatus& before, const raft::Core& core);
  void check_membership(raft::NodeId node, const CoreState& before, const raft::Core& core);
  void check_commit(raft::NodeId node, const CoreState& before, const raft::Core& core);
  void check_new_commit(raft::NodeId node, const CoreState& before, const raft::Core& core,
                        raft::EntryId entry);
  [[nodiscard]] raft::EntryId newest_committed_before(raft::Term term) const;
  void check_configuration(raft::NodeId node, const raft::Core& core);
  void check_vote(raft::NodeId from, raft::NodeId to, raft::Term term);
  [[nodiscard]] bool durable_on_quorum(const raft::Membership& membership, raft::EntryId entry);
  void fail(raft::NodeId node, const std::string& what);
  void break_promise(raft::NodeId node, const std::string& what);
  void check_term(raft::NodeId from, raft::Term term);

  Verdict& verdict_;
  Coverage& coverage_;
  std::map<raft::NodeId, Disk> disks_;
  std::set<raft::NodeId> replaced_disks_;
  std::map<raft::NodeId, raft::Term> forgotten_terms_;  // the highest that each had on its disk
  std::optional<raft::Index> oldest_copy_;
  std::set<raft::NodeId> voters_;
  std::map<raft::Term, raft::NodeId> leaders_;
  std::map<std::pair<raft::NodeId, raft::Term>, raft::NodeId> votes_;
  std::map<ReadName, raft::Index> committed_at_request_;
  std::map<raft::NodeId, ReadsOfStep> reads_of_step_;
  std::vector<Committed> committed_;                        // by log index
  std::map<raft::Index, raft::Membership> configurations_;  // committed memberships, by log index
};

}  // namespace sim
