// Judges the backups of a member against their settings. kvsnap status, the member's metrics and, through
// these, kvctl doctor show the result. Pure functions. Times are in milliseconds since 1970.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/backup/catalog.h"
#include "libkv/backup/service_record.h"
#include "libkv/backup/settings.h"
#include "libkv/directory/backup_notes.h"
#include "libkv/export.h"

namespace kv::backup {

/// These identify the destinations, so that what was proven for one never counts for another. The second one
/// includes the keys, and is 0 without a remote.
KV_EXPORT std::uint64_t archive_id(const Settings& settings);
KV_EXPORT std::uint64_t remote_id(const Settings& settings);

enum class StepState : std::uint8_t { kOk, kPending, kFailed, kHung, kOverdue, kStopped, kNeverStarted };
constexpr std::string_view state_name(StepState state) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"ok", "pending", "failed", "hung", "overdue", "stopped", "never-started"});
  return kNames[static_cast<std::size_t>(state)];
}

struct StepReport {
  Step step = Step::kService;
  StepState state = StepState::kPending;
  std::uint64_t succeeded = 0;  ///< 0: never
  std::string error;

  [[nodiscard]] bool is_problem() const { return state > StepState::kPending; }
};

struct Report {
  /// Up to when each destination is proven to have all writes. 0: nothing is proven. Not set: there is no
  /// such destination.
  std::optional<std::uint64_t> archive;
  std::optional<std::uint64_t> remote;
  std::chrono::milliseconds max_loss = Settings().max_loss;
  std::vector<StepReport> steps;

  /// Whether a destination with this time is at most `max_loss` behind.
  [[nodiscard]] bool is_current(std::uint64_t until, std::uint64_t now) const {
    return until != 0 && until + static_cast<std::uint64_t>(max_loss.count()) >= now;
  }
};

struct ReportInput {
  std::optional<Settings> settings;  ///< only if their DATA_DIR is this member's
  std::optional<ServiceRecord> service;
  ArchiverReports archivers;
  bool expects_service = false;  ///< even if the settings are the defaults
};

/// The destinations are those that the settings ask for, or else those of the service. Without both, the
/// slowest archiver counts.
KV_EXPORT Report judge(const ReportInput& input, std::uint64_t now);

/// What kvsnap status and test have read about a directory of backups or a remote.
struct StatusFacts {
  std::uint64_t began = 0;                      ///< when they began to read it
  Catalog catalog;                              ///< without the damaged files
  History history;                              ///< the one that the cluster is writing
  std::optional<raft::Index> committed;         ///< the last entry that a member has confirmed
  std::optional<std::uint64_t> uploaded_until;  ///< not set if there is no remote copy
  std::optional<std::uint64_t> remote_added;    ///< when REMOTE was set, if its uploader has never run
  std::optional<std::chrono::milliseconds> max_loss;
  std::optional<ReportInput> service;  ///< not set if single commands make the backups
};

/// Only the first one that applies is reported. kvsnap test ignores the last one.
enum class StatusProblem : std::uint8_t { kNone, kNotChosen, kNoBackup, kBehind, kRemoteBehind, kService };

struct StatusVerdict {
  StatusProblem problem = StatusProblem::kNone;
  /// How much is lost together with all members, and with the directory too. Not set: everything.
  std::optional<std::chrono::milliseconds> loss;
  std::optional<std::chrono::milliseconds> remote_loss;
  Report report;  ///< without a service, only max_loss is set
};

/// Decides the exit code of both commands, unless something could not be read.
KV_EXPORT StatusVerdict decide_status(const StatusFacts& facts, std::uint64_t now);

}  // namespace kv::backup
