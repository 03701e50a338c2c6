// What a member does for backups.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <mutex>
#include <optional>
#include <string>

#include "libkv/api/metrics.h"
#include "libkv/backup/catalog.h"
#include "libkv/backup/report.h"
#include "libkv/directory/data_directory.h"
#include "libkv/server/server.h"
#include "libraft/base/log_sink.h"
#include "libraft/disk/disk_env.h"
#include "libraft/replica/options.h"

namespace kv::member {

/// Confirms that the member's data is current, keeps log entries for archivers, notes wrong clocks, and shows
/// the report of the backups in the metrics. For this, it reads and answers the notes of the tools
/// (FORMAT.md#notes-for-backups). It must outlive the server.
class BackupSupport {
 public:
  using Clock = std::chrono::steady_clock;

  /// Reads the reports of the archivers, so that the first compaction already respects them.
  BackupSupport(DataDirectory directory, std::uint64_t cluster, raft::LogSink log);

  /// Must be called when a note or the settings have changed, and again at the time that it returns. Thread:
  /// one.
  Clock::time_point update(KvServer& server, api::Metrics& metrics, Clock::time_point now);
  /// Notes if the newest revision is from the future. Reads the database, and so may wait. Thread: one at a
  /// time.
  void check_clock(const ReadView& view, Clock::time_point now);

  /// Thread: any.
  void set_disk_space(const raft::DiskSpace& space);
  /// Returns the entries that archivers have not copied yet. Thread: any.
  [[nodiscard]] std::optional<raft::RetainedEntries> retained() const;
  [[nodiscard]] const std::string& settings_path() const { return settings_path_; }

 private:
  [[nodiscard]] std::optional<backup::Settings> own_settings() const;
  void confirm_if_asked(KvServer& server, const std::string& home);
  bool check_note(const raft::Result<void>& written);

  const DataDirectory directory_;
  const raft::LogSink log_;
  const std::uint64_t cluster_;
  const std::string settings_path_ = backup::settings_path();

  // For update().
  Clock::time_point next_update_;
  std::future<bool> read_;  // whether the read for a confirmation succeeds; valid until that is written
  std::uint64_t read_at_ = 0;

  // For check_clock().
  Clock::time_point next_clock_check_;
  backup::ClockWatch clock_;
  std::optional<backup::ClockFault> unnoted_fault_;

  std::atomic<bool> notes_fail_ = false;
  mutable std::mutex mutex_;  // guards the following fields
  std::optional<std::uint64_t> archived_;
  std::uint64_t retained_bytes_max_;
};

}  // namespace kv::member
