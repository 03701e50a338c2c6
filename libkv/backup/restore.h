// The state of a cluster at a certain time or revision: a snapshot, rolled forward with the log in an
// archive, or back with its own history.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/backup/catalog.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/node/snapshot.h"

namespace kv {
class KvStateMachine;
}

namespace kv::backup {

struct Target {
  std::string archive;  ///< empty: none
  std::optional<std::uint64_t> time;
  std::optional<std::int64_t> revision;
  std::optional<std::uint64_t> backup_time;  ///< when the snapshot was made, if that is known
  std::vector<Confirmed> confirmations;      ///< in addition to those in the archive, like the next one
  std::vector<ClockFault> clock_faults;
  raft::Index archive_end;  ///< an entry that is known to exist, although the archive may lack it

  /// Whether a state other than that of the snapshot is wanted.
  [[nodiscard]] bool is_set() const {
    return !archive.empty() || time || revision || archive_end != raft::Index();
  }
};

struct Observer {
  std::function<void(const std::string&)> warning;
  std::function<void(const std::string&)> notice;
  std::function<void(std::uint64_t entries)> progress;
};

/// Builds a state in a database of its own. Thread: one.
class KV_EXPORT Restore {
 public:
  /// `directory` must not exist. The caller removes it when this object is gone.
  Restore(const SnapshotHeader& header, std::string directory);
  ~Restore();

  /// Takes the next bytes of the snapshot with that header, and then none for its end.
  raft::Result<void> load(std::string_view bytes);
  /// Returns the state of the target, once. Without a time or revision, this is the newest one in the
  /// archive. Errors: kCorruption if the archive has a gap before the target, kNotFound if it has nothing of
  /// this cluster, kLimit if the recorded times and revisions do not show that the target is reached.
  raft::Result<std::unique_ptr<raft::SnapshotSource>> open(const Target& target, const Observer& observer);

 private:
  const std::string directory_;
  const std::uint64_t cluster_;
  const raft::EntryId last_;
  const std::unique_ptr<leveldb::Env> env_;
  std::optional<StateSink> sink_;
  std::unique_ptr<KvStateMachine> machine_;
};

/// Checks that the archive continues from a snapshot whose last entry is `last`, without a gap. Returns what
/// it contains, as a sentence.
KV_EXPORT raft::Result<std::string> check_archive(const std::string& directory, std::uint64_t cluster,
                                                  const raft::EntryId& last, const Observer& observer);

}  // namespace kv::backup
