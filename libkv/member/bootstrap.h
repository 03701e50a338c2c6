// Whether a member without data may help to create a cluster.
//
// An empty data directory is that of a new member, or that of one whose disk is lost or not mounted. The
// members tell these apart by asking each other (libraft/lifecycle/bootstrap_protocol.h). That fails if
// nobody who has data is asked, and the result would be an empty store in place of the real one. So a member
// only waits for a cluster that exists:
//   - if its directory shows that a member has run there;
//   - if it lists only itself, although a cluster may have grown from it, unless it is told that this is the
//     first start. kubeadm never says so, and Config::follows_etcd therefore counts as that.
#pragma once

#include <optional>
#include <string>

#include "libkv/export.h"
#include "libkv/member/config.h"

namespace kv::member {

struct BootstrapObjection {
  std::string text;  ///< with the remedies
  /// Waiting would not help, because the member has nobody to ask, and its data is probably on this machine.
  bool is_refusal = false;
};

/// Returns nothing if the member may create a cluster, or if its start would not try to. `config` must have
/// passed apply_rules().
KV_EXPORT std::optional<BootstrapObjection> judge_bootstrap(const Config& config);
/// Fails with kMismatch if the result of that is a refusal.
raft::Result<void> check_bootstrap(const Config& config);

}  // namespace kv::member
