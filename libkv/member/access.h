// Keeps the ports of a member from bypassing logins and client certificates.
//
// Whoever can connect to the peer port as a member gets all keys, so that port must be as well protected as
// the one for clients. The need for a login is part of the replicated state, whereas the ports are settings
// of each member. So they are compared whenever one of them can change: at a start, when a member joins, and
// before authentication is enabled. A member that already serves clients is never stopped for this, because
// all members could stop at once.
#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/member/config.h"
#include "libraft/cluster/config.h"

namespace kv::member {

/// Whether only this machine can connect to the URL.
bool is_local_url(const Url& url);

/// Returns a peer URL beyond loopback at which this member verifies no certificates, unless the network is
/// trusted. Here and below, `config` must have passed apply_rules().
std::optional<Url> open_peer_url(const Config& config);

/// Fails with kInvalidArgument if a port would not give a protection that the settings or the cluster ask
/// for. `has_login`: authentication is enabled. `is_new`: this member is about to bootstrap a cluster.
raft::Result<void> check_ports_protect(const Config& config, bool has_login, bool is_new = false);

/// The response to raft::PeerRequest::kAccess is this, followed by the list of members.
std::string encode_access(const Config& config, bool has_login);

/// For a member that joins `cluster`, and so has no state yet. Asks the peers in the settings.
raft::Result<void> check_ports_for_joining(const Config& config, const raft::ClusterConfig& peers,
                                           std::uint64_t cluster);

/// Returns why authentication must not be enabled. Waits up to two election timeouts for the answers of those
/// `members` that are connected. The others, and releases that cannot answer, are judged by their URLs.
raft::Result<void> check_ports_of_cluster(const Config& config, const raft::ClusterConfig& peers,
                                          const Origin& self, const std::vector<MemberInfo>& members,
                                          const std::function<bool(raft::NodeId)>& is_connected);

/// Passes requests to enable authentication from the threads of clients to that of the member. Thread-safe.
class PortChecks {
 public:
  void add(api::PortsChecked done);
  /// Calls `check` once if any request waits, and gives its result to all of them.
  void answer(const std::function<raft::Result<void>()>& check);
  /// Fails the waiting requests, and all later ones, with kCancelled.
  void close();

 private:
  std::mutex mutex_;  // guards the following members
  std::vector<api::PortsChecked> waiting_;
  bool is_closed_ = false;
};

}  // namespace kv::member
