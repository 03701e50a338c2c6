#include "libraft/cluster/membership_manager.h"

#include <algorithm>
#include <utility>

#include "libraft/base/url.h"
#include "libraft/core/describe.h"

namespace raft {
namespace {

/// The interval at which the connections are checked.
constexpr std::chrono::milliseconds kConnectionCheckInterval{250};

}  // namespace

void ConnectionTracker::update(Clock::time_point now, const std::vector<MemberInfo>& members,
                               const Connected& connected) {
  std::lock_guard lock(mutex_);
  std::map<NodeId, Clock::time_point> since;
  for (const MemberInfo& member : members) {
    if (member.id == self_ || !connected(member.id)) continue;
    const auto known = connected_since_.find(member.id);
    since.emplace(member.id, known == connected_since_.end() ? now : known->second);
  }
  connected_since_ = std::move(since);
}

ConnectionState ConnectionTracker::connection_state(Clock::time_point now, NodeId id) const {
  if (id == self_) return ConnectionState::kActive;
  std::lock_guard lock(mutex_);
  const auto known = connected_since_.find(id);
  if (known == connected_since_.end()) return ConnectionState::kDisconnected;
  return now - known->second >= kActiveAfter ? ConnectionState::kActive : ConnectionState::kRecent;
}

MembershipManager::MembershipManager(const Options& options, NodeId self, ClusterContext& context)
    : options_(options),
      context_(context),
      connections_(self),
      peers_(self, options.peers_changed),
      announcer_(options.own_urls, context,
                 {.urls_reported = std::bind_front(&PeerDirectory::set_reported_urls, &peers_),
                  .updated = options.urls_updated,
                  .peers = [this] { return peers_.all(); },
                  .may_share_urls = options.may_share_urls}),
      admission_(options.admission, {.needs_login = [this] { return context_.needs_login(); },
                                     .stores_keys = [this] { return context_.stores_keys(); },
                                     .members = [this] { return context_.members(); },
                                     .removed_members = [this] { return context_.removed_members(); },
                                     .configuration = [this] { return context_.configuration().members; }}) {}

void MembershipManager::on_changed(std::vector<MemberInfo> peers) {
  admission_.remember(peers);
  PeerDirectory::AppliedState applied{.members = std::move(peers),
                                      .configuration = context_.configuration().members,
                                      .removed_members = context_.removed_members()};
  applied.removed =
      is_in(applied.removed_members, context_.self()) && !applied.configuration.has(context_.self());
  peers_.update(std::move(applied));
  answer_waiting();
}

void MembershipManager::on_tick(Clock::time_point now) {
  if (now - connections_checked_at_ >= kConnectionCheckInterval) {
    connections_checked_at_ = now;
    connections_.update(now, context_.members(), [this](NodeId id) { return context_.connected(id); });
    answer_waiting(now);
    withdraw_replacement(now);
  }
  announcer_.on_tick(now);
}

void MembershipManager::stop() {
  is_stopped_ = true;
  answer_waiting();
}

void MembershipManager::confirm_removal() {
  is_removal_confirmed_ = true;
  answer_waiting();
}

void MembershipManager::await_configuration(std::optional<NodeId> voter, Configured done) {
  {
    const std::lock_guard lock(mutex_);
    waiting_.push_back({voter, std::move(done), Clock::now() + options_.request_timeout});
  }
  answer_waiting();
}

void MembershipManager::answer_waiting(Clock::time_point now) {
  std::unique_lock lock(mutex_);
  if (waiting_.empty()) return;
  const Membership committed = context_.configuration().members;
  const bool needs_removed = std::ranges::any_of(context_.removed_members(), [&](NodeId id) {
    return committed.has(id) && !(id == context_.self() && is_removal_confirmed_);
  });
  const auto is_complete = [&](const Waiting& one) {
    return one.voter ? committed.is_voter(*one.voter) && !committed.joint() : !needs_removed;
  };
  std::vector<Waiting> ended;
  std::erase_if(waiting_, [&](const Waiting& one) {
    const bool ends = is_complete(one) || now >= one.deadline || is_stopped_;
    if (ends) ended.push_back(one);
    return ends;
  });
  lock.unlock();
  const Result<void> failure =
      fail(is_stopped_ ? ErrorCode::kCancelled : ErrorCode::kTimeout, "raft",
           "the change has begun, but is not complete; keep all members running until it is");
  for (const Waiting& one : ended) one.answer(is_complete(one) ? Result<void>() : failure);
}

/// A member whose volume was not mounted can return before its successor has caught up. That one is gone
/// then, because both have the same address. Only a successor that an administrator has added has no name.
void MembershipManager::withdraw_replacement(Clock::time_point now) {
  if (!context_.is_leader()) return;
  const std::vector<MemberInfo> members = context_.members();
  for (const MemberInfo& successor : members) {
    const MemberInfo* const back = successor.replaces ? find_member(members, *successor.replaces) : nullptr;
    if (back == nullptr || !successor.learner || successor.name.empty() ||
        back->peer_urls != successor.peer_urls)
      continue;
    const bool has_returned = connections_.connection_state(now, back->id) == ConnectionState::kActive;
    if (!has_returned || context_.connected(successor.id) || is_replacing_.exchange(true)) continue;
    context_.report(LogLevel::kInfo, "replacement-withdrawn",
                    {{"member", describe(back->id)}, {"msg", "it runs with its data again"}});
    context_.propose({.kind = MemberChange::Kind::kRemove, .member = {.id = successor.id}},
                     [this] { is_replacing_ = false; });
  }
}

std::optional<ChangeRefusal> MembershipManager::check_change(const MemberChange& change) const {
  if (!options_.strict_reconfig_check) return std::nullopt;
  const auto now = Clock::now();
  const ConnectionState if_new =
      options_.trusts_new_connections ? ConnectionState::kActive : ConnectionState::kRecent;
  return check_reconfiguration(context_.members(), change, [&](NodeId id) {
    // The connection may have begun or ended since the last tick.
    if (id != context_.self() && !context_.connected(id)) return ConnectionState::kDisconnected;
    return std::max(connections_.connection_state(now, id), if_new);
  });
}

/// The new member does not count before it has caught up and can vote. Until then, the lost one remains a
/// member, so this is safe even if it was not lost.
std::string MembershipManager::replace_lost(NodeId lost, std::uint64_t nonce, const PeerProof& server) {
  if (!context_.is_leader()) return context_.has_leader() ? "" : "the cluster has no leader";
  const std::vector<MemberInfo> members = context_.members();
  const std::optional<MemberChange> op = replacement_of(members, lost, nonce, context_.inherits_urls());
  if (!op) return "";
  const MemberInfo& member = *find_member(members, lost);
  const bool adds = op->kind == MemberChange::Kind::kAdd;
  if (std::string objection = context_.objection_to(*op, member); !objection.empty()) return objection;
  if (context_.connected(lost)) return "that member is running, with another data directory";
  if (std::string refusal = admission_.check_replacement(member, server, nonce, Clock::now());
      !refusal.empty())
    return refusal;
  // A member that was added and has not joined yet has no vote, so the majority does not depend on it.
  const bool has_vote = is_in(context_.configuration().members.voters, lost);
  if (has_vote && check_change(*op))
    return "the leader is waiting until a majority has been connected for some seconds";
  if (is_replacing_.exchange(true)) return "the leader is changing the members";
  LogFields lost_member{{"member", describe(lost)}};
  if (adds) lost_member.push_back({"replaced_by", describe(op->member.id)});
  lost_member.push_back({"peer_urls", comma_list(member.peer_urls)});
  lost_member.push_back({"msg", "its data is missing or damaged, and it joins again as a new member"});
  context_.report(LogLevel::kWarning, "member-lost", lost_member);
  context_.propose(*op, [this] { is_replacing_ = false; });
  return !adds ? "the leader is removing the learner whose data was lost"
               : "the leader is adding the new member";
}

bool MembershipManager::quorum_connected() const {
  const std::vector<MemberInfo> members = context_.members();
  const std::size_t connected = count_voters(members, [this](const MemberInfo& member) {
    return member.id == context_.self() || context_.connected(member.id);
  });
  return 2 * connected > count_voters(members);
}

}  // namespace raft
