// The steps of kvsnap serve. The other commands for backups run single ones.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "libkv/backup/report.h"
#include "tools/backups/service/configuration.h"
#include "tools/backups/service/step_recorder.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvsnap {

struct UploadJob {
  std::string directory;
  std::string remote;
  std::string recipients;  ///< as Recipients::read() takes them
  std::optional<std::uint64_t> keep_days;
  std::chrono::milliseconds interval{0};
  std::uint64_t remote_id = 0;  ///< of the settings; 0: the remote is not configured
  bool may_lack_key = false;    ///< the settings neither name a key nor turn encryption off
};
UploadJob upload_job(const BackupSettings& settings);
/// Makes the remote complete. Returns the number of new files.
Outcome<std::uint64_t> upload_once(const UploadJob& job);
/// Only returns with a failure: at the start, or from `supervision`.
Outcome<void> keep_uploading(const UploadJob& job, const Supervision& supervision);

/// Downloads the files of the newest state from the configured remote, and the next share of the older ones.
/// Compares them with what was sent, and notes those that are damaged. With `skips_noted`, older files
/// that already have a note are left out.
Outcome<void> read_back(const BackupSettings& settings, bool skips_noted = false);

/// Reads the notes in the data directory.
kv::backup::ReportInput read_report_input(const BackupSettings& settings);

/// Starts a thread for each step. They use both arguments until the process ends.
void start_steps(const BackupSettings& settings, StepRecorder& recorder);

}  // namespace tools::kvsnap
