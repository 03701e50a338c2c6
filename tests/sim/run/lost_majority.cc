#include "tests/sim/run/lost_majority.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "libkv/machine/command_version.h"
#include "libkv/member/recovery.h"
#include "libraft/core/describe.h"
#include "libraft/log/recover.h"

namespace sim {
namespace {

/// In milliseconds since 1970. The new revision follows from a time in 2027, but not from one in 2023.
constexpr std::uint64_t kRightTime = 1'800'000'000'000;
constexpr std::uint64_t kTimeBehind = 1'700'000'000'000;
constexpr std::uint64_t kRecoverRandomStream = 21;
/// As in the manual: kvctl wait member b voter --timeout 10m.
constexpr Micros kAdditionMax = 600 * kSecond;

/// A member that still has its data.
struct Survivor {
  Node* member;
  Branch branch;  // up to the end of its log
  raft::EntryId last;
  raft::Term term;
};

/// Reads the log of a stopped member, as kvwal ls does.
raft::Result<Survivor> inspect(Cluster& cluster, Node& member) {
  const LoggedEntry* end = member.last_applied();
  const auto visit = [&](const raft::Entry& entry) {
    if (end == nullptr || entry.index > end->entry.index)
      end = cluster.context().tree.append(end, entry, cluster.now());
  };
  ASSIGN_OR_RETURN(const auto log,
                   raft::verify_log(member.disk(), member.host().settings().directory().log(), visit));
  const raft::LogState& state = log.state;
  return Survivor{.member = &member,
                  .branch = LogTree::branch_to(end),
                  .last = {state.last, state.runs.empty() ? state.base.term : state.runs.back().term},
                  .term = state.hard_state.term};
}

/// Returns the member that was recovered and started. `members` must be stopped.
raft::Result<Node*> recover_newest(Cluster& cluster, const std::vector<Node*>& members) {
  std::vector<Survivor> survivors;
  raft::Index stored;  // the newest committed entry that not only the lost members had
  for (Node* member : members) {
    ASSIGN_OR_RETURN(Survivor survivor, inspect(cluster, *member));
    stored = std::max(stored, cluster.kv().last_shared_with(survivor.branch));
    survivors.push_back(std::move(survivor));
  }
  if (survivors.empty()) return raft::fail(raft::ErrorCode::kNotFound, "cluster", "has no member with data");
  const Survivor& newest = *std::ranges::max_element(
      survivors, {}, [](const Survivor& one) { return std::pair(one.last.term, one.last.index); });
  Random random(cluster.options().seed, kRecoverRandomStream);
  auto options = kv::member::recovery_options(newest.member->host().settings(), [](const std::string&) {});
  options.find_running = [](std::uint64_t, const auto&) { return std::set<raft::NodeId>(); };
  options.now = random.percent(50) ? kRightTime : kTimeBehind;
  options.cluster = random.next() | 1U;
  options.sessions = cluster.options().sessions;
  ASSIGN_OR_RETURN(const auto recovery, kv::member::recover_member(options));
  if (!recovery) return raft::fail(raft::ErrorCode::kMismatch, "kvd recover", "has done nothing");
  cluster.continue_from(newest.branch, stored);
  cluster.start_recovered(*newest.member, *recovery, newest.term);
  return newest.member;
}

/// Returns whether the server has become a voter.
bool add_again(Cluster& cluster, Server& server, bool may_have_url_of_clone) {
  kv::AddMemberOp add = addition_of(cluster.next_id());
  add.member.peer_urls = raft::texts(server.settings().listen_peer_urls);
  const auto is_added = [&] {
    return cluster.leader() != nullptr && cluster.leader()->membership().has(add.member.id);
  };
  const Micros until = cluster.now() + kAdditionMax;
  do {
    if (cluster.failed() || cluster.now() > until) return false;
    if (Node* const leader = cluster.leader()) leader->change_members(add, [](const WriteResult&) {});
  } while (!cluster.run_until(kSecond, is_added));
  cluster.servers().start_empty(server);
  const auto is_voter = [&] {
    const Node* const leader = cluster.leader();
    return leader != nullptr && server.member() != nullptr && !leader->membership().joint() &&
           leader->membership().is_voter(server.member()->self());
  };
  if (cluster.run_until(kAdditionMax, is_voter)) return true;
  if (!may_have_url_of_clone || cluster.leader() == nullptr) return false;
  // The operator does what peer-urls-ignored asks for.
  Node& leader = *cluster.leader();
  leader.change_members(
      kv::UpdateMemberOp{leader.self(), raft::texts(leader.host().settings().listen_peer_urls)},
      [](const WriteResult&) {});
  return cluster.run_until(kAdditionMax, is_voter);
}

}  // namespace

void recover_lost_majority(Cluster& cluster) {
  cluster.coverage().hit(CoverageEvent::kQuorumLost);
  const std::string before = cluster.describe_members();
  const bool was_forked = cluster.is_forked();
  std::vector<Node*> members = cluster.running();
  std::erase_if(members, [](const Node* member) { return Servers::awaits_state(*member); });
  std::uint32_t version = kv::kSupportedVersion;
  for (const Node* member : members) version = std::min(version, member->machine().command_version());
  std::vector<Server*> others = cluster.servers().stop_all();
  cluster.run_for(cluster.network().until_all_arrived() + kSecond);
  const auto first = recover_newest(cluster, members);
  if (!first) return cluster.fail("the recovery fails: " + first.error().text() + before);
  // From this version on, a member takes its address back from a clone by itself.
  const bool may_have_url_of_clone = was_forked && version < kv::kSwappedUrlsVersion;
  std::erase(others, &(*first)->host());
  // Additions that were refused have left more servers than the cluster had members.
  others.resize(std::min<std::size_t>(others.size(), std::max(2U, cluster.options().members - 1)));
  for (Server* server : others) {
    if (!add_again(cluster, *server, may_have_url_of_clone))
      return cluster.fail("after the recovery: " + server->host() + " does not become a voter" +
                          cluster.describe_members());
  }
}

}  // namespace sim
