#include "tests/sim/cluster/cluster.h"

#include <algorithm>
#include <utility>

#include "libraft/core/describe.h"
#include "libraft/net/handshake.h"

namespace sim {
namespace {

constexpr std::uint64_t kClusterRandomStream = 3;
constexpr Micros kGrowthMax = 600 * kSecond;
constexpr Micros kRestartTypical = 500 * kMillisecond;

}  // namespace

kv::AddMemberOp addition_of(raft::NodeId id) {
  kv::AddMemberOp add;
  add.member = {.id = id, .peer_urls = peer_urls_of(id), .learner = true};
  add.member.promote_when_caught_up = true;
  add.learners_max = 2;
  return add;
}

Cluster::Cluster(const SimOptions& options, EventQueue& queue, Trace& trace, Coverage& coverage,
                 Cluster* earlier)
    : options_(options),
      trace_(trace),
      coverage_(coverage),
      queue_(queue),
      raft_(verdict_, coverage),
      kv_(verdict_, queue_, options_.sessions),
      network_(options_.network, options_.seed, queue_, coverage_,
               [this](raft::NodeId from, raft::NodeId to, std::vector<raft::Message> messages) {
                 deliver(from, to, std::move(messages));
               }),
      random_(options.seed, kClusterRandomStream),
      clients_(context_, [this](Random& random) { return choose(random); }),
      lease_clients_(context_, [this](Random& random) { return choose(random); }),
      session_clients_(context_, [this](Random& random) { return choose(random); }),
      auth_clients_(context_, [this](Random& random) { return choose(random); }),
      watch_clients_(
          context_, [this](Random& random) { return choose(random); },
          [this](raft::NodeId id) { return node(id); }),
      servers_(*this) {
  std::vector<raft::NodeId> founders;
  for (std::uint32_t i = 0; i < (options.grown ? 1 : options.members); ++i) founders.push_back(next_id());
  std::vector<raft::NodeId> later;
  if (earlier != nullptr) {
    other_ = earlier;
    earlier->other_ = this;
    for (const Node* node : earlier->nodes()) later.push_back(node->self());
  }
  servers_.start(founders, later);
}

Cluster::~Cluster() {
  auto_restart_ = false;
  if (other_ != nullptr) other_->other_ = nullptr;
}

/// As in libraft/net, a member only accepts messages from members of its own cluster.
void Cluster::deliver(raft::NodeId from, raft::NodeId to, std::vector<raft::Message> messages) {
  Cluster* at = this;
  Node* target = servers_.clone_at(to) != nullptr ? &servers_.clone_at(to)->member() : node(to);
  Clone* const clone = servers_.clone_at(from);
  const raft::NodeId sender = clone != nullptr ? clone->member().self() : from;
  if (other_ != nullptr && (target == nullptr || !target->running())) {
    at = other_;
    target = other_->node(to);
  }
  if (target == nullptr || !target->running()) return;
  const raft::Hello hello{.cluster_id = servers_.cluster_id(), .sender = sender, .receiver = target->self()};
  if (raft::check_hello(hello,
                        {.cluster_id = at->servers_.cluster_id(), .self = target->self(), .peer = {}})) {
    coverage_.hit(CoverageEvent::kOtherClusterRejected);
    return;
  }
  const bool is_accepted = target->host().port()->accepts(sender, from);
  if (clone != nullptr)
    coverage_.hit(is_accepted ? CoverageEvent::kCloneAccepted : CoverageEvent::kCloneRefused);
  if (!is_accepted) return;
  if (clone != nullptr) {
    raft_.record_copy(clone->committed());
    verdict_.fork();
  }
  target->receive(sender, std::move(messages));
}

Node& Cluster::add_node(raft::NodeId id, Server& host) {
  if (nodes_.contains(id)) former_nodes_.push_back(std::move(nodes_[id]));
  return *(nodes_[id] = std::make_unique<Node>(id, host, [this, id] { on_node_stopped(id); }));
}

Server* Cluster::server_at(const std::string& host) {
  Server* const own = servers_.find(host);
  if (other_ == nullptr || (own != nullptr && own->port() != nullptr)) return own;
  Server* const others = other_->servers_.find(host);
  return others != nullptr ? others : own;
}

void Cluster::grow() {
  const Micros until = now() + kGrowthMax;
  for (std::uint32_t members = 1; members < options_.members;) {
    if (now() > until || failed()) return fail("the cluster does not grow");
    run_for(options_.election_timeout());
    Node* const lead = leader();
    if (lead == nullptr) continue;
    const raft::NodeId id(members + 1);
    if (node(id) == nullptr) join(next_id());
    // Until the promotion is complete, the cluster cannot lose any of its earlier members.
    const raft::Configuration& newest = lead->core().shared().configurations.newest();
    if (newest.members.is_voter(id) && !newest.members.joint() && newest.index <= lead->status().commit) {
      ++members;
    } else if (!lead->membership().has(id)) {
      clients_.write(*lead, addition_of(id), options_.request_timeout());
    }
  }
}

void Cluster::run_for(Micros duration) {
  const Micros until = now() + duration;
  while (!verdict_.failed() && queue_.run_next(until)) {
  }
}

bool Cluster::run_until(Micros limit, const std::function<bool()>& condition) {
  const Micros until = now() + limit;
  while (!condition()) {
    if (verdict_.failed() || !queue_.run_next(until)) return false;
  }
  return !verdict_.failed();
}

std::vector<Node*> Cluster::nodes() {
  std::vector<Node*> all;
  for (auto& [id, node] : nodes_) {
    if (!retired_.contains(id)) all.push_back(node.get());
  }
  return all;
}

Node* Cluster::node(raft::NodeId id) {
  const auto found = nodes_.find(id);
  return found == nodes_.end() ? nullptr : found->second.get();
}

std::vector<Node*> Cluster::running() {
  std::vector<Node*> all = nodes();
  std::erase_if(all, [](const Node* node) { return !node->running(); });
  return all;
}

Node* Cluster::leader() {
  Node* newest = nullptr;
  for (Node* node : running()) {
    if (node->status().role != raft::RoleName::kLeader) continue;
    if (newest == nullptr || node->status().term > newest->status().term) newest = node;
  }
  return newest;
}

/// Chooses any member. Returns null if it is down, as clients do not know which members are running.
Node* Cluster::choose(Random& random) {
  std::vector<Node*> all = nodes();
  if (all.empty()) return nullptr;
  Node* chosen = random.pick(all);
  return chosen->running() ? chosen : nullptr;
}

void Cluster::on_node_stopped(raft::NodeId id) {
  network_.lose_connections(id);
  for (const Node* other : running()) {
    if (network_.is_cut(id, other->self())) continue;
    // A connection is closed after its last message, as with TCP.
    queue_.after(network_.until_all_arrived(id, other->self()) + 1,
                 [this, to = other->self(), id] { node(to)->disconnected(id); });
  }
  watch_clients_.on_node_stopped(id);
  clients_.on_node_stopped(id);
  if (!auto_restart_ || retired_.contains(id)) return;
  queue_.after(random_.long_tailed(kRestartTypical), [this, id] {
    Node* down = node(id);
    if (down != nullptr && !down->running() && auto_restart_) restart(*down);
  });
}

void Cluster::restart(Node& node) {
  if (!retired_.contains(node.self())) node.host().start();
}

void Cluster::stop_earlier_members() {
  if (other_ == nullptr) return;
  for (const Node* node : other_->nodes()) other_->retire(node->self());
  servers_.start_all();
}

void Cluster::retire(raft::NodeId id) {
  const Node* const leaving = node(id);
  if (retired_.insert(id).second && leaving != nullptr) leaving->host().stop(false);
}

void Cluster::isolate(raft::NodeId id) {
  for (const auto& [other, unused] : nodes_) {
    if (other != id) network_.cut_both(id, other);
  }
}

void Cluster::reconnect(raft::NodeId id) {
  for (const auto& [other, unused] : nodes_) network_.heal(id, other);
}

void Cluster::continue_from(const Branch& branch, raft::Index stored) {
  if (!branch.empty() && branch.back()->entry.index.value() != branch.size() + 1)
    return fail("a member has a state that no member has reached by applying entries");
  const bool was_forked = is_forked();
  const raft::Index shared = kv_.last_shared_with(branch);
  const raft::Index required = was_forked ? std::min(stored, raft_.oldest_copy()) : stored;
  if (shared < required) {
    return fail("the committed entries after " + std::to_string(shared.value()) +
                " are lost, but kvd-recovery(7) allows that only after " + std::to_string(required.value()));
  }
  if (was_forked) coverage_.hit(CoverageEvent::kForked);
  if (!was_forked) History(clients_.history()).check(kv_);  // with the operations that are about to be lost
  const std::int64_t shared_revision = kv_.revision_at(shared);
  verdict_.end_fork();
  raft_.continue_from(branch);
  kv_.continue_from(branch, was_forked);
  clients_.drop_lost(shared_revision);
  if (was_forked) watch_clients_.rewind_to(shared_revision);
}

void Cluster::start_recovered(Node& member, const kv::member::Recovery& recovery, raft::Term term) {
  if (failed()) return;
  if (recovery.last != kv_.highest_applied() || recovery.old_revision != kv_.model().revision()) {
    return fail("the recovery has not applied the whole log of member " + describe(member.self()) +
                ": entry " + std::to_string(recovery.last.value()) + " of " +
                std::to_string(kv_.highest_applied().value()) + ", revision " +
                std::to_string(recovery.old_revision) + " of " + std::to_string(kv_.model().revision()));
  }
  if (recovery.revision <= clients_.history().highest_revision())
    return fail("the recovered cluster uses revisions again that clients have seen");
  raft_.record_recovery(member.self(), term);
  kv_.record_recovery(recovery.revision);
  servers_.start_recovered(member, recovery.identity.cluster);
}

std::string Cluster::describe_members() {
  std::string text;
  for (const Node* member : nodes()) {
    text += "\n  " + describe(member->self()) + " at " + member->host().host() + ": ";
    text += !member->running() ? "down"
                               : describe(member->status()) +
                                     " applied=" + std::to_string(member->machine().applied().index.value()) +
                                     " " + describe(member->membership());
  }
  for (const kv::MemberInfo& member :
       leader() == nullptr ? std::vector<kv::MemberInfo>() : leader()->machine().members()) {
    text += "\n  the leader has " + describe(member.id) + " at " + raft::comma_list(member.peer_urls) +
            (member.replaces ? " in place of " + describe(*member.replaces) : "");
  }
  return text;
}

void Cluster::compare_with_model(raft::NodeId id) {
  const Node& member = *node(id);
  kv_.check_state(id, member.machine().applied(), member.machine().view());
}

void Cluster::add_totals() {
  ++coverage_.seeds;
  coverage_.events += queue_.event_count();
  coverage_.virtual_micros += now();
  coverage_.entries += kv_.highest_applied().value();
}

}  // namespace sim
