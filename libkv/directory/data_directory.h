// The data directory of a member: its parts, whose they are, and the state that it is in (FILES in kvd(8)).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "libkv/export.h"
#include "libraft/base/result.h"
#include "libraft/core/membership.h"

namespace leveldb {
class Env;
}

namespace raft {
class FileSystem;
}

namespace kv {

using raft::Identity;

struct DirectoryLayout;

/// Returns a random number other than 0, such as the ID for a new cluster.
KV_EXPORT std::uint64_t draw_id();

/// Opens nothing, and can be copied and used by any thread. All changes are durable on return.
class KV_EXPORT DataDirectory {
 public:
  enum class State : std::uint8_t {
    kEmpty,    ///< belongs to no member
    kOfEtcd,   ///< has the data of etcd, and none of kvd
    kClaimed,  ///< belongs to a member, but has no state
    kInUse,
  };

  /// An empty `log` is in the directory. `disk` must outlive this object; null means the machine's files.
  DataDirectory(std::string root, const std::string& log = "", leveldb::Env* disk = nullptr);
  /// Returns the directory `root`, with its log where the member last had it.
  static DataDirectory find(const std::string& root);

  [[nodiscard]] const std::string& root() const { return root_; }
  /// The folder `member`, or root() if that is such a folder under any name.
  [[nodiscard]] std::string member() const;
  /// Returns whether the data is beside member() (FORMAT.md). A start moves it into member(),
  /// so do not keep the paths below.
  [[nodiscard]] bool is_flat() const;
  /// The directory with everything but the log.
  [[nodiscard]] std::string home() const;
  /// The outermost directory that the member has to change, whose owner therefore runs it.
  [[nodiscard]] std::string top() const;
  [[nodiscard]] const std::string& log() const;
  [[nodiscard]] bool has_separate_log() const { return !log_.empty(); }
  [[nodiscard]] std::string states() const { return home() + "/snap"; }
  [[nodiscard]] std::string identity_file() const;
  [[nodiscard]] std::string founding_file() const;
  [[nodiscard]] std::string last_start_file() const;
  [[nodiscard]] std::string recovery_file() const;
  [[nodiscard]] std::string last_recovery_file() const;
  [[nodiscard]] std::string move_file() const;

  [[nodiscard]] State state() const;
  [[nodiscard]] bool is_in_use() const { return state() == State::kInUse; }
  /// Returns whether `kvd move` has ordered to take over the data of etcd, and this is not complete yet.
  [[nodiscard]] bool is_moving() const;
  [[nodiscard]] bool has_log() const;
  /// Returns whether there is a database of etcd, and not what lock_out_etcd() has put in its place.
  [[nodiscard]] bool has_etcd_database() const;
  /// Returns kNotFound if the identity file cannot be opened, and kMismatch if its format is not supported.
  raft::Result<Identity> identity() const;

  /// Puts home(), or a placeholder if is_flat(), where etcd keeps its database. etcd then refuses to start
  /// here, instead of serving an empty store, and installers see that the member is initialised. If etcd has
  /// run here, its data is renamed first; returns its new path, or an empty one. Only for a directory with an
  /// identity, or in a move.
  raft::Result<std::string> lock_out_etcd() const;
  /// Undoes that for the data in `kept`, which it has renamed. Fails with kMismatch if etcd has other data.
  raft::Result<void> let_etcd_in(const std::string& kept) const;
  /// Returns the path of etcd's database, and the directory to which lock_out_etcd() would move etcd's files.
  [[nodiscard]] std::pair<std::string, std::string> etcd_data_renaming() const;
  /// Replaces the identity file when the directory gets the data of another cluster.
  raft::Result<void> replace_identity(const Identity& identity) const;
  /// Records where the log will be when this directory has been renamed to `root`.
  raft::Result<void> record_log_place(const std::string& root, const std::string& log) const;
  /// Keeps members from opening the log as long as the result exists. Errors: kUnavailable.
  raft::Result<std::shared_ptr<void>> lock_log() const;

  /// Replaces one of the small files atomically.
  raft::Result<void> write(const std::string& path, std::string_view text) const;

  // The remaining functions are for the library itself. The header of FileSystem is not installed.

  [[nodiscard]] raft::FileSystem& files() const;
  [[nodiscard]] const std::shared_ptr<raft::FileSystem>& shared_files() const { return files_; }
  [[nodiscard]] leveldb::Env* disk() const { return disk_; }
  /// Returns a copy that no longer looks for its paths, unless a start may still move the data.
  [[nodiscard]] DataDirectory resolved() const;
  /// The place of a log that is not separate.
  [[nodiscard]] const std::string& usual_log() const { return is_flat() ? flat_log_ : member_log_; }
  /// Where the log was at the last start, if that is outside, and the directory was not copied or moved
  /// since.
  raft::Result<std::optional<std::string>> recorded_log() const;
  [[nodiscard]] bool has_only_placeholders(const std::string& directory) const;
  /// lock_out_etcd() without the guard, the file beside `member` (FORMAT.md).
  raft::Result<std::string> take_places_of_etcd() const;
  /// Removes what lock_out_etcd() has created in a flat directory.
  raft::Result<void> remove_placeholders() const;

 private:
  [[nodiscard]] DirectoryLayout current_layout() const;
  [[nodiscard]] std::string in_home(const char* name) const { return home() + "/" + name; }
  [[nodiscard]] bool exists(const std::string& path, bool if_unknown = false) const;
  /// False if it cannot be looked up.
  [[nodiscard]] bool sees(const std::string& path) const;
  [[nodiscard]] bool has_placeholder() const;
  [[nodiscard]] bool is_placeholder(const std::string& path) const;
  [[nodiscard]] bool has_log_among_etcd_data() const;
  raft::Result<void> create_placeholders(const std::string& member, bool with_log) const;
  raft::Result<void> remove(const std::string& path) const;
  raft::Result<void> rename(const std::string& from, const std::string& to) const;

  std::string root_;
  std::string log_;  // as it was given
  std::string flat_log_;
  std::string member_log_;
  leveldb::Env* disk_;
  std::shared_ptr<raft::FileSystem> files_;          // of disk_
  std::shared_ptr<const DirectoryLayout> resolved_;  // may be null
};

}  // namespace kv
