// The file `founding` in the data directory of an initial member: what it must remember while the cluster is
// being bootstrapped (libraft/lifecycle/bootstrap_protocol.h), and later who has bootstrapped it
// (libraft/cluster/FORMAT.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/base/text_record.h"
#include "libraft/cluster/config.h"
#include "libraft/cluster/member_list.h"
#include "libraft/core/membership.h"
#include "libraft/export.h"
#include "libraft/lifecycle/bootstrap_protocol.h"

namespace raft {

/// The member of another Raft system whose data this one has converted, as kvd does with that of etcd.
struct ImportedLog {
  std::uint64_t cluster = 0;
  EntryId last;         ///< of its log
  Index converted;      ///< the last entry that the converted state has applied
  Bootstrappers newer;  ///< those whose data is preferred to that of this member

  bool operator==(const ImportedLog&) const = default;
};

struct BootstrapFile {
  /// A hash of the options that describe the initial cluster. With other options, the bootstrap begins again.
  std::uint64_t options = 0;
  /// The initial members, with their IDs and peer URLs.
  std::vector<MemberInfo> members;
  BootstrapState state;
  std::optional<ImportedLog> imported;

  bool operator==(const BootstrapFile&) const = default;
};

/// Returns nothing if the file does not exist, is damaged, or was written by a newer version. It is then as
/// if the data directory had been lost before the cluster was bootstrapped, which is safe. A file that cannot
/// be read is an error.
RAFT_EXPORT Result<std::optional<BootstrapFile>> read_bootstrap_file(const MemberDirectory& directory);
RAFT_EXPORT Result<void> write_bootstrap_file(const MemberDirectory& directory, const BootstrapFile& file);

/// These two write and read the lines `member` and `bootstrapper`, which the record of a restore has too.
RAFT_EXPORT std::string member_lines(const std::vector<MemberInfo>& members,
                                     const Bootstrappers& bootstrappers);
RAFT_EXPORT void read_member_lines(const TextRecord& record, std::vector<MemberInfo>& members,
                                   Bootstrappers& bootstrappers);

/// Returns the members from which the owner of the directory creates its first state. Empty unless it has
/// bootstrapped its cluster without data: the first state of all others comes from a leader, a backup or an
/// import.
std::vector<MemberInfo> members_of_first_state(BootstrapFile file, const Identity& owner);
RAFT_EXPORT Result<std::vector<MemberInfo>> members_of_first_state(const MemberDirectory& directory,
                                                                   const Identity& owner);

/// Returns the member that a data directory with this identity belongs to, even if the settings for the first
/// start have changed since.
MemberList bootstrapped_member_list(BootstrapFile file, const Identity& identity);

}  // namespace raft
