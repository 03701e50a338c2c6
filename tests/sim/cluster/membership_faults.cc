// Adds, removes, replaces, moves and clones members while other faults happen.
#include <algorithm>

#include "tests/sim/cluster/faults.h"

namespace sim {
namespace {

constexpr std::size_t kMembersMax = 7;
constexpr Micros kTimeout = 5 * kSecond;
constexpr Micros kCloneMax = 15 * kSecond;

}  // namespace

/// While disks are lost, only a careless operator removes members: it could take the majority away.
void Faults::change_members() {
  Node* at = cluster_.leader();
  if (at == nullptr) return;
  const FaultOptions& faults = cluster_.options().faults;
  const auto all = at->machine().members();
  const std::size_t members = all.size();
  const std::uint64_t what = random_.below(10);
  // A reverted member waits for all voters that its log names, even for one that was removed since.
  const bool must_keep_voters =
      !faults.is_careless && std::ranges::any_of(cluster_.nodes(), &Node::may_be_reverted);
  const auto learner = std::ranges::find_if(
      all, [](const kv::MemberInfo& member) { return member.learner && !member.promote_when_caught_up; });
  if (learner != all.end() && random_.percent(40)) {
    promote_member(learner->id);
  } else if (what < 4 || must_keep_voters || members <= (faults.is_careless ? 1 : 2) ||
             (faults.emptied_disk > 0 && !faults.is_careless)) {
    if (members < kMembersMax) add_member();
  } else if (what < 7) {
    remove_member();
  } else {
    // Sometimes replaces several members at once, so that the old and the new voters have few members in
    // common.
    const std::uint64_t times = random_.percent(30) ? random_.between(2, 3) : 1;
    for (std::uint64_t i = 0; i < times; ++i) replace_member();
  }
}

/// Most requests skip the checks that protect the quorum, as with --strict-reconfig-check=false. After the
/// others, a member is switched off as soon as its removal has succeeded.
void Faults::request_change(const kv::Operation& operation) {
  if (random_.percent(70)) {
    cluster_.clients().write(*cluster_.leader(), operation, kTimeout);
    return;
  }
  const std::vector<Node*> running = cluster_.running();
  random_.pick(running)->change_members(operation, [this, operation](const WriteResult& result) {
    const auto* const removal = std::get_if<kv::RemoveMemberOp>(&operation);
    if (removal != nullptr && result && result->result) {
      cluster_.coverage().hit(CoverageEvent::kRemovedMemberStopped);
      cluster_.queue().after(1, [this, id = removal->member] {
        if (!stopped_) cluster_.retire(id);
      });
    }
    if (!result && result.error().stage == kv::Stage::kQueued)
      cluster_.coverage().hit(CoverageEvent::kChangeRefused);
  });
}

void Faults::add_member() {
  const raft::NodeId id = cluster_.next_id();
  kv::AddMemberOp add = addition_of(id);
  add.member.promote_when_caught_up = random_.percent(80);
  note("add a member", nullptr);
  request_change(add);
  cluster_.join(id);
  if (cluster_.options().faults.emptied_disk == 0 || random_.percent(60)) return;
  cluster_.queue().after(random_.below(2 * kSecond), [this, id] {
    if (!stopped_ && cluster_.node(id)->running() && cluster_.servers().empty_disk(id))
      note("empty the disk of a new member", cluster_.node(id));
  });
}

void Faults::promote_member(raft::NodeId learner) {
  note("promote a member", cluster_.node(learner));
  cluster_.coverage().hit(CoverageEvent::kMemberPromoted);
  request_change(kv::PromoteMemberOp{learner});
}

void Faults::remove_member() {
  Node* at = cluster_.leader();
  const auto members = at->machine().members();
  const raft::NodeId leaving = random_.percent(40) ? at->self() : random_.pick(members).id;
  if (leaving == at->self()) cluster_.coverage().hit(CoverageEvent::kRemovedLeader);
  note("remove a member", cluster_.node(leaving));
  request_change(kv::RemoveMemberOp{leaving});
}

void Faults::replace_member() {
  Node* at = cluster_.leader();
  const auto members = at->machine().members();
  const raft::NodeId id = cluster_.next_id();
  kv::AddMemberOp add = addition_of(id);
  add.member.replaces = random_.pick(members).id;
  note("replace a member", nullptr);
  request_change(add);
  cluster_.join(id);
}

void Faults::change_addresses() {
  std::vector<Node*> members = cluster_.running();
  if (members.empty()) return;
  for (std::uint64_t keep = random_.between(1, members.size()); members.size() > keep;)
    members.erase(members.begin() + static_cast<std::ptrdiff_t>(random_.below(members.size())));
  note("change addresses", members.front());
  cluster_.servers().rotate_addresses(members);
}

void Faults::clone_member() {
  Node* const original = choose_victim();
  if (original == nullptr) return;
  note("start a clone", original);
  Server& clone = cluster_.servers().clone(*original).host();
  if (random_.percent(30)) original->crash(false);
  cluster_.queue().after(random_.below(kCloneMax), [&clone] { clone.stop(false); });
}

}  // namespace sim
