// What a member does for backups: it confirms that its data is current, keeps log entries for archivers,
// and notes wrong clocks.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "libkv/api/metrics.h"
#include "libkv/backup/catalog.h"
#include "libkv/directory/backup_notes.h"
#include "libkv/server/server.h"
#include "libraft/disk/disk_env.h"
#include "libraft/node/options.h"

namespace kv::member {

/// Reads and answers the notes of the tools (FORMAT.md#notes-for-backups). It must outlive the server.
class BackupSupport {
 public:
  /// Reads the reports of the archivers, so that the first compaction already respects them.
  BackupSupport(std::string data_dir, std::uint64_t cluster);

  /// Called often, by one thread.
  void poll(KvServer& server, api::Metrics& metrics, std::chrono::steady_clock::time_point now);
  /// Called by any thread.
  void set_disk_space(const raft::DiskSpace& space);
  /// Returns the entries that archivers have not copied yet. Called by any thread.
  [[nodiscard]] std::optional<raft::RetainedEntries> retained() const;

 private:
  void confirm_if_asked(KvServer& server);
  void check_clock(const KvServer& server, std::chrono::steady_clock::time_point now);

  const std::string data_dir_;
  const std::uint64_t cluster_;
  std::chrono::steady_clock::time_point next_poll_;
  std::chrono::steady_clock::time_point next_clock_check_;
  backup::ClockWatch clock_;
  mutable std::mutex mutex_;  // guards the following fields
  std::optional<ArchiverReport> archiver_;
  std::uint64_t retained_bytes_max_;
  bool is_reading_ = false;
  std::optional<Confirmation> answer_;  // that still lacks its index, and is not written yet
};

}  // namespace kv::member
