// A log on a simulated disk, a model of its content, and random workloads.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "libraft/disk/fail_stop_env.h"
#include "libraft/log/log_store.h"
#include "tests/support/fault_env.h"

namespace raft::testing {

inline const std::string kLogPath = "/data/wal";

Entry entry(std::uint64_t index, std::uint64_t term, std::string payload,
            EntryType type = EntryType::kCommand);

/// An operation on a log.
using Step = std::variant<LogBatch, EntryId>;  // an append, or a truncate_prefix

/// The expected content of a log, in the simplest form.
struct Model {
  HardState hard_state;
  EntryId base;
  std::map<Index, Entry> entries;
  Index commit;

  void apply(const Step& step);
  [[nodiscard]] Index last() const { return entries.empty() ? base.index : entries.rbegin()->first; }
};

/// Returns the first difference between the content of `store` and `model`; empty if there is none.
std::string difference(const LogStore& store, const Model& model);

class SingleDatabaseLog;

/// A log on a simulated disk, behind a FailStopEnv as in production.
class LogOnDisk {
 public:
  /// `file_bytes` is the size at which a new segment begins. It is small, so that there are many.
  explicit LogOnDisk(FaultEnv& disk, std::size_t file_bytes = 64U << 10U);
  ~LogOnDisk();
  LogOnDisk(const LogOnDisk&) = delete;
  LogOnDisk& operator=(const LogOnDisk&) = delete;

  /// Opens the log, or closes it and opens it again.
  Result<void> open();
  /// The same for a release up to 588fb1c, whose log is a single database. There is no store() then.
  Result<void> open_as_older_release();
  void close();
  Result<void> run(const Step& step);

  [[nodiscard]] LogStore& store() { return *store_; }
  [[nodiscard]] bool is_open() const { return store_ != nullptr || older_ != nullptr; }
  /// True if the FailStopEnv has reported an error since this object was created.
  [[nodiscard]] bool failed() const { return failed_before_ || (env_ != nullptr && env_->failed()); }
  /// True if an empty directory could not be removed, which is the only error without consequences.
  [[nodiscard]] bool left_directory() const { return directories_.failed; }

 private:
  struct DirectoryRemovals final : leveldb::EnvWrapper {
    using EnvWrapper::EnvWrapper;
    leveldb::Status RemoveDir(const std::string& path) override;
    bool failed = false;
  };

  FaultEnv& disk_;
  DirectoryRemovals directories_{&disk_};
  const std::size_t file_bytes_;
  std::unique_ptr<FailStopEnv> env_;
  std::unique_ptr<LogStore> store_;
  std::unique_ptr<SingleDatabaseLog> older_;
  bool failed_before_ = false;
};

/// Returns random appends, votes, replaced suffixes, truncations and installed snapshots, with enough data to
/// rotate log files.
std::vector<Step> make_script(std::uint64_t seed, int steps, std::size_t payload_bytes_max);

}  // namespace raft::testing
