// Where the threads of the backup service record how their steps are doing.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "libkv/backup/service_record.h"
#include "tools/backups/service/steps/host.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// Records and logs the results of the steps. It never waits for a disk. Thread: any.
class StepRecorder {
 public:
  using Step = kv::backup::Step;

  /// Keeps what the `earlier` record says about the same destinations, so a restart hides no failure.
  StepRecorder(BackupHost& host, const BackupSettings& settings, std::uint64_t keep_days,
               const std::optional<kv::backup::ServiceRecord>& earlier);

  /// The step counts as hung unless it ends, or this is called again, within `limit`.
  void begin(Step step, std::chrono::milliseconds limit);
  /// Ends an attempt that had nothing to do.
  void skip(Step step);
  void finish(Step step, const Outcome<void>& result, std::uint64_t time);
  /// Returns a step that has hung for STEP_TIMEOUT, and records that it was cancelled. The service must then
  /// start again.
  std::optional<Step> cancel_hung();
  /// Tells the steps that the service has been asked to stop.
  void begin_stop();
  void set_mount(const std::string& mount);
  void set_remote_mount(const std::string& mount);

  [[nodiscard]] kv::backup::ServiceRecord record() const;
  [[nodiscard]] kv::backup::StepRecord record(Step step) const { return record().steps[step]; }
  [[nodiscard]] std::optional<Failure> first_failure() const;
  /// Returns the failure of the last attempt of a step; an empty one if that has succeeded.
  [[nodiscard]] Failure last_failure(Step step) const;
  [[nodiscard]] bool is_stopping() const;

 private:
  BackupHost& host_;
  const std::chrono::milliseconds step_timeout_;
  std::map<Step, std::chrono::milliseconds> overdue_after_;
  mutable std::mutex mutex_;  // guards the following fields
  kv::backup::ServiceRecord record_;
  std::map<Step, Runner::Instant> next_warning_;
  std::map<Step, Failure> last_failures_;
  std::optional<Failure> first_failure_;
  bool is_stopping_ = false;
};

}  // namespace tools
