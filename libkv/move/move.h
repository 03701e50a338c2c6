// A move from etcd (libkv/etcd/FORMAT.md): reads the files of its member, converts them to a state of kvd,
// and keeps them in the data directory for the way back.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/auth/auth_table.h"
#include "libkv/directory/data_directory.h"
#include "libkv/etcd/log_reader.h"
#include "libkv/machine/command.h"
#include "libraft/core/membership.h"

namespace kv::move {

struct EtcdPeer {
  std::string name;  ///< empty if the member has never started
  std::vector<std::string> urls;
};

struct EtcdMember {
  std::string path;  ///< of the database
  std::uint64_t cluster = 0;
  std::uint64_t id = 0;
  /// By their IDs, after all changes in the log. The member itself is missing if it is a learner or was
  /// removed.
  std::map<std::uint64_t, EtcdPeer> voters;
  raft::EntryId last;                 ///< of the log
  std::vector<std::string> requests;  ///< in the log after those that the database contains
};

/// Reads the files as etcd would at its next start. `states` is the directory member/snap. While etcd is
/// running, the result may be inconsistent.
/// Errors: kNotFound (no database or no log), kCorruption (also if the log does not continue the database),
/// kIo.
raft::Result<EtcdMember> read_etcd_member(const std::string& states, const std::string& log);

/// Checks that etcdutl has restored the directory as the only member of a cluster, and that etcd has not
/// served from it since. etcd cannot start while the result exists. Changes nothing.
/// Errors: kMismatch, and those of read_etcd_member().
KV_EXPORT raft::Result<bbolt::Database> lock_restored_member(const DataDirectory& directory);

/// The term of the log entries in which the commands must be applied.
inline constexpr raft::Term kConvertedTerm{1};

/// Translates an etcdserverpb.InternalRaftRequest. Returns nothing if it cannot change keys, leases,
/// alarms, users or roles. The command has a principal if etcd checks the permissions when it applies the
/// request. Errors: kCorruption.
raft::Result<std::optional<Command>> command_of(std::string_view request);

struct Converted {
  std::int64_t stored_revision = 0;  ///< of etcd's database
  std::uint32_t hash = 0;            ///< HashKV at that revision, which is the same in etcd and in kvd
  std::int64_t revision = 0;         ///< after the requests in the log
  raft::EntryId applied;             ///< the entry after which the log of kvd must begin
  std::string users;                 ///< see describe_users()
  bool ends_with_bump = false;       ///< the last revision is from --bump-revision of etcdutl
};

/// Returns a line that changes with each change of users, roles and authentication.
std::string describe_users(const AuthTable& auth);

/// Finds what convert() would refuse, without writing anything. etcd may be running.
raft::Result<void> check_convertible(const EtcdMember& from);

/// Creates the state in `states`, which must not exist, and makes it durable. `members` are the voters of the
/// new cluster, in ascending order. Errors: kCorruption (also if the hashes differ, or the alarm CORRUPT is
/// active), kLimit, and those of the disk.
raft::Result<Converted> convert(const EtcdMember& from, const std::vector<MemberInfo>& members,
                                leveldb::Env& env, const std::string& states);

struct MoveFiles {
  explicit MoveFiles(const DataDirectory& data);

  /// The state, until it is known whether the cluster starts from it.
  [[nodiscard]] std::string converted() const;
  /// The name of DataDirectory::move_file() after the move.
  [[nodiscard]] std::string record() const;

  DataDirectory directory;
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
KV_EXPORT raft::Result<std::optional<std::string>> describe_conversion(const DataDirectory& directory);

/// Makes the converted state that of the member, unless this was done before an interruption.
raft::Result<void> adopt_state(const MoveFiles& files, raft::Index applied);
raft::Result<void> remove_converted(const MoveFiles& files);

/// Puts the files of etcd back in their place, and cancels an ordered move. The data of kvd stays, but kvd no
/// longer starts with it. Can be repeated, also where nothing was moved. Returns what was done, in several
/// lines. Errors: kUnavailable (kvd is running), kNotFound (etcd's files are not there), kMismatch (also if
/// kvd has writes that they lack, unless `discards_writes`), kCorruption, and those of the disk.
KV_EXPORT raft::Result<std::string> move_back(const std::string& data_dir, bool discards_writes);

}  // namespace kv::move
