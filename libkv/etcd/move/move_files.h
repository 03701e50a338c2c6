// The files of a move from etcd in a data directory, and the way back.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "libkv/directory/data_directory.h"
#include "libkv/etcd/move/convert.h"

namespace kv::move {

struct MoveFiles {
  explicit MoveFiles(const DataDirectory& data);

  DataDirectory directory;
  std::string converted;  ///< the state, until it is known whether the cluster starts from it
  std::string record;     ///< the name of DataDirectory::move_file() after the move
  std::string etcd_states;
  std::string etcd_log;
};

/// Waits until no other process orders or converts in this directory, and keeps them from it while the result
/// exists.
raft::Result<std::shared_ptr<void>> lock_move(const std::string& root);
/// Shows that a member is waiting for the others, while the result exists.
raft::Result<std::shared_ptr<void>> lock_waiting(const DataDirectory& directory);

/// Checks that etcd's log is there, and that there is space for a copy of its data.
raft::Result<void> check_etcd_files(const MoveFiles& files);
/// Fails with kMismatch if etcd has served in the directory of a member of kvd.
raft::Result<void> check_etcd_has_not_served(const DataDirectory& directory);

/// Describes a conversion and the way back, in several lines.
std::string describe_conversion(const MoveFiles& files, const EtcdMember& etcd, const Converted& converted);
/// The same for the last one that was recorded, unless etcd's files are in their place.
KV_EXPORT std::optional<std::string> describe_conversion(const DataDirectory& directory);

/// Makes the converted state that of the member, unless this was done before an interruption.
raft::Result<void> adopt_state(const MoveFiles& files, raft::Index applied);
raft::Result<void> remove_converted(const MoveFiles& files);

/// Puts the files of etcd back in their place, and cancels an ordered move. The data of kvd stays, but kvd no
/// longer starts with it. Can be repeated, also where nothing was moved. Returns what was done, in several
/// lines. Errors: kUnavailable (kvd is running), kNotFound (etcd's files are not there), kMismatch,
/// kCorruption, and those of the disk.
KV_EXPORT raft::Result<std::string> move_back(const std::string& data_dir);

}  // namespace kv::move
