// Decides which servers count as members of a cluster whose clients need a login or a certificate.
//
// Whoever is accepted as a member gets all data, so the peer port must be as well protected as the port for
// clients. An address proves nothing, because any server can take it while its member is down. Therefore each
// member has a key pair, the member table has the public keys, and both ends of a connection sign a challenge
// (libraft/net/handshake.h). This class compares the key that a peer has proved with the table.
//
// The table cannot always tell. A member that has just been added has no key in it yet, so it is recognised
// by its address: its key is the one that answers when this member calls it there. And a member that was down
// lacks the rows of those that were added meanwhile, one of which may be the leader. It accepts their keys
// from the signed list of a member that it does know. One that has no table at all, because it joins or has
// lost its state, begins with the first list that says that the cluster is closed.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libraft/core/membership.h"
#include "libraft/export.h"
#include "libraft/net/handshake.h"

namespace raft {

/// What the settings of a member say about its peers. By default, everybody is admitted.
struct AdmissionRules {
  bool trusts_network = true;
  bool needs_certificate = false;  ///< clients do
  bool listens_locally = false;    ///< no other machine can reach the peer port
  /// Returns the command with which an administrator admits a server in the place of a member.
  std::function<std::string(const MemberInfo&)> replace_command;
  std::string trust_option;  ///< the name of the setting `trusts_network`
};

/// What the applied state says.
struct AdmissionFacts {
  std::function<bool()> needs_login;
  /// False while members may run a release that has no keys.
  std::function<bool()> stores_keys;
  std::function<std::vector<MemberInfo>()> members;
  std::function<std::vector<NodeId>()> removed_members;
  std::function<Membership()> configuration;
};

/// Thread-safe, and takes no lock but its own, so the transport may call it. Uses no clock.
class RAFT_EXPORT Admission {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// A server that was refused counts as waiting for this time. It tries again about once a second.
  static constexpr std::chrono::seconds kWaitingTime{5};

  Admission(AdmissionRules rules, AdmissionFacts facts);

  /// Whether strangers must be kept out, once clients need a login if they do not already.
  [[nodiscard]] bool would_check() const;
  /// Whether strangers must be kept out now.
  [[nodiscard]] bool is_closed() const;

  /// Returns why a connection to or from this peer must be closed, if it must.
  [[nodiscard]] std::optional<Refusal> check_peer(const PeerProof& peer, Time now);

  /// A server with an empty data directory, which `nonce` identifies, asks for the place of `lost`. Returns
  /// why it cannot have it without an administrator, or an empty string. `server.member` does not count.
  [[nodiscard]] std::string check_replacement(const MemberInfo& lost, const PeerProof& server,
                                              std::uint64_t nonce, Time now);
  /// The members of which check_replacement() needs to know the nonce at their address. The owner asks there,
  /// and calls found_at_address().
  [[nodiscard]] std::set<NodeId> take_members_to_ask();
  void found_at_address(NodeId member, std::uint64_t nonce);

  /// A server at `url` has sent its member table. Takes the keys from it if that server is a member. Returns
  /// whether the addresses in it may be used.
  [[nodiscard]] bool learn(const PeerProof& sender, const std::string& url,
                           const std::vector<MemberInfo>& listed, bool says_closed = false);
  /// The member table has changed. A removed member loses its row, but needs its key for a little longer.
  void remember(const std::vector<MemberInfo>& members);

  /// A server that was not believed has named this member of the cluster.
  void note_claim(NodeId id);
  /// One of those that the table has never had. That proves nothing, but it may be the only sign that the
  /// table is from an old copy.
  [[nodiscard]] std::optional<NodeId> unknown_member() const;

  /// The members in whose place a server with an unknown key is waiting.
  [[nodiscard]] std::vector<NodeId> waiting(Time now) const;

 private:
  template <class Value>
  void set_within_limit(std::map<NodeId, Value>& map, NodeId id, Value value) const;
  [[nodiscard]] bool was_member(NodeId id) const;
  [[nodiscard]] bool checks_handshakes() const;
  [[nodiscard]] std::optional<Refusal> judge(const PeerProof& peer, const std::vector<MemberInfo>& members);

  const AdmissionRules rules_;
  const AdmissionFacts facts_;
  std::atomic<bool> was_told_closed_ = false;  // by a list, while this member had no table
  mutable std::mutex mutex_;  // guards the following members, each of which has at most kMembersMax entries
  std::map<NodeId, std::string>
      answered_;  // the last key that each member has had at its address, or in its row
  std::map<NodeId, std::string> learned_;  // from the lists of others; empty for a member without a key
  std::map<NodeId, Time> refused_at_;
  std::map<NodeId, std::uint64_t> nonces_;  // see found_at_address()
  std::set<NodeId> to_ask_;
  std::optional<NodeId> unknown_;  // the last one
};

}  // namespace raft
