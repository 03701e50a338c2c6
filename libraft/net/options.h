// The options of a transport: its identity, its addresses, its peers and its limits.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/log_sink.h"
#include "libraft/base/url.h"
#include "libraft/core/types.h"
#include "libraft/net/handshake.h"
#include "libraft/socket/endpoint.h"
#include "libraft/socket/tls_options.h"

namespace raft {

/// The endpoints on which a member listens for its peers. If there are several, they are tried in turn. Host
/// names are resolved again for each attempt; while the name server does not respond, its last answer is
/// used.
struct PeerAddress {
  NodeId id;
  std::vector<Endpoint> endpoints;

  bool operator==(const PeerAddress&) const = default;
};

struct RAFT_EXPORT TransportLimits {
  /// Maximum size of the encoded messages that wait for one peer or are being written to it. A larger message
  /// is sent if no other is waiting. The default holds all that kvd or a Node proposes at a time, and the
  /// largest proposal besides.
  std::size_t queue_bytes_max = (40U << 20U) + kPayloadBytesMax;
  /// Maximum number of messages that wait for one peer or are being written to it.
  std::size_t queue_messages_max = 16384;
  /// Maximum number of accepted connections, including those in the handshake.
  std::size_t connections_max = 256;
  /// See ListenerOptions::descriptors_max.
  int descriptors_max = std::numeric_limits<int>::max();
  /// Time limit for connecting to a peer, up to its hello, and separately for the DNS lookup.
  std::chrono::milliseconds connect_timeout{5000};
  /// Time limit for the hello of a peer that has connected to this member.
  std::chrono::milliseconds handshake_timeout{5000};
  /// A connection is closed if an incomplete frame does not continue, or if no data can be sent, for this
  /// time. The check runs at intervals of the same length, so it may take up to twice as long.
  std::chrono::milliseconds stall_timeout{10000};
  /// A connection is closed if the other machine does not acknowledge data for this time (TCP_USER_TIMEOUT),
  /// or does not respond to TCP keepalive probes.
  std::chrono::milliseconds tcp_user_timeout{5000};
  /// Delay before the first reconnect. It doubles with each failure, up to reconnect_delay_max. Each delay is
  /// shortened by a random part of up to one half. It does not grow while a port on this machine is closed.
  std::chrono::milliseconds reconnect_delay_min{20};
  std::chrono::milliseconds reconnect_delay_max{1000};
  /// A connection is closed if the peer confirms nothing that was sent on it for this time, plus twice the
  /// round trip. For repeated failures, and for entries and snapshots that TCP is retransmitting, the time
  /// grows up to stall_timeout.
  std::chrono::milliseconds silence_timeout{2000};

  /// Multiplies the timeouts, which suit an election timeout of up to 1 s, for a longer one.
  void scale_to(std::chrono::milliseconds election_timeout);

  /// Returns a description of each invalid value; empty if all are valid.
  [[nodiscard]] std::vector<std::string> validate() const;
};

/// Whether a connection with these options only succeeds if the other end has the certificate of a peer.
inline bool verifies_peers(const std::optional<TlsOptions>& tls) {
  return tls && tls->client_cert_auth && !tls->skip_verification;
}

struct AsioTransportOptions {
  NodeId self;
  std::uint64_t cluster_id = 0;    ///< 0: none yet; connections of members are refused
  std::vector<Endpoint> listen;    ///< port 0 selects a free port, see AsioTransport::bound_ports
  std::vector<PeerAddress> peers;  ///< can be changed later: AsioTransport::set_peer, remove_peer
  TransportLimits limits;
  std::optional<TlsOptions> tls;  ///< for both directions: at all endpoints, and at https URLs
  /// With tls->client_cert_auth: only accept certificates that are valid for the host in one of the addresses
  /// of the peers. Otherwise, and with tls->allowed_uris, every certificate is accepted that satisfies `tls`.
  bool verify_peer_hosts = true;
  std::uint64_t random_seed = 0;  ///< for the random part of reconnect delays
  /// Returns the response to a node that requests the list of members (libraft/net/member_list.h), at most
  /// kMemberListBytesMax. The body of the request has not been checked. Null: such requests are not answered.
  /// Called on the I/O thread.
  std::function<std::string(std::string_view request)> member_list;
  /// Returns true if the member was removed from the cluster permanently. Its connections are then refused
  /// with this reason. Null: no member was removed. Called on the I/O thread.
  std::function<bool(NodeId)> is_removed;
  /// Called when a peer refuses a connection because this member was removed from the cluster. Called on the
  /// I/O thread; must not block.
  std::function<void(const std::string& reason)> on_removed;
  /// Called when a node connects that is not one of the peers, or whose certificate belongs to none of them.
  /// It may be a member that was added or has moved without this member having learned of it. Null: nothing
  /// happens. Called on the I/O thread; must not block.
  std::function<void()> on_unknown_peer;
  LogSink log;  ///< called by create() and on the I/O thread; null: nothing is logged
  /// Called when a member of another cluster has tried to reach its peer `wanted` here. Like on_unknown_peer.
  std::function<void(std::uint64_t cluster, NodeId wanted)> on_other_cluster = {};
  /// Returns whether this member is the leader, and its peers are the current members. Null: it never is.
  /// Called on the I/O thread.
  std::function<bool()> is_leader = {};
  /// Called in addition to on_other_cluster if that member has said that it is such a leader.
  std::function<void(std::uint64_t cluster, NodeId wanted)> on_other_leader = {};
  /// If there are any, they replace `listen`, and the scheme of each decides whether it uses TLS. An address
  /// that has both schemes accepts both.
  std::vector<Url> listen_urls = {};
  /// If there are any, they replace `peers`. See AsioTransport::set_peer_urls.
  std::map<NodeId, std::vector<Url>> peer_urls = {};
  /// At which the others reach this member. If there are any, it checks that its certificate is valid there.
  std::vector<Url> advertised_urls = {};
  /// With which this member proves who it is, to peers that have a key too.
  std::optional<MemberKey> key = {};
  /// Returns why a peer must be refused, if it must. Called on the I/O thread after each handshake, and again
  /// about as often as a connection is pinged. Null: all are admitted.
  std::function<std::optional<Refusal>(const PeerProof&)> check_peer = {};
  /// If not null, it is called in place of `member_list` for a node whose certificate was verified.
  std::function<std::string(std::string_view request)> member_list_with_certificate = {};
  /// Called with both member IDs in a hello of this cluster that is refused, for whatever reason.
  std::function<void(NodeId)> on_refused_id = {};
  /// Called before on_other_cluster with the peer URLs of that member, if it has sent any.
  std::function<void(std::uint64_t cluster, const std::vector<Url>& urls)> on_other_urls = {};
};

}  // namespace raft
