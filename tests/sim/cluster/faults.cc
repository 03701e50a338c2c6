#include "tests/sim/cluster/faults.h"

#include <algorithm>
#include <memory>

namespace sim {
namespace {

constexpr std::uint64_t kFaultsRandomStream = 4;
/// The fault happens at one of the next disk calls. This is the largest number of calls before it.
constexpr std::uint64_t kStepsMax = 40;
constexpr Micros kPartitionMax = 10 * kSecond;
constexpr Micros kPauseMax = 8 * kSecond;
constexpr Micros kStallMax = 5 * kSecond;
constexpr Micros kForgottenMax = 2 * kSecond;
constexpr Micros kOldCopyMax = 15 * kSecond;
/// Longer than one attempt of a damaged member to find the others.
constexpr Micros kBootMax = 20 * kSecond;

}  // namespace

Faults::Faults(Cluster& cluster) : cluster_(cluster), random_(cluster.options().seed, kFaultsRandomStream) {}

void Faults::start() {
  const FaultOptions& faults = cluster_.options().faults;
  repeat(faults.crash, &Faults::crash);
  repeat(faults.crash_in_disk_call, &Faults::crash_in_disk_call);
  repeat(faults.disk_error, &Faults::disk_error);
  repeat(faults.partition, &Faults::partition);
  repeat(faults.pause, &Faults::pause);
  repeat(faults.clock_rate, &Faults::clock_rate);
  repeat(faults.disk_stall, &Faults::disk_stall);
  repeat(faults.forgotten_writes, &Faults::forget_writes);
  repeat(faults.emptied_disk, &Faults::empty_disk);
  repeat(faults.first_start, &Faults::interrupt_first_start);
  repeat(faults.transfer, &Faults::transfer);
  repeat(faults.bad_network, &Faults::bad_network);
  repeat(faults.membership, &Faults::change_members);
  repeat(faults.addresses, &Faults::change_addresses);
  repeat(faults.clones, &Faults::clone_member);
  repeat(faults.stale_replies, &Faults::stale_replies);
}

void Faults::stop() {
  stopped_ = true;
  NetworkOptions calm = cluster_.options().network;
  calm.loss_permille = calm.duplicate_permille = calm.replay_permille = 0;
  calm.bytes_per_second = 0;
  calm.delay_typical = std::min(calm.delay_typical, cluster_.options().tick);
  cluster_.network().set_options(calm);
  cluster_.network().heal_all();
  cluster_.servers().stop_clones();
  for (Node* node : cluster_.nodes()) {
    node->host().boot_at(0);
    node->set_clock_rate(1000);
    node->stall_disk(0);
    node->stall_state(0);
    node->slow_down_log(0);
    node->slow_down_state(0);
  }
}

void Faults::repeat(Micros mean, void (Faults::*fault)()) {
  if (mean == 0) return;
  cluster_.queue().after(random_.between(1, 2 * mean), [this, mean, fault] {
    if (stopped_) return;
    (this->*fault)();
    repeat(mean, fault);
  });
}

/// Chooses the leader in half of the cases, because most bugs need a fault there, and any running member
/// otherwise.
Node* Faults::choose_victim() {
  std::vector<Node*> running = cluster_.running();
  if (running.empty()) return nullptr;
  if (Node* leader = cluster_.leader(); leader != nullptr && random_.percent(50)) return leader;
  return random_.pick(running);
}

void Faults::note(const char* what, const Node* node) {
  cluster_.trace().note(cluster_.now(), "fault", node == nullptr ? 0 : node->self().value(), 0, 0,
                        [what] { return std::string(what); });
}

void Faults::crash() {
  Node* victim = choose_victim();
  if (victim == nullptr) return;
  if (victim->status().role == raft::RoleName::kLeader && victim->membership().joint())
    cluster_.coverage().hit(CoverageEvent::kLeaderCrashInJoint);
  const bool all = random_.percent(5);
  victim->crash(random_.percent(70));
  if (!all) return;
  for (Node* other : cluster_.running()) other->crash(true);
}

void Faults::crash_in_disk_call() {
  std::vector<Node*> all = cluster_.nodes();
  if (all.empty()) return;
  Node* victim = random_.percent(60) ? choose_victim() : random_.pick(all);
  if (victim != nullptr)
    victim->crash_in_disk_call(random_.below(victim->running() ? kStepsMax : 2 * kStepsMax));
  note("power failure in a disk call", victim);
}

void Faults::disk_error() {
  using StepKind = raft::testing::FaultEnv::StepKind;
  Node* victim = choose_victim();
  if (victim == nullptr) return;
  note("disk error", victim);
  switch (random_.below(4)) {
    case 0:
      cluster_.coverage().hit(CoverageEvent::kDiskError);
      return victim->disk().fail_step(random_.below(kStepsMax), "Input/output error");
    case 1:
      cluster_.coverage().hit(CoverageEvent::kDiskFull);
      return victim->disk().fail_step(random_.below(kStepsMax), "No space left on device", StepKind::kAppend);
    case 2:
      cluster_.coverage().hit(CoverageEvent::kSyncError);
      return victim->disk().fail_step(random_.below(kStepsMax), "Input/output error", StepKind::kSync);
    default:
      cluster_.coverage().hit(CoverageEvent::kReadError);
      return victim->disk().fail_read(random_.below(5));
  }
}

/// Divides the members into two groups. With `one_way`, messages are lost in one direction only.
void Faults::cut_groups(const std::vector<Node*>& all, bool one_way) {
  std::vector<std::uint64_t> side;
  for (std::size_t i = 0; i < all.size(); ++i) side.push_back(random_.below(2));
  for (std::size_t a = 0; a < all.size(); ++a) {
    for (std::size_t b = 0; b < all.size(); ++b) {
      if (side[a] == side[b] || (one_way && side[a] == 1)) continue;
      cluster_.network().cut(all[a]->self(), all[b]->self());
    }
  }
}

/// Leaves each member connected to its two neighbours in a ring only.
void Faults::cut_ring(const std::vector<Node*>& all) {
  for (std::size_t a = 0; a < all.size(); ++a) {
    for (std::size_t b = a + 1; b < all.size(); ++b) {
      const std::size_t distance = b - a;
      if (distance != 1 && distance != all.size() - 1)
        cluster_.network().cut_both(all[a]->self(), all[b]->self());
    }
  }
}

void Faults::partition() {
  const std::vector<Node*> all = cluster_.nodes();
  const std::uint64_t kind = random_.below(5);
  note("partition", nullptr);
  cluster_.coverage().hit(kind == 1 ? CoverageEvent::kOneWayPartition : CoverageEvent::kPartition);
  if (kind == 0) {
    if (const Node* alone = choose_victim()) {
      cluster_.isolate(alone->self());
      if (alone == cluster_.leader())
        read_from_deposed_leader(alone->self(), 3 * cluster_.options().election_timeout());
    }
  } else if (kind == 3) {
    cut_ring(all);
  } else if (kind == 4) {
    if (const Node* victim = choose_victim())
      cluster_.network().drop_large_packets(victim->self(), random_.between(100, 300));
  } else {
    cut_groups(all, kind == 1);
  }
  cluster_.queue().after(random_.between(kSecond / 10, kPartitionMax), [this] {
    if (stopped_) return;  // The partitions of the final phase must not be changed.
    note("partition ends", nullptr);
    cluster_.network().heal_all();
  });
}

void Faults::pause() {
  Node* victim = choose_victim();
  if (victim == nullptr) return;
  note("pause", victim);
  cluster_.coverage().hit(CoverageEvent::kPause);
  const Micros duration = random_.between(kSecond / 20, kPauseMax);
  victim->pause(duration);
  if (!random_.percent(40)) return;
  // After the pause, the member receives no messages, so that it does not learn what has happened in the
  // meantime.
  cluster_.isolate(victim->self());
  cluster_.queue().after(duration + random_.below(kSecond), [this, id = victim->self()] {
    if (!stopped_) cluster_.reconnect(id);
  });
}

/// With lease reads, the rates of two clocks may differ by less than 10%. Without them, any rate is allowed.
void Faults::clock_rate() {
  Node* victim = choose_victim();
  if (victim == nullptr) return;
  cluster_.coverage().hit(CoverageEvent::kClockRate);
  const bool leases = cluster_.options().replica.core.lease_reads || cluster_.options().mixed_settings;
  const std::uint64_t rate = leases ? random_.between(970, 1030) : random_.between(500, 2000);
  note("clock rate", victim);
  victim->set_clock_rate(static_cast<std::uint32_t>(rate));
}

void Faults::disk_stall() {
  Node* victim = choose_victim();
  if (victim == nullptr) return;
  const Micros duration = random_.between(kSecond / 10, kStallMax);
  const bool of_log = random_.percent(60);
  if (random_.percent(70)) {
    note(of_log ? "the log hangs" : "the state hangs", victim);
    cluster_.coverage().hit(of_log ? CoverageEvent::kDiskStall : CoverageEvent::kStateStall);
    return of_log ? victim->stall_disk(cluster_.now() + duration)
                  : victim->stall_state(cluster_.now() + duration);
  }
  note(of_log ? "the log is slow" : "the state is slow", victim);
  cluster_.coverage().hit(CoverageEvent::kSlowDisk);
  const auto slow_down = of_log ? &Node::slow_down_log : &Node::slow_down_state;
  (victim->*slow_down)(random_.between(kSecond / 20, kSecond));
  cluster_.queue().after(2 * duration, [victim, slow_down] { (victim->*slow_down)(0); });
}

/// Copies the disk of a member, and restores the copy after a while.
void Faults::forget_writes() {
  const Node* victim = choose_victim();
  if (victim == nullptr) return;
  const auto copy = std::make_shared<const Node::DiskCopy>(victim->copy_disk());
  cluster_.queue().after(random_.below(cluster_.options().faults.is_careless ? kOldCopyMax : kForgottenMax),
                         [this, copy, id = victim->self()] {
                           if (!stopped_) restore_copy(id, *copy);
                         });
}

/// No protocol survives every such loss. So unless the operator is careless, a member forgets only what a
/// majority has without it, and neither its vote nor a configuration.
void Faults::restore_copy(raft::NodeId id, const Node::DiskCopy& copy) {
  Node* victim = cluster_.node(id);
  if (!victim->running()) return;
  const bool is_harmless = may_forget(*victim, copy);
  if (!is_harmless && !cluster_.options().faults.is_careless) return;
  // If the only voter goes back to before its first snapshot, no data is left to recover the cluster from.
  if (copy.configuration == raft::Index() &&
      cluster_.raft().committed_configuration().members.voters == std::vector{id})
    return;
  cluster_.coverage().hit(is_harmless ? CoverageEvent::kWritesForgotten : CoverageEvent::kPromisesForgotten);
  victim->crash_and_restore(copy, is_harmless);
}

bool Faults::may_forget(const Node& victim, const Node::DiskCopy& copy) {
  const Node* leader = cluster_.leader();
  if (cluster_.options().faults.is_careless || leader == nullptr || leader == &victim ||
      leader->membership().joint())
    return false;
  // A configuration that follows could make a majority of the acknowledgements that were forgotten.
  if (cluster_.options().faults.membership > 0 && victim.status().last.index > leader->status().commit)
    return false;
  // Until it has caught up, it votes only if all other voters run.
  if (!cluster_.servers().complete() || !cluster_.servers().may_lose(victim.self())) return false;
  const Node::DiskCopy now = victim.copy_disk();
  const raft::Index newest = leader->core().shared().configurations.newest().index;
  return now.hard_state == copy.hard_state && now.configuration == copy.configuration &&
         newest == copy.configuration && newest <= leader->status().commit &&
         cluster_.raft().is_replicated(victim.self(), leader->membership().voters);
}

void Faults::empty_disk() {
  const Node* victim = choose_victim();
  if (victim == nullptr) return;
  Servers& servers = cluster_.servers();
  if (servers.mount_again()) return note("mount a volume again", nullptr);
  const raft::NodeId id = victim->self();
  const std::uint64_t kind = random_.below(100);
  if (kind < 25) {
    if (servers.unmount(id)) note("start without a volume", victim);
    cluster_.queue().after(random_.below(kStallMax), [this] {
      if (stopped_) return;
      Servers& all = cluster_.servers();
      if (cluster_.options().faults.is_careless ? all.mount_any() : all.mount_in_time())
        note("mount a volume", nullptr);
    });
  } else if (kind < 55) {
    if (servers.empty_disk(id)) note("empty a disk", victim);
  } else if (kind < 80) {
    const auto part = random_.percent(60) ? raft::DamagedPart::kState : raft::DamagedPart::kLog;
    if (servers.damage(id, part, random_)) {
      note("damage a file", victim);
      if (random_.percent(25)) stagger_boots();
    }
  } else if (servers.remove_parts(id, random_.between(1, (1U << Servers::kDirectoryParts) - 1))) {
    note("remove parts of a data directory", victim);
  }
  // If its peers cannot connect in time, the first member founds another cluster.
  if (!cluster_.options().grown || !cluster_.is_retired(id) || random_.percent(40)) return;
  cluster_.isolate(id);
  cluster_.queue().after(random_.between(kPartitionMax / 2, kPartitionMax), [this, id] {
    if (!stopped_) cluster_.reconnect(id);
  });
}

/// Cuts the power of the running members. Their machines take different times to boot.
void Faults::stagger_boots() {
  note("staggered boots", nullptr);
  for (Node* node : cluster_.running()) {
    node->host().boot_at(cluster_.now() + random_.below(kBootMax));
    node->crash(true);
  }
}

void Faults::interrupt_first_start() {
  const bool may_empty = cluster_.options().faults.emptied_disk > 0;
  cluster_.servers().interrupt(random_, may_empty && random_.percent(50));
}

void Faults::transfer() {
  Node* leader = cluster_.leader();
  if (leader == nullptr) return;
  note("transfer", leader);
  cluster_.coverage().hit(CoverageEvent::kTransfer);
  std::vector<Node*> all = cluster_.nodes();
  const raft::NodeId target = random_.pick(all)->self();
  leader->transfer(random_.percent(50) ? std::optional(target) : std::nullopt);
  const raft::NodeId id = leader->self();
  if (random_.percent(40)) {
    // Disconnects the leader at about the time when it tells its successor to start an election.
    cluster_.queue().after(random_.below(kSecond / 5), [this, id] {
      if (stopped_) return;
      cluster_.isolate(id);
      reconnect_later(id);
    });
  } else if (random_.percent(50)) {
    block_messages_after_transfer(id, cluster_.now() + kSecond);
  }
}

/// Makes the network much worse for some seconds.
void Faults::bad_network() {
  NetworkOptions bad = cluster_.options().network;
  bad.loss_permille = static_cast<std::uint32_t>(random_.between(0, 400));
  bad.delay_typical = random_.between(1, 300) * kMillisecond;
  bad.in_order = random_.percent(30);
  note("bad network", nullptr);
  // Some connections break, although the members at their ends are well.
  const std::vector<Node*> all = cluster_.running();
  for (Node* node : all) node->disconnected(random_.pick(all)->self());
  cluster_.network().set_options(bad);
  cluster_.queue().after(random_.between(kSecond / 5, 8 * kSecond), [this] {
    if (!stopped_) cluster_.network().set_options(cluster_.options().network);
  });
}

}  // namespace sim
