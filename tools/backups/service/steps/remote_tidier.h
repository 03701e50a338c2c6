// Merges the pieces on a remote, and deletes the files that have expired or that others have replaced.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/backup/retention.h"
#include "tools/backups/service/steps/remote_view.h"
#include "tools/backups/service/steps/sender.h"
#include "tools/backups/service/steps/uploader.h"

namespace tools {

/// Works in the background, and only warns of failures. Thread: one.
class RemoteTidier {
 public:
  RemoteTidier(BackupHost& host, const UploadJob& job) : host_(host), job_(job) {}

  [[nodiscard]] bool is_idle() const { return !task_.is_started() || task_.has_ended(); }
  /// Call it after each listing. `work` is the directory of the uploader.
  void follow_retention(const RemoteView& view, const std::string& work);
  /// The retention of this uploader, if somebody has chosen one.
  [[nodiscard]] std::optional<std::uint64_t> chosen_days() const;
  /// The retention on the remote, if there is one.
  [[nodiscard]] std::optional<std::uint64_t> kept_days() const { return retention_.days; }
  /// `cutoff` is the beginning of kept_days(). Nothing expires unless this uploader has a retention itself.
  void start(const Sender& sender, const RemoteView& view, kv::backup::MarkerPlan markers,
             kv::backup::Time cutoff);
  /// Does not wait for a listing: until a damaged piece is gone, other uploaders may delete its replacement
  /// as a duplicate.
  void start_deleting_damaged(const Sender& sender, const RemoteView& view);
  /// Waits for the end. Returns whether pieces were merged.
  bool finish() { return task_.take(); }
  /// Whether a listed file has turned out to be missing since the last call.
  bool take_loss() { return has_lost_files_.exchange(false); }

 private:
  /// Sets `owner_`. Returns whether this uploader may record its retention on the remote.
  bool identify_owner(const std::string& work);

  // These run in the task.
  void send_markers(const Sender& sender, kv::backup::MarkerPlan plan);
  void record(const Sender& sender, const kv::backup::KeepMarker& marker);
  void delete_obsolete(const Sender& sender, kv::backup::Catalog listed, const kv::backup::Catalog& damaged,
                       std::vector<std::string> markers, std::optional<kv::backup::Time> cutoff,
                       kv::backup::Time since);
  void delete_replaced(RemoteCopy& remote, const kv::backup::Catalog& listed,
                       const std::vector<std::string>& names);
  Outcome<void> remove_and_log(RemoteCopy& remote, const std::vector<std::string>& names);
  bool merge(const Sender& sender);

  BackupHost& host_;
  const UploadJob& job_;
  std::uint64_t number_ = host_.random_number();  // of the directory, unless a note has an earlier one
  std::uint64_t owner_ = number_;                 // of its KeepMarker; at first, it matches none
  kv::backup::RetentionPlan retention_;
  kv::backup::Time since_ = job_.since;  // earlier files stay
  std::atomic<bool> has_lost_files_ = false;
  // Only the task uses the next two.
  std::optional<Runner::Instant> deletion_refused_;
  std::pair<kv::backup::History, kv::backup::KeyId> announced_;  // a history on the remote, and its key
  Background<bool> task_{host_};
};

}  // namespace tools
