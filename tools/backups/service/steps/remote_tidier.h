// Merges the pieces on a remote, and deletes the files that others have replaced.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/backups/service/steps/remote_view.h"
#include "tools/backups/service/steps/sender.h"
#include "tools/backups/service/steps/uploader.h"

namespace tools {

/// Works in the background, and only warns of failures. Thread: one.
class RemoteTidier {
 public:
  RemoteTidier(BackupHost& host, const UploadJob& job) : host_(host), job_(job) {}

  [[nodiscard]] bool is_idle() const { return !task_.is_started() || task_.has_ended(); }
  /// Without a `cutoff`, nothing expires.
  void start(const Sender& sender, const RemoteView& view, const kv::backup::MarkerPlan& markers,
             std::optional<std::uint64_t> cutoff);
  /// Does not wait for a listing: until a damaged piece is gone, other uploaders may delete its replacement
  /// as a duplicate.
  void start_deleting_damaged(const Sender& sender, const RemoteView& view);
  /// Waits for the end. Returns whether pieces were merged.
  bool finish() { return task_.take(); }
  /// Whether a listed file has turned out to be missing since the last call.
  bool take_loss() { return has_lost_files_.exchange(false); }

 private:
  // These run in the task.
  void delete_obsolete(const Sender& sender, kv::backup::Catalog listed, const kv::backup::Catalog& damaged,
                       std::vector<std::string> markers, std::optional<std::uint64_t> cutoff);
  void delete_replaced(RemoteCopy& remote, const kv::backup::Catalog& listed,
                       const std::vector<std::string>& names);
  Outcome<void> remove_and_log(RemoteCopy& remote, const std::vector<std::string>& names);
  bool merge(const Sender& sender);

  BackupHost& host_;
  const UploadJob& job_;
  std::atomic<bool> has_lost_files_ = false;
  std::optional<Runner::Instant> deletion_refused_;  // only used by the task
  Background<bool> task_{host_};
};

}  // namespace tools
