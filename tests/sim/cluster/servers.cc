#include "tests/sim/cluster/servers.h"

#include <algorithm>
#include <array>
#include <utility>

#include "libkv/directory/member_files.h"
#include "libraft/core/describe.h"
#include "libraft/core/effects.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "libraft/membership/reconfiguration.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/damage.h"

namespace sim {
namespace {

constexpr std::uint64_t kServersRandomStream = 7;
/// A power failure happens within so many disk calls.
constexpr std::uint64_t kFirstStartStepsMax = 20;

}  // namespace

Servers::Servers(Cluster& cluster)
    : cluster_(cluster), random_(cluster.options().seed, kServersRandomStream) {}

Servers::Machine& Servers::add(raft::NodeId number, Peers peers) {
  Machine& machine = machines_.emplace_back(Machine{.number = number, .peers = peers});
  Server::Events events{
      .configure = [this, &machine](kv::member::Config& config) { configure(machine, config); },
      .identified = [this, &machine](std::uint64_t cluster,
                                     raft::NodeId id) { on_identified(machine, cluster, id); },
      .started =
          [this, &machine] {
            if (machine.data != Data::kIncomplete || machine.server->participant()->repairs().fetches_state())
              return;
            cluster_.coverage().hit(CoverageEvent::kIncompleteDirectoryUsed);
            machine.data = Data::kUsual;
          },
      .failed = [this, &machine](const raft::Error& error) { on_failed(machine, error); },
      .replaced =
          [this, &machine] {
            cluster_.coverage().hit(CoverageEvent::kOldDataSetAside);
            machine.server->disk().hold_faults(true);
            const auto pending =
                kv::MemberFiles(machine.server->settings().directory()).pending_procedure().value();
            machine.server->disk().hold_faults(false);
            if (!pending) {  // it repairs its state, and remains the same member
              machine.data = Data::kIncomplete;
              return restart(machine);
            }
            const bool has_diverged = pending->kind == raft::Procedure::Kind::kResync;
            machine.data = Data::kUsual;
            // kvd only quarantines the data, so the operator can put it back for a recovery.
            if (has_diverged && has_last_data(machine))
              return restart_without(machine, machine.server->settings().directory().recovery_file());
            give_up_member(machine);
          },
      .repaired =
          [this, &machine] {
            cluster_.coverage().hit(CoverageEvent::kDamageRepaired);
            if (machine.data == Data::kIncomplete) machine.data = Data::kUsual;
          },
      .find = [this](const std::string& host) { return cluster_.server_at(host); }};
  machine.server = std::make_unique<Server>(number, cluster_.context(), std::move(events));
  return machine;
}

void Servers::start(const std::vector<raft::NodeId>& members, const std::vector<raft::NodeId>& later) {
  founders_ = members;
  for (const raft::NodeId number : members) add(number, Peers::kFounders);
  if (!cluster_.options().founding) cluster_id_ = random_.next() | 1U;
  for (Machine& machine : machines_) {
    if (cluster_.options().founding) {
      kv::member::Config config = machine.server->settings();
      configure(machine, config);
      machine.server->set_address(raft::initial_member_list(kv::member::make_cluster_config(config)).self);
      machine.server->start();
    } else if (!raft::is_in(later, machine.number)) {
      start_founder(machine);
    }
  }
}

void Servers::start_all() {
  for (Machine& machine : machines_) {
    if (cluster_.node(machine.number) == nullptr && !cluster_.options().founding) start_founder(machine);
  }
}

void Servers::start_founder(Machine& machine) {
  kv::member::MemberList list{.cluster = cluster_id_, .self = machine.number, .is_initial_member = true};
  for (const raft::NodeId id : founders_)
    list.members.push_back({.id = id, .name = name_of(id), .peer_urls = peer_urls_of(id)});
  machine.server->create_directory(list);
  machine.server->start();
}

void Servers::join(raft::NodeId id) {
  const Peers as_advised = random_.percent(50) ? Peers::kAllAsExisting : Peers::kAllWithToken;
  Server& server = *add(id, habits_.gives_existing ? as_advised : Peers::kAllAsFounders).server;
  server.set_member(&cluster_.add_node(id, server));
  server.start();
}

void Servers::configure(const Machine& machine, kv::member::Config& config) {
  config.joins = machine.joins();
  config.creates_cluster = !config.joins && habits_.gives_new;
  if (machine.peers == Peers::kAllWithToken)
    config.join_token = kv::Identity{.cluster = cluster_id_, .member = machine.number.value()};
  for (const Machine& other : machines_) {
    const bool is_original = machine.peers == Peers::kFounders;
    if (is_original ? !raft::is_in(founders_, other.number) : !is_on(other) && &other != &machine) continue;
    const std::vector<std::string> urls =
        is_original ? peer_urls_of(other.number) : raft::texts(other.server->settings().listen_peer_urls);
    if (!config.join_token) {
      config.initial_cluster[name_of(other.number)] = urls;
    } else if (&other != &machine) {
      config.join_peers.push_back(urls.front());
    }
  }
}

bool Servers::is_on(const Machine& machine) const {
  const Node* const member = machine.server->member();
  return !machine.is_off && (member == nullptr || !cluster_.is_retired(member->self()));
}

bool Servers::complete() const {
  return std::ranges::all_of(machines_, [this](const Machine& one) {
    return !is_on(one) || (one.server->member() != nullptr && one.data == Data::kUsual);
  });
}

raft::NodeId Servers::address(std::size_t server) const {
  return std::next(machines_.begin(), static_cast<std::ptrdiff_t>(server))->server->address();
}

Server* Servers::find(const std::string& host) {
  for (const Machine& machine : machines_) {
    if (machine.server->host() == host) return machine.server.get();
  }
  for (Clone& clone : clones_) {
    if (clone.server().host() == host) return &clone.server();
  }
  return nullptr;
}

/// A member that has lost its data could vote twice in a term. A server that has lost its disk and whose
/// settings name no other one cannot know of the cluster before its members connect.
void Servers::on_identified(Machine& machine, std::uint64_t cluster, raft::NodeId id) {
  Server& server = *machine.server;
  if (cluster_id_ == 0) cluster_id_ = cluster;
  if (cluster != cluster_id_) {
    const bool is_alone = machine.peers == Peers::kFounders && founders_.size() == 1 && machine.lost_data;
    if (!is_alone || !habits_.gives_new || machine.data == Data::kStoppedCluster)
      return cluster_.fail("member " + describe(id) + " runs a second cluster");
    cluster_.coverage().hit(CoverageEvent::kSecondClusterFounded);
    machine.data = Data::kSecondCluster;
    return;
  }
  if (server.member() != nullptr && server.member()->self() == id) return;
  // The history that has survived a fork may not know that the member has run.
  if (server.member() == nullptr && lost_.contains(id) &&
      (may_return_.erase(id) > 0 || cluster_.is_forked())) {
    cluster_.coverage().hit(CoverageEvent::kLearnerReturned);
    returned_.insert(id);
    lost_.erase(id);
    cluster_.raft().replace_disk(id);
    cluster_.bring_back(id);
    Node* const earlier = cluster_.node(id);
    return server.set_member(&earlier->host() == &server ? earlier : &cluster_.add_node(id, server));
  }
  if (cluster_.node(id) != nullptr)
    return cluster_.fail("member " + describe(id) + " takes part again, although it has lost its data");
  if (server.member() != nullptr)
    return cluster_.fail("member " + describe(server.member()->self()) + " was replaced without a reason");
  if (machine.joins()) cluster_.coverage().hit(CoverageEvent::kJoinedMemberReplaced);
  if (id == server.address()) machine.lost_data = false;  // the cluster was founded with its present disk
  server.set_member(&cluster_.add_node(id, server));
}

void Servers::on_failed(Machine& machine, const raft::Error& error) {
  const Node* const member = machine.server->member();
  if (error.code == raft::ErrorCode::kUnavailable) return restart(machine);
  if (error.where == raft::LostHistory::kPlace && cluster_.is_forked()) {
    cluster_.coverage().hit(CoverageEvent::kLossReported);
    reported_loss_ = error.what;
    on_lost_history(machine);
  } else if (machine.data == Data::kIncomplete) {
    cluster_.coverage().hit(CoverageEvent::kIncompleteDirectoryRefused);
    give_up_member(machine);
    replace_disk(machine);
  } else if (error.what.contains("expect one of theirs") && member == nullptr) {
    on_former_peers(machine);
  } else if (error.what.contains("was removed from the cluster") && member != nullptr) {
    // A member that was replaced cannot know this if it reaches none of the others.
    if (machine.data == Data::kOutdated) return restart(machine);
    cluster_.retire(member->self());
  } else if (machine.joins() &&
             (error.where == "--token" || error.where == "--initial-advertise-peer-urls")) {
    restart(machine);  // the members that have responded do not know this one yet
  } else if (was_recovered_ && error.what.contains("install the version that the other members run")) {
    machine.server->upgrade();  // the survivor has chosen the command version alone
    restart(machine);
  } else {
    cluster_.fail("server " + name_of(machine.number) +
                  " stops, although its disk had no fault: " + error.text());
  }
}

/// A recovery can use neither a member that was removed, nor one that has joined but applied nothing yet.
bool Servers::has_last_data(const Machine& machine) const {
  return std::ranges::none_of(machines_, [&](const Machine& one) {
    const Node* const member = one.server->member();
    return &one != &machine && member != nullptr && is_on(one) &&
           (!one.joins() || member->last_applied() != nullptr);
  });
}

void Servers::restart_without(Machine& machine, std::string_view part_of_path) {
  restart(machine);
  auto files = machine.server->disk().image();
  std::erase_if(files, [&](const auto& file) { return file.first.contains(part_of_path); });
  machine.server->disk().restore(files);
}

/// The operator empties the disk, unless it has the last data of the cluster, which a recovery will need.
void Servers::on_lost_history(Machine& machine) {
  if (has_last_data(machine)) return restart_without(machine, "/lost-history-");
  give_up_member(machine);
  replace_disk(machine);
}

/// The operator first tries whether a restart helps.
void Servers::on_former_peers(Machine& machine) {
  restart(machine);
  if (machine.data == Data::kSecondCluster) {
    machine.data = Data::kStoppedCluster;
    return;
  }
  cluster_.coverage().hit(CoverageEvent::kStoppedByFormerPeers);
  machine.peers = Peers::kAllAsFounders;
  replace_disk(machine);
}

void Servers::restart(Machine& machine) {
  machine.server->stop(false);
  machine.server->start_later();
}

std::unique_ptr<Server::Disk> Servers::replace_disk(Machine& machine) {
  machine.data = Data::kUsual;
  return machine.server->replace_disk(std::make_unique<Server::Disk>());
}

void Servers::give_up_member(Machine& machine) {
  if (const Node* const member = machine.server->member()) {
    const raft::NodeId id = member->self();
    cluster_.retire(id);
    lost_.insert(id);
    may_return_.erase(id);
    if (!cluster_.raft().was_voter(id) && !is_named(id)) may_return_.insert(id);
  }
  machine.server->set_member(nullptr);
  machine.lost_data = true;
  machine.volume_has_place = false;
  restart(machine);
}

/// Whether the disk of the server, or that of the new member that has replaced it, counts for a majority.
bool Servers::has_data(Machine& machine) {
  const Node* const leader = cluster_.leader();
  const Node* const member = machine.server->member();
  if (machine.data != Data::kUsual) return false;
  if (!machine.lost_data || member == nullptr || leader == nullptr) return !machine.lost_data;
  const raft::Configuration& newest = leader->core().shared().configurations.newest();
  const bool votes = newest.index <= leader->status().commit && !newest.members.joint() &&
                     newest.members.is_voter(member->self());
  machine.lost_data = !votes;
  return votes;
}

/// If members are lost before a majority has founded the cluster, the others may rightly found another one.
bool Servers::may_lose(const Machine& machine) {
  if (cluster_.options().faults.is_careless) {
    // There are no backups, so a recovery needs a member that has a state.
    // One that has been removed stops as soon as it learns that.
    const raft::Membership committed = cluster_.raft().committed_configuration().members;
    const auto stays = [&](const Node& member) {
      if (!committed.voters.empty() && !committed.has(member.self())) return false;
      // After a fork, the checks no longer know what is committed.
      const Node* const victim = machine.server->member();
      if (victim != nullptr && victim->running() && victim->machine().was_removed(member.self()))
        return false;
      return !member.running() || member.membership().voters.empty() ||
             raft::is_in(member.membership().voters, member.self()) ||
             member.membership().is_learner(member.self());
    };
    // A voter has none if its disk was put back to a copy from before its first snapshot.
    const auto has_initial_state = [&](const Node& member) {
      return cluster_.raft().was_voter(member.self()) && member.running() &&
             !member.membership().voters.empty();
    };
    const auto can_be_recovered = [&](Machine& one) {
      const Node* const member = one.server->member();
      // A disk that was put back to a copy can have its damage again.
      return &one != &machine && member != nullptr && is_on(one) && has_data(one) && stays(*member) &&
             !awaits_state(*member) && (member->last_applied() != nullptr || has_initial_state(*member));
    };
    // Without any of the servers that its settings name, a server cannot know of the cluster.
    return std::ranges::any_of(machines_, can_be_recovered) &&
           (founders_.size() == 1 || std::ranges::any_of(machines_, [&](Machine& one) {
              return &one != &machine && raft::is_in(founders_, one.number) &&
                     one.server->member() != nullptr && has_data(one);
            }));
  }
  const Node* const member = machine.server->member();
  const auto others = std::ranges::count_if(machines_, [&](Machine& one) {
    const bool counts = one.server->member() != nullptr || member == nullptr;
    const bool may_wait = one.server->member() != nullptr && one.server->member()->may_be_reverted();
    return &one != &machine && counts && has_data(one) && !may_wait;
  });
  if (2 * static_cast<std::size_t>(others) <= machines_.size()) return false;
  // Members that are being added may not count yet.
  return cluster_.options().faults.membership == 0 ||
         static_cast<std::size_t>(others) + 1 == machines_.size();
}

bool Servers::is_named(raft::NodeId member) {
  return std::ranges::any_of(cluster_.running(), [member](const Node* node) {
    const std::vector<kv::MemberInfo> table = node->machine().members();
    const kv::MemberInfo* const entry = raft::find_member(table, member);
    return entry != nullptr && raft::is_named(*entry);
  });
}

Servers::Machine& Servers::machine_of(const Server& server) {
  return *std::ranges::find(machines_, &server, [](const Machine& one) { return one.server.get(); });
}

Servers::Machine* Servers::machine_that_may_lose(raft::NodeId member) {
  const Node* const node = cluster_.node(member);
  const auto found =
      std::ranges::find_if(machines_, [node](const Machine& one) { return one.server->member() == node; });
  return found != machines_.end() && found->data == Data::kUsual && may_lose(*found) ? &*found : nullptr;
}

bool Servers::empty_disk(raft::NodeId member) {
  Machine* const machine = machine_that_may_lose(member);
  if (machine == nullptr) return false;
  cluster_.coverage().hit(CoverageEvent::kDiskEmptied);
  give_up_member(*machine);
  replace_disk(*machine);
  return true;
}

bool Servers::remove_parts(raft::NodeId member, std::uint64_t parts) {
  Machine* const machine = machine_that_may_lose(member);
  if (machine == nullptr) return false;
  Server& server = *machine->server;
  server.stop(false);
  const kv::DataDirectory directory = server.settings().directory();
  const std::array<std::string, kDirectoryParts> paths = {
      directory.identity_file(), directory.founding_file(), directory.log(), directory.states()};
  auto files = server.disk().image();
  for (const std::string& path : paths) {
    if (parts % 2 == 1) std::erase_if(files, [&](const auto& file) { return file.first.starts_with(path); });
    parts /= 2;
  }
  server.disk().restore(files);
  machine->data = Data::kIncomplete;
  if (!files.contains(directory.identity_file())) give_up_member(*machine);
  server.start();
  return true;
}

bool Servers::damage(raft::NodeId member, raft::DamagedPart part, Random& random, bool is_rash) {
  Machine* const machine =
      is_rash ? &machine_of(cluster_.node(member)->host()) : machine_that_may_lose(member);
  if (machine == nullptr) return false;
  Server& server = *machine->server;
  server.stop(false);
  const kv::DataDirectory directory = server.settings().directory();
  const bool is_log = part == raft::DamagedPart::kLog;
  const bool is_damaged = is_log ? damage_log(server.disk(), directory.log(), random)
                                 : damage_state(server.disk(), directory.states(), random);
  if (is_damaged) machine->data = Data::kIncomplete;
  if (is_damaged && is_log) give_up_member(*machine);  // so it is a fault if that member takes part again
  server.start();
  return is_damaged;
}

bool Servers::unmount(raft::NodeId member) {
  Machine* const machine = machine_that_may_lose(member);
  if (machine == nullptr || machine->volume) return false;
  machine->volume_member = machine->server->member();
  machine->volume_committed = cluster_.raft().highest_committed();
  const bool has_place = has_data(*machine) && is_named(member);
  give_up_member(*machine);
  machine->volume = replace_disk(*machine);
  machine->volume_has_place = has_place;
  return true;
}

bool Servers::mount_in_time() {
  const auto machine = std::ranges::find_if(machines_, [](const Machine& one) {
    const Node* const successor = one.server->member();
    const bool has_nothing =
        successor == nullptr || (successor->running() && successor->status().last.index == raft::Index());
    return one.volume && one.volume_has_place && one.data == Data::kUsual && has_nothing;
  });
  if (machine == machines_.end()) return false;
  cluster_.coverage().hit(CoverageEvent::kVolumeBackInTime);
  mount(*machine);
  machine->lost_data = false;
  return true;
}

void Servers::mount(Machine& machine) {
  give_up_member(machine);
  machine.server->replace_disk(std::move(machine.volume));
  machine.server->set_member(machine.volume_member);
  const raft::NodeId id = machine.volume_member->self();
  cluster_.bring_back(id);
  lost_.erase(id);
  if (!returned_.contains(id)) return;
  cluster_.raft().record_copy(machine.volume_committed);
  cluster_.raft().forget_promises(id);
}

bool Servers::mount_again() {
  const Node* const leader = cluster_.leader();
  if (leader == nullptr || !complete()) return false;
  const auto machine = std::ranges::find_if(machines_, [&](const Machine& one) {
    return one.volume && leader->machine().was_removed(one.volume_member->self()) && may_lose(one);
  });
  if (machine == machines_.end()) return false;
  mount(*machine);
  machine->data = Data::kOutdated;
  return true;
}

void Servers::interrupt(Random& random, bool empty) {
  std::vector<Machine*> starting;
  for (Machine& machine : machines_) {
    if (machine.server->member() == nullptr && machine.server->participant() != nullptr)
      starting.push_back(&machine);
  }
  if (starting.empty()) return;
  Machine& machine = *random.pick(starting);
  cluster_.coverage().hit(CoverageEvent::kFirstStartInterrupted);
  if (!empty && random.percent(30))
    return machine.server->disk().cut_power(random.below(kFirstStartStepsMax));
  restart(machine);
  // The others may already have founded the cluster with a server that was ready.
  const auto file =
      raft::read_bootstrap_file(kv::MemberFiles(machine.server->settings().directory())).value();
  const bool was_ready = file && !file->state.bootstrappers.empty();
  if (empty && (!was_ready || may_lose(machine))) {
    machine.lost_data = machine.lost_data || was_ready;
    replace_disk(machine);
  }
}

}  // namespace sim
