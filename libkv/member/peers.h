// What this member knows about the others: their addresses, which the transport needs, and their names and
// the state of the connections, which appear in the log and the metrics.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libkv/api/metrics.h"
#include "libkv/machine/member_info.h"
#include "libkv/member/config.h"
#include "libkv/member/member_list.h"
#include "libkv/server/replica_server.h"
#include "libraft/base/log_event.h"
#include "libraft/net/asio_transport.h"

namespace kv::member {

class Peers {
 public:
  using Clock = std::chrono::steady_clock;

  /// `transport` knows the addresses in `member_list`. `urls_changed`: the options have new peer URLs for
  /// this member. Everything passed by reference except `member_list` must exist longer than this object.
  Peers(const Config& config, const MemberList& member_list, bool urls_changed,
        raft::PeerTransport& transport, raft::LogSink log);

  /// Gives the transport the addresses of these members, and removes all other peers. Any thread may call it,
  /// but only one at a time.
  void connect(const std::vector<kv::MemberInfo>& members);

  /// An unknown server has connected. Thread-safe.
  void on_unknown_peer() { must_ask_ = true; }
  /// While a member is down, others can join the cluster, and even lead it. It cannot learn of them from the
  /// log, because it must answer them to receive it. So if an unknown server has connected, or there is no
  /// leader, it asks the `known` members and those in the settings. Waits for them only for a moment.
  void look_up(ReplicaServer& server, const std::vector<kv::MemberInfo>& known, Clock::time_point now);

  /// Logs the name and the peer URLs of each member once, and again after a change. Other log lines only have
  /// its ID.
  void log_names(const std::vector<kv::MemberInfo>& members);

  /// Warns once a minute while the cluster has a URL for this member whose scheme it does not listen on.
  void check_own_schemes(const std::vector<kv::MemberInfo>& members, Clock::time_point now);

  [[nodiscard]] std::vector<kv::api::PeerMetrics> metrics() const;
  void observe_round_trips(kv::api::Metrics& metrics) const;

 private:
  kv::MemberInfo with_configured_urls(kv::MemberInfo member, const std::vector<kv::MemberInfo>& table) const;

  const Config& config_;
  const std::uint64_t cluster_;
  const raft::NodeId self_;
  const bool urls_changed_;
  raft::PeerTransport& transport_;
  const raft::LogSink log_;
  std::set<raft::NodeId> connected_;                  // peers that transport_ has an address of
  std::map<raft::NodeId, std::string> logged_names_;  // last line that log_names() wrote for each member
  std::atomic<bool> must_ask_ = false;
  Clock::time_point led_at_ = config_.environment.now();  // when there last was a leader
  Clock::time_point next_lookup_;
  Clock::time_point next_scheme_warning_;
  std::optional<MemberListQuery> lookup_;  // while requests are in progress
};

}  // namespace kv::member
