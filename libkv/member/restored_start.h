// The first start of a restored member, at which the restored members draw the ID of their cluster and its
// first revision together. Neither can follow from the backup, because a second restore of it must be another
// cluster, with higher revisions. So the values that a restore writes are provisional.
//
// Each member draws a nonce, and proposes a revision by its clock. A majority with the same data then
// bootstraps the cluster as initial members do (libraft/lifecycle/bootstrap_protocol.h), and takes the
// highest of its proposals. A directory enters only one cluster, so at most one gets a majority. That is why,
// unlike an initial member, a restored one may give up a bootstrapper that has fallen silent.
//
// A member that comes later cannot know whether it has voted in that cluster before it was restored again. So
// it is replaced, like one that has lost its disk. But if the cluster has no leader, or has seen this member
// run, it may be the very cluster that the restore is meant to undo, and the member keeps waiting.
#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/directory/member_files.h"
#include "libkv/export.h"
#include "libkv/member/config.h"
#include "libkv/member/member.h"
#include "libraft/lifecycle/bootstrap_protocol.h"
#include "libraft/lifecycle/stage.h"

namespace kv::member {

/// The file `founding` of a restored member (FORMAT.md#the-first-start-after-a-restore).
struct RestoreRecord {
  std::uint64_t source =
      0;           ///< a hash of the restored state and the options; all bootstrappers have the same
  Identity owner;  ///< as the restore has written it
  std::vector<MemberInfo> members;
  std::int64_t revision = 0;    ///< that of the restored state, then this member's proposal, then the result
  bool keeps_cluster = false;   ///< the user has chosen the ID
  bool keeps_revision = false;  ///< the user has chosen the revision
  std::uint64_t nonce = 0;      ///< 0 before the first start
  raft::Bootstrappers
      bootstrappers;  ///< those for which this member is ready, or which have bootstrapped the cluster
  bool is_complete = false;

  /// The ID of the cluster, which is provisional unless `is_complete`.
  [[nodiscard]] std::uint64_t cluster() const;
};

KV_EXPORT std::string encode_restore_record(const RestoreRecord& record);
/// Returns nothing if the directory has no such record. Errors: kCorruption, kMismatch (a later format), kIo.
raft::Result<std::optional<RestoreRecord>> read_restore_record(const MemberFiles& member);

/// The response to raft::PeerRequest::kRestore is this, followed by the list of members.
std::string encode_restore_response(const RestoreRecord& record);

/// Returns by how much a restore at the time `now`, in milliseconds since 1970, increases `revision`. A later
/// restore gets more, also with a clock that is behind the revision.
KV_EXPORT std::int64_t increase_for_restore(std::int64_t revision, std::uint64_t now);

/// Waits for a majority of the restored members, and gives the directory the ID and the revision that they
/// have drawn. It can be repeated after a crash. `config` must have passed prepare_start().
/// Returns kMustRestart if this member is late, so that the next start sets its data aside, and otherwise
/// kDone.
/// Errors: kCancelled (`stop`), kUnavailable (the log or the port is in use), kMismatch, kCorruption, kIo.
raft::Result<raft::Finding> start_restored(const Config& config, const raft::LogSink& log,
                                           const StartProgress& progress, const std::stop_token& stop);

}  // namespace kv::member
