// The documented interface of libraft.
#include <algorithm>
#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/log/log_store.h"
#include "libraft/net/asio_transport.h"
#include "libraft/node/node.h"
#include "tests/shortage/trial.h"

namespace shortage {
namespace {

using raft::Index;
using raft::NodeId;
using raft::Term;

struct Counter final : raft::MemoryState {
  std::string apply(std::string_view) override { return std::to_string(++value); }
  [[nodiscard]] std::string save() const override { return std::to_string(value); }
  raft::Result<void> load(std::string_view saved) override {
    value = std::stol(std::string(saved));
    return {};
  }

  std::atomic<long> value = 0;
};

/// Stores nothing, so each start applies the whole log.
struct CommandCount final : raft::StateMachine {
  static constexpr raft::EntryId kBase{Index(1), Term(1)};

  [[nodiscard]] raft::EntryId applied() const override { return last; }
  raft::Result<void> apply(std::span<const raft::Entry> entries) override {
    for (const raft::Entry& entry : entries) value += entry.type == raft::EntryType::kCommand ? 1 : 0;
    if (!entries.empty()) last = {entries.back().index, entries.back().term};
    return {};
  }
  [[nodiscard]] raft::Configuration configuration() const override {
    return {.index = kBase.index, .members = {.voters = {NodeId(1)}}};
  }
  [[nodiscard]] std::optional<raft::MembershipTarget> membership_target() const override { return {}; }
  raft::Result<void> sync() override { return not_stored(); }
  raft::Result<std::unique_ptr<raft::SnapshotSource>> open_snapshot() override { return not_stored(); }
  raft::Result<std::unique_ptr<raft::SnapshotSink>> receive_snapshot(const raft::IncomingSnapshot&) override {
    return not_stored();
  }
  raft::Result<void> install(std::unique_ptr<raft::SnapshotSink>) override { return not_stored(); }
  raft::Result<raft::BackgroundWork> background_work() override { return raft::BackgroundWork::kNone; }

  static std::unexpected<raft::Error> not_stored() {
    return raft::fail(raft::ErrorCode::kNotFound, "the count", "is not stored");
  }

  raft::EntryId last = kBase;
  std::atomic<long> value = 0;
};

raft::PeerAddress address_of(const Trial& trial, std::uint64_t id, const char* host = "127.0.0.1") {
  return {NodeId(id), {{host, trial.ports[id - 1]}}};
}

/// Member 1 bootstraps the cluster, and member 2 joins it.
raft::NodeOptions node_options(const Trial& trial, std::uint64_t id) {
  raft::NodeOptions options{.self = NodeId(id),
                            .members = {address_of(trial, 1)},
                            .directory = trial.directory + "/nodes/" + std::to_string(id),
                            .request_timeout = trial.timeout(),
                            .joins = id > 1};
  if (options.joins) options.members.push_back(address_of(trial, id));
  options.replica.tick = std::chrono::milliseconds(10);
  options.replica.core.election_ticks = 25;
  options.replica.core.election_jitter_ticks = 15;
  options.replica.core.heartbeat_ticks = 5;
  options.replica.compaction.entries = 4;
  options.replica.compaction.keep_entries = 1;
  return options;
}

raft::Result<void> count_up(raft::Node& node, long& acknowledged) {
  ASSIGN_OR_RETURN(const std::string value, node.propose("add"));
  RAFT_CHECK(std::stol(value) > acknowledged);
  acknowledged = std::stol(value);
  return {};
}

/// The initial members of a cluster.
class Nodes {
 public:
  Nodes(const Trial& trial, std::size_t count) : trial_(trial), counters_(count), nodes_(count) {}

  /// Starts those that do not run, and waits until the last one has written.
  raft::Result<void> start_and_write() {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (nodes_[i]) continue;
      raft::NodeOptions options = node_options(trial_, i + 1);
      options.members.clear();
      for (std::size_t id = 1; id <= nodes_.size(); ++id) options.members.push_back(address_of(trial_, id));
      options.joins = false;
      options.bootstrap_expect = nodes_.size();
      options.request_timeout = std::chrono::milliseconds(500);  // a change of the leader can lose a command
      counters_[i].value = 0;
      ASSIGN_OR_RETURN(nodes_[i], raft::Node::start(options, counters_[i]));
    }
    return await(trial_, [&] { return count_up(*nodes_.back(), acknowledged_).has_value(); });
  }

  /// Each member leads and writes once.
  raft::Result<void> take_turns() {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      const NodeId next(i + 1);
      RETURN_IF_ERROR(await(trial_, [&] {
        if (nodes_[i]->leader() == next) return count_up(*nodes_[i], acknowledged_).has_value();
        for (const auto& node : nodes_) node->driver().transfer_leadership(node->raft_id(next));
        return false;
      }));
    }
    return {};
  }

  void lose_last_disk() {
    RAFT_CHECK(await(trial_, [&] {
      return std::ranges::all_of(counters_, [&](const Counter& one) { return one.value >= acknowledged_; });
    }));
    nodes_.back().reset();
    std::filesystem::remove_all(node_options(trial_, nodes_.size()).directory);
  }

  raft::Result<void> stop_after(raft::Result<void> result) {
    for (auto& node : nodes_) node.reset();
    return result;
  }

 private:
  const Trial& trial_;
  std::vector<Counter> counters_;
  std::vector<std::unique_ptr<raft::Node>> nodes_;
  long acknowledged_ = 0;
};

raft::Result<std::unique_ptr<raft::AsioTransport>> start_transport(const Trial& trial, std::uint64_t id) {
  raft::AsioTransportOptions options;
  options.self = NodeId(id);
  options.cluster_id = 1;
  options.listen = address_of(trial, id).endpoints;
  options.peers = {address_of(trial, 3 - id, "localhost")};
  options.tls = raft::TlsOptions{.cert_file = trial.certificates + "/server.pem",
                                 .key_file = trial.certificates + "/server.key",
                                 .trusted_ca_file = trial.certificates + "/ca.pem"};
  ASSIGN_OR_RETURN(auto transport, raft::AsioTransport::create(std::move(options)));
  RETURN_IF_ERROR(repeatable(trial, [&] { return transport->start([](NodeId, const auto&) {}); }));
  return transport;
}

}  // namespace

Scenario log_scenario(const Trial& trial) {
  return [&trial, acknowledged = Index(0)]() mutable -> raft::Result<void> {
    const auto payload = std::make_shared<const std::string>(3000, 'x');
    for (const bool has_thread : {false, true}) {
      ASSIGN_OR_RETURN(const auto log, raft::open_log_store({.path = trial.directory + "/log",
                                                             .file_bytes = 4096,
                                                             .has_segment_thread = has_thread}));
      RAFT_CHECK(log->initial_state().last >= acknowledged);
      for (std::uint64_t i = 1; i <= 6; ++i) {
        raft::Entry entry;
        entry.index = Index(log->initial_state().last.value() + i);
        entry.term = Term(1);
        entry.type = raft::EntryType::kCommand;
        entry.payload = payload;
        RETURN_IF_ERROR(log->append({.hard_state = raft::HardState{.term = Term(1)}, .entries = {entry}}));
        acknowledged = entry.index;
      }
      ASSIGN_OR_RETURN(const auto entries,
                       log->read(Index(log->initial_state().base.index.value() + 1), acknowledged, SIZE_MAX));
      RAFT_CHECK(entries.back().index == acknowledged && *entries.front().payload == *payload);
      RETURN_IF_ERROR(log->truncate_prefix({.index = Index(acknowledged.value() - 1), .term = Term(1)}));
    }
    return {};
  };
}

Scenario transport_scenario(const Trial& trial) {
  // Those that have started must connect after the shortage.
  using Kept = std::shared_ptr<raft::AsioTransport>;
  return [&trial, one = Kept(), two = Kept()]() mutable -> raft::Result<void> {
    if (!one) {
      ASSIGN_OR_RETURN(one, start_transport(trial, 1));
    }
    if (!two) {
      ASSIGN_OR_RETURN(two, start_transport(trial, 2));
    }
    RETURN_IF_ERROR(await(trial, [&] { return one->connected(NodeId(2)) && two->connected(NodeId(1)); }));
    one->remove_peer(NodeId(2));
    RETURN_IF_ERROR(one->set_peer({NodeId(2), {{"localhost", two->bound_ports().front()}}}));
    const auto received = [&]() -> std::uint64_t { return two->counters().peers.front().messages_received; };
    return await(trial, [&, before = received()] {
      one->send(NodeId(2), {raft::PeerMessage{.bytes = std::make_shared<const std::string>("message")}});
      return received() > before;
    });
  };
}

Scenario driver_scenario(const Trial& trial) {
  return [&trial, acknowledged = 0L]() mutable -> raft::Result<void> {
    ASSIGN_OR_RETURN(const auto log, raft::open_log_store({.path = trial.directory + "/log",
                                                           .first_base = CommandCount::kBase,
                                                           .file_bytes = 4096,
                                                           .has_segment_thread = true}));
    raft::AsioTransportOptions options;
    options.self = NodeId(1);
    options.listen = address_of(trial, 1).endpoints;
    ASSIGN_OR_RETURN(const auto transport, raft::AsioTransport::create(std::move(options)));
    RETURN_IF_ERROR(transport->start_without_thread([](NodeId, const auto&) {}));
    CommandCount count;
    std::atomic<bool> may_read = false;
    ASSIGN_OR_RETURN(
        const auto driver,
        raft::Driver::start({.self = NodeId(1)}, {log.get(), &count, transport.get(), transport.get()},
                            {.reads_ready = [&](auto) { may_read = true; }}, {}));
    RAFT_CHECK(driver->read(1));
    RETURN_IF_ERROR(await(trial, [&] { return may_read.load(); }));
    RAFT_CHECK(count.value >= acknowledged);
    for (int i = 0; i < 4; ++i) {
      acknowledged = count.value;
      RAFT_CHECK(driver->propose(std::make_shared<const std::string>(3000, 'x')));
      RETURN_IF_ERROR(await(trial, [&] { return count.value > acknowledged; }));
    }
    acknowledged = count.value;
    return {};
  };
}

Scenario node_scenario(const Trial& trial) {
  return [&trial, acknowledged = 0L, last_id = std::uint64_t{1}]() mutable -> raft::Result<void> {
    for (int start = 0; start < 2; ++start) {
      Counter counter;
      ASSIGN_OR_RETURN(const auto node, raft::Node::start(node_options(trial, 1), counter));
      RETURN_IF_ERROR(await(trial, [&] { return node->leader().has_value(); }));
      RETURN_IF_ERROR(node->read([&] { RAFT_CHECK(counter.value >= acknowledged); }));
      for (int i = 0; i < 6; ++i) RETURN_IF_ERROR(count_up(*node, acknowledged));
      // Each start adds a member that never runs, and the next one removes it.
      for (const raft::PeerAddress& member : node->members()) {
        if (member.id != NodeId(1)) RETURN_IF_ERROR(node->remove_member(member.id));
      }
      RETURN_IF_ERROR(node->add_member({NodeId(++last_id), address_of(trial, 2).endpoints}));
    }
    return {};
  };
}

Scenario bootstrap_scenario(const Trial& trial) {
  return [nodes = std::make_shared<Nodes>(trial, 2)] { return nodes->stop_after(nodes->start_and_write()); };
}

Scenario transfer_scenario(const Trial& trial) {
  const auto nodes = std::make_shared<Nodes>(trial, 2);
  RAFT_CHECK(nodes->start_and_write());
  return [nodes] {
    const auto written = nodes->start_and_write();
    return nodes->stop_after(written ? nodes->take_turns() : written);
  };
}

Scenario lost_disk_scenario(const Trial& trial) {
  const auto nodes = std::make_shared<Nodes>(trial, 3);
  RAFT_CHECK(nodes->start_and_write());
  nodes->lose_last_disk();
  return [nodes] { return nodes->stop_after(nodes->start_and_write()); };
}

Scenario growth_scenario(const Trial& trial) {
  return [&trial, acknowledged = 0L, is_added = false]() mutable -> raft::Result<void> {
    Counter first;
    Counter second;
    ASSIGN_OR_RETURN(const auto one, raft::Node::start(node_options(trial, 1), first));
    if (!is_added) {
      RETURN_IF_ERROR(await(trial, [&] { return one->leader().has_value(); }));
      RETURN_IF_ERROR(count_up(*one, acknowledged));
      RETURN_IF_ERROR(one->add_member(address_of(trial, 2)));
      is_added = true;
    }
    ASSIGN_OR_RETURN(const auto two, raft::Node::start(node_options(trial, 2), second));
    return await(
        trial, [&] { return second.value >= acknowledged && two->driver().membership().voters.size() == 2; });
  };
}

}  // namespace shortage
