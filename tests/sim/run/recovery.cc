#include "tests/sim/run/recovery.h"

#include <algorithm>
#include <string>

#include "libkv/session/session_table.h"
#include "libraft/core/describe.h"

namespace sim {
namespace {

using raft::NodeId;

/// The number of election timeouts within which a leader must be elected. kSlack is added for slow disks.
constexpr Micros kElectionTimeouts = 30;
constexpr Micros kSlack = 20 * kSecond;
constexpr Micros kCatchUp = 240 * kSecond;

class Recovery {
 public:
  Recovery(Cluster& cluster, const std::vector<NodeId>& restored) : cluster_(cluster), restored_(restored) {}

  void run() {
    const Micros limit = kElectionTimeouts * cluster_.options().election_timeout() + kSlack;
    if (!cluster_.run_until(limit, [this] { return leader() != nullptr; })) return fail("there is no leader");
    await_last_writes();
    // The log may contain requests to change the members.
    if (!commits_log()) return fail("the leader does not commit its log");
    const auto settles = [this] {
      return cluster_.run_until(kCatchUp, [this] { return is_membership_settled(); });
    };
    if (!settles() && !(cluster_.servers().restart_stranded() && settles()))
      return fail("the changes of members do not complete");
    stop_removed_members();
    if (!commits_log()) return fail("the leader does not commit its log after the changes of members");
    for (const NodeId id : restored_) {
      if (!serves(id, limit)) return fail("member " + describe(id) + " does not serve a write and a read");
    }
    if (!cluster_.run_until(kCatchUp, [this] { return have_leases_ended(); }))
      return fail("a lease that nobody renews does not end");
    if (!cluster_.run_until(kCatchUp, [this] { return have_converged(); }))
      return fail("the members do not converge");
    compare_states();
  }

 private:
  void fail(const std::string& what) {
    cluster_.fail("after the faults ended: " + what + cluster_.describe_members());
  }

  /// Waits until no write of a client that has given up can still be on its way to a leader.
  void await_last_writes() {
    const auto is_busy = [](const Node* node) { return node->is_paused() || node->has_pending_writes(); };
    const Micros until = cluster_.now() + kSlack;
    const SimOptions& options = cluster_.options();
    do {
      cluster_.run_for(options.election_timeout());
    } while (cluster_.now() < until && !cluster_.failed() &&
             std::ranges::any_of(cluster_.running(), is_busy));
    cluster_.run_for((options.tick * options.replica.held_ticks_max) +
                     cluster_.network().until_all_arrived());
  }

  [[nodiscard]] bool is_restored(NodeId id) const {
    return std::ranges::find(restored_, id) != restored_.end();
  }

  Node* leader() {
    Node* found = cluster_.leader();
    return found != nullptr && is_restored(found->self()) ? found : nullptr;
  }

  /// The last entry of the leader. New writes are committed after it, which takes long if the disks are slow.
  raft::Index log_end() {
    const Node* lead = leader();
    return lead == nullptr ? raft::Index() : lead->status().last.index;
  }

  bool commits_log() {
    return cluster_.run_until(kCatchUp, [this, log_end = log_end()] { return has_committed(log_end); });
  }

  bool has_committed(raft::Index index) {
    const Node* lead = leader();
    return lead != nullptr && lead->status().commit >= std::min(index, lead->status().last.index);
  }

  /// Whether no change of members is in progress, and the membership is the one that was requested.
  bool is_membership_settled() {
    Node* lead = leader();
    if (lead == nullptr || lead->membership().joint()) return false;
    if (lead->machine().applied().index < lead->status().commit) return false;
    const raft::MembershipTarget target = lead->machine().membership_target();
    return target.replacements.empty() && lead->membership().voters == target.voters &&
           lead->membership().learners == target.learners;
  }

  /// Stops the members that were removed, and those that were never added.
  void stop_removed_members() {
    const Node* lead = leader();
    if (lead == nullptr) return;
    const raft::Membership members = lead->membership();
    for (const Node* node : cluster_.nodes()) {
      if (!members.has(node->self())) cluster_.retire(node->self());
    }
    std::erase_if(restored_, [&](NodeId id) { return !members.has(id); });
  }

  /// Whether the member serves a write and then a read. Both are retried, as clients do.
  bool serves(NodeId id, Micros limit) {
    const Micros until = cluster_.now() + limit;
    bool written = false;
    while (cluster_.now() < until && !cluster_.failed()) {
      Node* node = cluster_.node(id);
      if (node == nullptr || !node->running() || !node->serves()) {
        cluster_.run_for(cluster_.options().election_timeout());
        continue;
      }
      const Micros timeout = 4 * cluster_.options().election_timeout() + kSecond;
      const std::uint64_t number =
          written ? cluster_.clients().read(*node, timeout) : cluster_.clients().put(*node, timeout);
      const bool done = cluster_.run_until(timeout, [&] { return cluster_.clients().done(number); });
      if (done && written) return true;
      written = written || done;
    }
    return false;
  }

  bool have_leases_ended() {
    const Node* lead = leader();
    return lead != nullptr && lead->machine().leases().table().list().empty();
  }

  bool have_converged() {
    const raft::Index all = cluster_.is_forked() ? log_end() : cluster_.kv().highest_applied();
    return std::ranges::all_of(restored_, [&](NodeId id) {
      const Node* node = cluster_.node(id);
      return node->running() && node->machine().applied().index == all && node->status().last.index == all;
    });
  }

  /// Keys and history were compared with the model throughout the run. This compares the final states
  /// completely, including the tables of members, leases and sessions.
  void compare_states() {
    const kv::KvStateMachine& first = cluster_.node(restored_.front())->machine();
    for (const NodeId id : restored_) {
      const kv::KvStateMachine& machine = cluster_.node(id)->machine();
      cluster_.compare_with_model(id);
      const bool same =
          machine.members() == first.members() && machine.configuration() == first.configuration() &&
          machine.leases().table().list() == first.leases().table().list() &&
          machine.sessions() == first.sessions() && machine.view().revision() == first.view().revision() &&
          machine.view().compacted_revision() == first.view().compacted_revision();
      if (!same)
        return fail("the state of member " + describe(id) + " differs from that of the first member");
    }
  }

  Cluster& cluster_;
  std::vector<NodeId> restored_;
};

}  // namespace

void expect_recovery(Cluster& cluster, const std::vector<NodeId>& restored) {
  Recovery(cluster, restored).run();
}

}  // namespace sim
