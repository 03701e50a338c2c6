#include "tests/sim/cluster/first_starts.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "libkv/machine/ids.h"
#include "libkv/server/membership/reconfiguration.h"
#include "libraft/core/describe.h"
#include "tests/sim/cluster/cluster.h"

namespace sim {
namespace {

constexpr std::uint64_t kFirstStartsRandomStream = 7;
constexpr Micros kAskInterval = 100 * kMillisecond;
constexpr Micros kRequestTimeout = 2 * kSecond;
constexpr Micros kServerRestartTypical = 500 * kMillisecond;

}  // namespace

FirstStarts::FirstStarts(Cluster& cluster)
    : cluster_(cluster), random_(cluster.options().seed, kFirstStartsRandomStream) {}

void FirstStarts::start(const std::vector<raft::NodeId>& members, const std::vector<raft::NodeId>& later) {
  members_ = members;
  for (const raft::NodeId id : members) servers_[id] = Server{.address = id};
  if (cluster_.options().founding) {
    for (auto& [address, server] : servers_) run(server);
    return;
  }
  raft::Founders founders;
  for (const raft::NodeId id : members) founders.push_back({.member = id, .nonce = random_.next()});
  cluster_id_ = raft::founded_cluster(founders);
  for (const raft::Founder& founder : founders) {
    Server& server = servers_.at(founder.member);
    server.state = {.self = founder, .founders = founders};
    if (!raft::is_in(later, founder.member)) start_member(server, cluster_id_, founder.member);
  }
}

void FirstStarts::start_all() {
  for (auto& [address, server] : servers_) {
    if (!server.member && !server.founding && server.process == 0) start_member(server, cluster_id_, address);
  }
}

bool FirstStarts::complete() const {
  return std::ranges::all_of(servers_, [](const auto& one) { return one.second.member.has_value(); });
}

void FirstStarts::run(Server& server) {
  const raft::FoundingState empty{.self = {.member = server.address, .nonce = random_.next()},
                                  .founders = {}};
  server.founding.emplace(members_, server.state.value_or(empty));
  store(server);
  ask_others(server);
}

void FirstStarts::stop(Server& server) {
  ++server.process;
  server.founding.reset();
  server.writing = false;
  server.requests.clear();
  server.replaces.reset();
  after(server, random_.long_tailed(kServerRestartTypical), [this, &server] { run(server); });
}

void FirstStarts::after(Server& server, Micros delay, std::function<void()> act) {
  cluster_.queue().after(delay, [&server, process = server.process, does = std::move(act)] {
    if (process == server.process) does();
  });
}

/// The process waits for each write.
void FirstStarts::write(Server& server, std::function<void()> then) {
  server.writing = true;
  const Micros duration = random_.long_tailed(cluster_.options().write_typical);
  after(server, duration, [&server, does = std::move(then)] {
    server.writing = false;
    does();
  });
}

/// Makes the state durable before others see it, and before the server acts on it.
void FirstStarts::store(Server& server) {
  if (server.state != server.founding->state()) {
    return write(server, [this, &server] {
      server.state = server.founding->state();
      store(server);
    });
  }
  const auto cluster = server.founding->cluster();
  if (!cluster) return;
  write(server, [this, &server, cluster] {
    server.lost_data = false;
    start_member(server, *cluster, server.address);
  });
}

void FirstStarts::ask_others(Server& server) {
  for (auto& [address, other] : servers_) {
    if (server.writing) break;
    if (&other == &server) continue;
    Request& request = server.requests[address];
    if (request.pending) {
      if (cluster_.now() < request.sent_at + kRequestTimeout) continue;
      request.was_done = true;
      server.founding->on_silence(address);
    }
    ask(server, other);
  }
  after(server, random_.between(1, 2 * kAskInterval), [this, &server] { ask_others(server); });
}

void FirstStarts::ask(Server& server, Server& other) {
  Request& request = server.requests[other.address];
  request.pending = true;
  request.sent_at = cluster_.now();
  const std::uint64_t number = ++request.number;
  const std::uint64_t nonce = server.founding->state().self.nonce;
  // One of the founders may still find out that this member is one as well.
  const bool all_asked =
      std::ranges::all_of(server.requests, [](const auto& one) { return one.second.was_done; });
  const auto replaces = all_asked ? server.replaces : std::nullopt;
  cluster_.network().call(server.address, other.address,
                          [this, &server, &other, number, nonce, replaces, process = server.process] {
                            const auto response = respond(other, nonce, replaces);
                            if (!response) return;
                            cluster_.network().call(
                                other.address, server.address,
                                [this, &server, &other, number, process, answer = *response] {
                                  if (process == server.process) on_response(server, other, number, answer);
                                });
                          });
}

/// The leader also adds the new member.
std::optional<FirstStarts::Response> FirstStarts::respond(Server& server, std::uint64_t nonce,
                                                          std::optional<raft::NodeId> replaces) {
  if (!server.state) return std::nullopt;
  if (server.founding)
    return Response{
        .report = {.cluster = {}, .sender = server.state->self, .founders = server.state->founders},
        .members = {}};
  Node* const node = server.member ? cluster_.node(*server.member) : nullptr;
  if (node == nullptr || !node->running()) return std::nullopt;
  Response response{.report = {.cluster = cluster_id_, .sender = {}, .founders = server.state->founders},
                    .members = node->machine().members()};
  if (replaces) node->replace_lost_member(*replaces, nonce);
  return response;
}

void FirstStarts::on_response(Server& server, Server& other, std::uint64_t number, const Response& response) {
  if (!server.founding || number != server.requests[other.address].number) return;
  if (server.writing) {
    return after(server, kMillisecond,
                 [this, &server, &other, number, response] { on_response(server, other, number, response); });
  }
  server.requests[other.address].pending = false;
  server.requests[other.address].was_done = true;
  server.founding->on_report(other.address, response.report);
  if (server.founding->excluded() && response.report.cluster) return join(server, response);
  store(server);
}

/// The cluster exists without this server. Joins it as a new member, as soon as the leader has added that.
void FirstStarts::join(Server& server, const Response& response) {
  const std::vector<std::string> urls = peer_urls_of(server.address);
  const raft::NodeId successor(kv::successor_id(urls, server.founding->state().self.nonce));
  if (kv::find_member(response.members, successor) == nullptr) {
    const kv::MemberInfo* const lost = kv::find_lost_member(response.members, urls);
    server.replaces = lost == nullptr ? std::nullopt : std::optional(lost->id);
    return;
  }
  write(server, [this, &server, successor, report = response.report] {
    server.state->founders = report.founders;
    start_member(server, *report.cluster, successor);
  });
}

/// There must never be members of two clusters. And no member may take part again after it has lost its data:
/// it could vote twice in a term.
void FirstStarts::start_member(Server& server, std::uint64_t cluster, raft::NodeId member) {
  ++server.process;
  server.founding.reset();
  server.member = member;
  if (cluster_id_ == 0) cluster_id_ = cluster;
  if (cluster != cluster_id_)
    return cluster_.fail("member " + describe(member) + " has founded a second cluster");
  const std::uint64_t nonce = server.state->self.nonce;
  if (nonces_.emplace(member, nonce).first->second != nonce)
    return cluster_.fail("member " + describe(member) + " takes part again, although its disk was emptied");
  cluster_.start_member(member, member == server.address ? members_ : std::vector<raft::NodeId>());
}

/// Whether the disk of the server, or that of the new member that has replaced it, counts for a majority.
bool FirstStarts::has_data(Server& server) {
  const Node* const leader = cluster_.leader();
  if (!server.lost_data || !server.member || leader == nullptr) return !server.lost_data;
  const raft::Configuration& newest = leader->core().shared().configurations.newest();
  const bool votes = newest.index <= leader->status().commit && !newest.members.joint() &&
                     newest.members.is_voter(*server.member);
  server.lost_data = !votes;
  return votes;
}

/// If members are lost before a majority has founded the cluster, the others may rightly found another one.
bool FirstStarts::may_lose(const Server& server) {
  const auto others = std::ranges::count_if(servers_, [&](auto& one) {
    const bool counts = one.second.member || !server.member;
    return &one.second != &server && counts && has_data(one.second);
  });
  return 2 * static_cast<std::size_t>(others) > servers_.size();
}

bool FirstStarts::empty_disk(raft::NodeId member) {
  const auto found =
      std::ranges::find_if(servers_, [member](const auto& one) { return one.second.member == member; });
  if (found == servers_.end() || !may_lose(found->second)) return false;
  Server& server = found->second;
  cluster_.coverage().hit(CoverageEvent::kDiskEmptied);
  cluster_.retire(member);
  server.lost_data = true;
  server.state.reset();
  server.member.reset();
  stop(server);
  return true;
}

void FirstStarts::interrupt(Random& random, bool empty) {
  std::vector<Server*> starting;
  for (auto& [address, server] : servers_) {
    if (server.founding) starting.push_back(&server);
  }
  if (starting.empty()) return;
  Server& server = *random.pick(starting);
  cluster_.coverage().hit(CoverageEvent::kFirstStartInterrupted);
  // The others may already have founded the cluster with a server that was ready.
  const bool was_ready = server.state && !server.state->founders.empty();
  if (empty && (!was_ready || may_lose(server))) {
    server.lost_data = server.lost_data || was_ready;
    server.state.reset();
  }
  stop(server);
}

}  // namespace sim
