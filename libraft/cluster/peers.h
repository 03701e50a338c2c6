// The peer port of a member, and how it finds the addresses of the others.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libraft/base/log_event.h"
#include "libraft/cluster/admission.h"
#include "libraft/cluster/config.h"
#include "libraft/cluster/member_list.h"
#include "libraft/cluster/peer_poll.h"
#include "libraft/core/membership.h"
#include "libraft/export.h"
#include "libraft/net/asio_transport.h"

namespace raft {

/// The options for the connections to peers. Returns kInvalidArgument if a peer URL is invalid.
RAFT_EXPORT Result<AsioTransportOptions> transport_options(const ClusterConfig& config,
                                                           const MemberList& member_list, LogSink log);
/// Creates the transport. An error about an address names the setting.
RAFT_EXPORT Result<std::unique_ptr<PeerTransport>> bind_peer_port(const ClusterConfig& config,
                                                                  AsioTransportOptions options);
/// Binds the port for as long as the result exists.
RAFT_EXPORT Result<std::unique_ptr<PeerTransport>> check_peer_port(const ClusterConfig& config,
                                                                   const LogSink& log);

class RAFT_EXPORT Peers {
 public:
  using Clock = std::chrono::steady_clock;
  using Found = std::function<void(NodeId member, const std::vector<std::string>& urls)>;

  /// The time between lookups, and without a leader before the first one.
  static constexpr std::chrono::seconds kLookupInterval{5};

  /// `transport` knows the addresses in `member_list`. `urls_changed`: the options have new peer URLs for
  /// this member. Everything passed by reference except `member_list` must exist longer than this object.
  Peers(const ClusterConfig& config, const MemberList& member_list, bool urls_changed,
        PeerTransport& transport, LogSink log);

  /// Gives the transport the addresses of these members, and removes all other peers. Any thread may call it,
  /// but only one at a time.
  void connect(const std::vector<MemberInfo>& members);

  /// An unknown server has connected. Returns whether it is the first since the last lookup. Thread-safe.
  bool on_unknown_peer() { return !must_ask_.exchange(true); }
  [[nodiscard]] bool is_looking_up() const { return must_ask_ || lookup_.has_value(); }
  /// While a member is down, others can join the cluster, and even lead it. It cannot learn of them from the
  /// log, because it must answer them to receive it. So if an unknown server has connected, or there is no
  /// leader, it asks the `known` members and those in the settings. Waits for them only for a moment.
  void look_up(bool has_leader, const Found& found, Admission& admission,
               const std::vector<MemberInfo>& known, Clock::time_point now);

  /// Logs the name and the peer URLs of each member once, and again after a change. Other log lines only have
  /// its ID.
  void log_names(const std::vector<MemberInfo>& members);

 private:
  void seek_displaced(const std::vector<MemberInfo>& known, Clock::time_point now);
  [[nodiscard]] bool verifies_certificate_at(const std::string& url) const;
  MemberInfo with_configured_urls(MemberInfo member, const std::vector<MemberInfo>& table) const;

  const ClusterConfig& config_;
  const std::uint64_t cluster_;
  const NodeId self_;
  const bool urls_changed_;
  PeerTransport& transport_;
  const LogSink log_;
  std::set<NodeId> connected_;                  // peers that transport_ has an address of
  std::map<NodeId, std::string> logged_names_;  // last line that log_names() wrote for each member
  std::atomic<bool> must_ask_ = false;
  Clock::time_point led_at_ = config_.now();  // when there last was a leader
  Clock::time_point next_lookup_;
  Clock::time_point next_search_ = config_.now() + kLookupInterval;
  std::map<std::string, NodeId> sought_;  // by URL, if the lookup is that of seek_displaced()
  std::uint64_t nonce_ = 0;               // of the lookup
  std::optional<PeerPoll> lookup_;        // while requests are in progress
};

}  // namespace raft
