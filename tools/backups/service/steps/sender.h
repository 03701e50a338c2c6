// Uploads single files of one history.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "libkv/backup/markers.h"
#include "tools/backups/service/steps/host.h"

namespace tools {

/// Sends files to a remote. Each task has its own Sender, with the catalogs as they were when it began.
struct Sender {
  BackupHost& host;
  std::shared_ptr<RemoteCopy> remote;  ///< the uploader may replace its own during a task
  Recipients recipients;
  BackupFolder& folder;
  std::string work;
  kv::backup::History own;
  std::uint64_t branch = 1;   ///< on the remote
  kv::backup::Catalog local;  ///< as remote_plan.h defines it, like the next one
  kv::backup::Catalog stored;

  /// A piece can end before its range does, or must have all of it.
  enum class Form : std::uint8_t { kLimited, kWhole };

  /// Both return a catalog with the new file.
  [[nodiscard]] Outcome<kv::backup::Catalog> send(kv::backup::Backup backup) const;
  [[nodiscard]] Outcome<kv::backup::Catalog> send(const kv::backup::IndexSet::Range& range,
                                                  Form form = Form::kLimited) const;
  [[nodiscard]] Outcome<void> send(const kv::backup::MarkerPlan& plan) const;
  /// Returns the newest confirmation whose entries can be restored from the remote, with its branch there.
  [[nodiscard]] std::optional<kv::backup::Confirmed> confirmed() const;
};

}  // namespace tools
