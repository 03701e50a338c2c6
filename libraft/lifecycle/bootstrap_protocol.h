// How the initial members of a cluster agree that it exists, and on its ID, before Raft starts.
//
// Raft relies on members that never forget their votes. So a member must know whether its empty data
// directory is that of a new cluster, or whether it has lost the data of a cluster that exists. It asks the
// others:
//
// 1. Each initial member draws a random number, the nonce, which identifies its data directory.
// 2. When a member has the nonces of all initial members, it is ready: it stores the list.
// 3. When all of them have reported that they are ready for the same list, a member bootstraps the cluster.
//    The ID of the cluster is a hash of the list, so all members compute the same one.
//
// If the directory of a member is lost in between, the member returns with another nonce, and the others
// become ready for another list. A member that has bootstrapped a cluster never returns to an earlier step.
// So no second cluster can be bootstrapped as long as one bootstrapper still has its directory: that member
// never becomes ready for another list.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "libraft/core/types.h"
#include "libraft/export.h"

namespace raft {

/// An initial member, and the nonce of its data directory.
struct Bootstrapper {
  NodeId member;
  std::uint64_t nonce = 0;

  auto operator<=>(const Bootstrapper&) const = default;
};
/// In ascending order of the members, each of which occurs once.
using Bootstrappers = std::vector<Bootstrapper>;

/// Returns the ID of the cluster that these members bootstrap. It is never 0.
[[nodiscard]] RAFT_EXPORT std::uint64_t cluster_id_of(const Bootstrappers& bootstrappers);

/// What an initial member must remember until it has bootstrapped the cluster.
struct BootstrapState {
  Bootstrapper self;
  Bootstrappers bootstrappers;  ///< those for which it is ready, or which have bootstrapped the cluster;
                                ///< empty: not ready

  bool operator==(const BootstrapState&) const = default;
};

/// What a member tells another one that asks.
struct BootstrapReport {
  std::optional<std::uint64_t> cluster;  ///< the cluster that the member belongs to
  Bootstrapper sender;                   ///< only if it belongs to no cluster
  /// Those for which the member is ready; or, if it belongs to a cluster, those that have bootstrapped it, as
  /// far as it knows.
  Bootstrappers bootstrappers;

  bool operator==(const BootstrapReport&) const = default;
};

/// The part of one initial member. After each call, state() must be made durable before it is reported to
/// anybody, and before the member acts on cluster(). Not thread-safe.
class RAFT_EXPORT BootstrapProtocol {
 public:
  /// `members`: the initial members, including this one. `stored`: the state of an earlier process with the
  /// same data directory, or a new nonce.
  BootstrapProtocol(const std::vector<NodeId>& members, BootstrapState stored);

  /// From now on, `count` members are enough, although the others do not answer. Must be a majority. A member
  /// whose directory was lost could then bootstrap a second cluster together with members that have not been
  /// part of the first one, so this is only safe for the first start.
  void accept(std::size_t count);

  /// The initial member `from` has answered. Each member must be asked again only after it has answered or
  /// the request was given up, and a late answer to such a request must be ignored. So what is known about a
  /// member never becomes older.
  void on_report(NodeId from, const BootstrapReport& report);
  /// The initial member `from` has not answered.
  void on_silence(NodeId from);

  [[nodiscard]] const BootstrapState& state() const { return state_; }
  /// The cluster that this member has bootstrapped.
  [[nodiscard]] std::optional<std::uint64_t> cluster() const;
  /// Whether others have bootstrapped a cluster without this member. It can then only be added to that
  /// cluster, with another ID.
  [[nodiscard]] bool excluded() const;
  /// The members without which the cluster cannot be bootstrapped yet.
  [[nodiscard]] std::vector<NodeId> awaited() const;

 private:
  void advance();
  [[nodiscard]] bool is_ready(const Bootstrapper& bootstrapper) const;

  BootstrapState state_;
  bool is_complete_ = false;
  std::size_t required_;
  std::map<NodeId, std::optional<BootstrapReport>> others_;  // their last answers
};

}  // namespace raft
