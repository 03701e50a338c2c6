// The documented interface of libraft. Node also covers Driver.
#include <array>
#include <atomic>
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

raft::PeerAddress address_of(const Trial& trial, std::uint64_t id, const char* host = "127.0.0.1") {
  return {NodeId(id), {{host, trial.ports[id]}}};
}

/// Member 1 bootstraps the cluster, and member 2 joins it.
raft::NodeOptions node_options(const Trial& trial, std::uint64_t id) {
  raft::NodeOptions options{.self = NodeId(id),
                            .members = {address_of(trial, 1)},
                            .directory = trial.directory + "/nodes/" + std::to_string(id),
                            .request_timeout = trial.timeout(),
                            .joins = id > 1};
  if (options.joins) options.members.push_back(address_of(trial, id));
  options.replica.tick = std::chrono::milliseconds(1);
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
    return await(trial, [&] { return one->connected(NodeId(2)) && two->connected(NodeId(1)); });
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
  return [&trial, acknowledged = 0L]() mutable -> raft::Result<void> {
    std::array<Counter, 2> counters;
    std::array<std::unique_ptr<raft::Node>, 2> nodes;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      raft::NodeOptions options = node_options(trial, i + 1);
      options.members = {address_of(trial, 1), address_of(trial, 2)};
      options.joins = false;
      options.request_timeout = std::chrono::milliseconds(500);  // a change of the leader can lose a command
      ASSIGN_OR_RETURN(nodes[i], raft::Node::start(options, counters[i]));
    }
    return await(trial, [&] { return count_up(*nodes[0], acknowledged).has_value(); });
  };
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
