// When each step of the backup service runs, and when it is retried.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tools/backups/service/steps/host.h"
#include "tools/backups/service/steps/step_recorder.h"

namespace tools {

/// Reads the notes in the data directory.
kv::backup::ReportInput read_report_input(BackupHost& host, const BackupSettings& settings);

/// Restores the newest state of a history from BACKUP_DIR, and discards it. Takes the name of the history.
using RestoreTest = std::function<Outcome<void>(const std::string&)>;

/// Starts a job for each step. They never end, and keep using `host`, `settings` and `recorder`.
[[nodiscard]] std::vector<std::unique_ptr<Runner::Job>> start_steps(BackupHost& host,
                                                                    const BackupSettings& settings,
                                                                    StepRecorder& recorder,
                                                                    const RestoreTest& restore);

/// Lets the steps go on until both destinations have the writes from before the call. Returns false if that
/// takes too long for a stop. `heartbeat` is called once a second, and returns whether the member is gone.
[[nodiscard]] bool await_last_writes(BackupHost& host, const BackupSettings& settings, StepRecorder& recorder,
                                     const std::function<bool()>& heartbeat);

}  // namespace tools
