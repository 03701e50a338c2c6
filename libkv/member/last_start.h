// The file `last-start` in the data directory: the name and the peer URLs that this member was configured
// with at its last start.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "libkv/member/config.h"
#include "libraft/base/result.h"
#include "libraft/core/membership.h"

namespace kv::member {

/// Distinguishes a change of the options, which must be announced to the cluster, from a change by `kvctl
/// member update`, which an outdated configuration must not undo.
struct LastStart {
  std::string name;  ///< empty after a recovery
  raft::OwnPeerUrls peer_urls;

  bool operator==(const LastStart&) const = default;
};

/// Returns nothing if the file does not exist, and kMismatch if it is damaged or was written by a newer
/// version.
raft::Result<std::optional<LastStart>> read_last_start(const DataDirectory& directory);
raft::Result<void> write_last_start(const DataDirectory& directory, const LastStart& start);

/// Returns what to save for this start. `known`: the peer URLs that the cluster has for this member,
/// according to the log entries that have been applied here.
LastStart make_last_start(const std::optional<LastStart>& last, const Config& config,
                          const std::vector<std::string>& known);

/// Returns kMismatch if the options are not those of the member that owns the data directory. `name` and
/// `peer_urls` are those of the owner. One of the two may have changed since the last start, but not both.
/// An owner without a name fits all options.
raft::Result<void> check_owner(const std::string& name, const std::vector<std::string>& peer_urls,
                               const Config& config);

/// Returns kMismatch if --token is for another member than `identity`, which owns the data directory.
raft::Result<void> check_join_token(const Config& config, const Identity& identity);

/// Returns whether these are the peer URLs of a member that was restored or started without any.
bool are_default_urls(const std::vector<std::string>& peer_urls);

}  // namespace kv::member
