// What an operator does without asking whether the cluster can bear it, and the cleaning up afterwards.
#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "libraft/membership/reconfiguration.h"
#include "tests/sim/cluster/cluster.h"

namespace sim {

bool Servers::mount_any() {
  const auto machine =
      std::ranges::find_if(machines_, [](const Machine& one) { return one.volume != nullptr; });
  if (machine == machines_.end() || machine->data != Data::kUsual || !may_lose(*machine)) return false;
  if (cluster_.node(machine->volume_member->self()) != machine->volume_member)
    return false;  // it runs elsewhere
  mount(*machine);
  return true;
}

void Servers::rotate_addresses(const std::vector<Node*>& members, bool tells_them) {
  // Until a new member has a name, any empty server at its address gets its ID. The manual excludes this
  // (old-first-directory in tests/model/README.md). Forgotten writes can take the name away again.
  const auto is_new = [this](const Node* one) {
    if (cluster_.is_forked() || cluster_.raft().has_forgotten_promises())
      return !raft::is_in(founders_, machine_of(one->host()).number);
    return !cluster_.raft().was_voter(one->self()) && !is_named(one->self());
  };
  if (members.size() > 1 && std::ranges::any_of(members, is_new)) return;
  std::vector<std::string> hosts;
  hosts.reserve(members.size());
  for (const Node* member : members) hosts.push_back(member->host().host());
  if (members.size() == 1) hosts = {name_of(cluster_.next_id())};
  for (std::size_t i = 0; i < members.size(); ++i) {
    Machine& machine = machine_of(members[i]->host());
    cluster_.coverage().hit(CoverageEvent::kAddressChanged);
    restart(machine);
    machine.server->move_to(hosts[(i + 1) % hosts.size()]);
    if (tells_them) machine.peers = Peers::kAllAsExisting;
  }
}

Node& Servers::clone(const Node& member) {
  const Machine& machine = machine_of(member.host());
  Clone& clone =
      clones_.emplace_back(*machine.server, cluster_.next_id(),
                           [this, &machine](kv::member::Config& config) { configure(machine, config); });
  clone.server().start();
  return clone.member();
}

Clone* Servers::clone_at(raft::NodeId address) {
  for (Clone& clone : clones_) {
    if (clone.server().address() == address) return &clone;
  }
  return nullptr;
}

void Servers::stop_clones() {
  for (Clone& clone : clones_) clone.server().stop(false);
}

void Servers::restart_waiting() {
  for (Machine& machine : machines_) {
    const Node* const member = machine.server->member();
    if (is_on(machine) && member != nullptr && !member->running()) restart(machine);
  }
}

bool Servers::restart_stranded() {
  bool has_restarted = false;
  for (Machine& machine : machines_) {
    const Node* const member = machine.server->member();
    if (!is_on(machine) || !machine.joins() || member == nullptr || member->running()) continue;
    const kv::member::Config& config = machine.server->config();
    const auto is_known = [&](const Machine& other) {
      const std::string url = raft::texts(other.server->settings().listen_peer_urls).front();
      const Node* const there = other.server->member();
      return there != nullptr && there->running() &&
             (std::ranges::count(config.join_peers, url) > 0 ||
              config.initial_cluster.contains(other.server->settings().name));
    };
    if (std::ranges::any_of(machines_, is_known)) continue;
    restart(machine);
    has_restarted = true;
  }
  return has_restarted;
}

void Servers::tidy_up() {
  Node* const leader = cluster_.leader();
  if (leader == nullptr || leader->machine().applied().index < leader->status().last.index) return;
  const std::vector<kv::MemberInfo> members = leader->machine().members();
  const auto is_at = [](const kv::MemberInfo& member, const Machine& machine) {
    return member.peer_urls == raft::texts(machine.server->settings().listen_peer_urls);
  };
  for (Machine& machine : machines_) {
    const Node* const own = machine.server->member();
    const bool has_diverged =
        own != nullptr && own->running() && machine.server->participant()->server().has_diverged();
    if (std::exchange(machine.has_diverged, has_diverged) && has_diverged) {
      give_up_member(machine);
      replace_disk(machine);
      return;  // it may have been the leader
    }
    if (!is_on(machine) || (machine.server->member() != nullptr && machine.data != Data::kOutdated)) continue;
    const bool has_place = std::ranges::any_of(members, [&](const kv::MemberInfo& member) {
      return is_at(member, machine) &&
             (cluster_.node(member.id) == nullptr || cluster_.is_retired(member.id));
    });
    // Without data, it has only its settings to find members that have all moved since its start.
    const bool finds_a_member = std::ranges::any_of(cluster_.running(), [&](const Node* member) {
      const auto urls = raft::texts(member->host().settings().listen_peer_urls);
      return std::ranges::any_of(machine.server->config().initial_cluster,
                                 [&](const auto& named) { return named.second == urls; });
    });
    if (!has_place) {
      give_up_member(machine);
      machine.server->stop(false);
      machine.is_off = true;
    } else if ((machine.peers != Peers::kAllAsExisting || !finds_a_member) &&
               machine.data != Data::kSecondCluster) {
      machine.peers = Peers::kAllAsExisting;
      restart(machine);
    }
  }
  for (const kv::MemberInfo& member : members) {
    const bool has_server = std::ranges::any_of(machines_, [&](const Machine& machine) {
      if (const Node* const own = machine.server->member()) return is_on(machine) && own->self() == member.id;
      // After a swap, two lost members can have its address.
      const kv::MemberInfo* const lost =
          raft::find_lost_member(members, raft::texts(machine.server->settings().listen_peer_urls));
      return is_on(machine) && lost != nullptr && (lost->id == member.id || lost->replaces == member.id);
    });
    if (!has_server) cluster_.clients().write(*leader, kv::RemoveMemberOp{member.id}, kSecond);
  }
}

/// A member that was switched off after its removal only counts if a disk may have forgotten that.
bool Servers::awaits_state(const Node& member) {
  return member.running() && member.host().participant()->repairs().fetches_state() &&
         !member.host().participant()->server().has_state();
}

bool Servers::has_lost_majority() {
  const bool may_forget = cluster_.is_forked() || cluster_.raft().has_forgotten_promises();
  const auto is_gone = [&](raft::NodeId id) {
    const Node* const member = cluster_.node(id);
    return lost_.contains(id) || member == nullptr || (may_forget && cluster_.is_retired(id)) ||
           awaits_state(*member);
  };
  // A reverted member votes only when it has heard from all voters that it or the others know.
  const auto knows_lost_voter = [&](const Node* member) {
    const raft::Membership& members = member->membership();
    return std::ranges::any_of(members.voters, is_gone) || std::ranges::any_of(members.outgoing, is_gone);
  };
  const auto is_lost = [&](raft::NodeId id) {
    const Node* const member = cluster_.node(id);
    // Nor does it vote if it has seen the log of another one before that was reverted too.
    const auto blocks_it = [&](const Node* other) {
      return knows_lost_voter(other) || (other != member && other->status().is_reverted);
    };
    // A sole voter that knows of its revert does not elect itself, so it needs another candidate.
    const auto can_campaign = [&](const Node* other) {
      return other != member && other->membership().is_voter(other->self());
    };
    return is_gone(id) || (member->running() && member->status().is_reverted &&
                           (std::ranges::any_of(cluster_.running(), blocks_it) ||
                            std::ranges::none_of(cluster_.running(), can_campaign)));
  };
  const auto lacks_majority = [&](const raft::Membership& members) {
    return std::ranges::any_of(std::array{&members.voters, &members.outgoing}, [&](const auto* voters) {
      return !voters->empty() &&
             2 * static_cast<std::size_t>(std::ranges::count_if(*voters, is_lost)) >= voters->size();
    });
  };
  const raft::Configuration committed = cluster_.raft().committed_configuration();
  return lacks_majority(committed.members) ||
         std::ranges::any_of(cluster_.running(), [&](const Node* member) {
           const raft::Configuration& newest = member->core().shared().configurations.newest();
           return (may_forget || newest.index >= committed.index) && lacks_majority(newest.members);
         });
}

std::vector<Server*> Servers::stop_all() {
  std::vector<Server*> stopped;
  for (Machine& machine : machines_) {
    if (is_on(machine)) stopped.push_back(machine.server.get());
    if (const Node* const member = machine.server->member()) cluster_.retire(member->self());
    machine.server->stop(false);
    machine.is_off = true;
  }
  return stopped;
}

void Servers::start_recovered(Node& member, std::uint64_t cluster) {
  was_recovered_ = true;
  cluster_id_ = cluster;
  Machine& machine = machine_of(member.host());
  machine.is_off = false;
  machine.data = Data::kUsual;
  cluster_.bring_back(member.self());
  machine.server->start();
}

void Servers::start_empty(Server& server) {
  Machine& machine = machine_of(server);
  const bool names_a_member = std::ranges::any_of(machines_, [this](const Machine& one) {
    return is_on(one) && raft::is_in(founders_, one.number) && one.server->host() == name_of(one.number);
  });
  // A token is valid for one cluster only.
  if (machine.peers == Peers::kAllWithToken || (machine.peers == Peers::kFounders && !names_a_member))
    machine.peers = Peers::kAllAsExisting;
  machine.is_off = false;
  give_up_member(machine);
  replace_disk(machine);
}

}  // namespace sim
