// What this member knows about the others: their addresses, which the transport needs, and their names and
// the state of the connections, which appear in the log and the metrics.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "libkv/api/metrics.h"
#include "libkv/machine/member_info.h"
#include "libkv/member/config.h"
#include "libkv/member/member_list.h"
#include "libraft/base/log_event.h"
#include "libraft/net/asio_transport.h"

namespace kv::member {

class Peers {
 public:
  /// `transport` knows the addresses in `member_list`. `urls_changed`: the options have new peer URLs for
  /// this member. Everything passed by reference except `member_list` must exist longer than this object.
  Peers(const Config& config, const MemberList& member_list, bool urls_changed,
        raft::PeerTransport& transport, raft::LogSink log);

  /// Gives the transport the current addresses of the other members, and removes all other peers. `members`
  /// is the member table of this member. Thread-safe.
  void connect(const std::vector<kv::MemberInfo>& members);
  /// The same for members and peer URLs that only another member knows yet. They are kept until the table of
  /// this member has a new entry for the member in question. Thread-safe.
  void add(const std::vector<kv::MemberInfo>& members);

  /// Logs the name and the peer URLs of each member once, and again after a change. Other log lines only have
  /// its ID.
  void log_names(const std::vector<kv::MemberInfo>& members);

  [[nodiscard]] std::vector<kv::api::PeerMetrics> metrics() const;
  void observe_round_trips(kv::api::Metrics& metrics) const;

 private:
  kv::MemberInfo with_configured_urls(kv::MemberInfo member) const;
  void update_transport();

  const Config& config_;
  const raft::NodeId self_;
  const bool urls_changed_;
  raft::PeerTransport& transport_;
  const raft::LogSink log_;
  std::mutex mutex_;                                  // guards table_, reported_, connected_
  std::vector<kv::MemberInfo> table_;                 // as passed to connect(), or known at the start
  std::vector<kv::MemberInfo> reported_;              // as passed to add()
  std::set<raft::NodeId> connected_;                  // peers that transport_ has an address of
  std::map<raft::NodeId, std::string> logged_names_;  // last line that log_names() wrote for each member
};

}  // namespace kv::member
