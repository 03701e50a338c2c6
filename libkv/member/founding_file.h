// The file `founding` in the data directory of an initial member: what it must remember while the cluster is
// being founded (libraft/founding), and later who has founded it (FORMAT.md).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libkv/machine/member_info.h"
#include "libraft/base/result.h"
#include "libraft/founding/founding.h"

namespace kv::member {

/// The member of etcd whose data was converted (move.h).
struct EtcdOrigin {
  std::uint64_t cluster = 0;
  raft::EntryId last;     ///< of its log
  raft::Index converted;  ///< the last entry that the converted state has applied
  raft::Founders newer;   ///< those whose data is preferred to that of this member

  bool operator==(const EtcdOrigin&) const = default;
};

struct FoundingFile {
  /// A hash of the options that describe the initial cluster. With other options, the founding begins again.
  std::uint64_t options = 0;
  /// The initial members, with their IDs and peer URLs.
  std::vector<kv::MemberInfo> members;
  raft::FoundingState state;
  std::optional<EtcdOrigin> etcd = {};

  bool operator==(const FoundingFile&) const = default;
};

/// Returns nothing if the file does not exist, is damaged, or was written by a newer version. It is then as
/// if the data directory had been lost before the cluster was founded, which is safe.
std::optional<FoundingFile> read_founding_file(const DataDirectory& directory);
raft::Result<void> write_founding_file(const DataDirectory& directory, const FoundingFile& file);

/// Returns the members from which the owner of the directory creates its first state. Empty unless it has
/// founded its cluster without data: the first state of all others comes from a leader, a backup or etcd.
KV_EXPORT std::vector<kv::MemberInfo> members_of_first_state(const DataDirectory& directory,
                                                             const Identity& owner);

}  // namespace kv::member
