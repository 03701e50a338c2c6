// Carries out the plan for a remote (libkv/backup/remote_plan.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "tools/backups/service/steps/host.h"

namespace tools {

struct UploadJob {
  std::string data_dir;  ///< of the member; empty: the newest history in the directory takes its place
  std::string directory;
  std::string remote;
  std::string recipients;  ///< as Recipients::read() takes them; empty: nothing may be uploaded
  std::optional<std::uint64_t> keep_days;
  kv::backup::Time since;  ///< earlier files stay, unless another machine has recorded a retention there
  std::chrono::milliseconds interval{0};
  std::uint64_t remote_id = 0;  ///< of the settings; 0: the remote is not configured
  bool needs_member = false;  ///< while the member is missing, the files do not say which cluster is its own
};
UploadJob upload_job(const BackupSettings& settings, std::optional<std::uint64_t> keep_days = {});

/// Fails with kExitConfig unless the job has keys, or says that it needs none.
Outcome<void> check_encryption_is_chosen(const UploadJob& job);
/// Makes the remote complete. Returns the number of new files.
Outcome<std::uint64_t> upload_once(BackupHost& host, const UploadJob& job);
/// Only returns with a failure: at the start, or from `supervision`.
Outcome<void> keep_uploading(BackupHost& host, const UploadJob& job, const Supervision& supervision);

}  // namespace tools
