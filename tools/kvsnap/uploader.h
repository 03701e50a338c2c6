// Carries out the plan for a remote (libkv/backup/remote_plan.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <future>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "libkv/backup/backup_directory.h"
#include "tools/backups/remote.h"

namespace tools::kvsnap {

struct UploadSettings {
  std::string recipients;  ///< as Recipients::read() takes them
  std::optional<std::uint64_t> keep_days;
  std::chrono::milliseconds interval{0};
  std::string work;  ///< a directory for files that are about to be uploaded
};

/// Sends the files of one history. Each thread has a copy.
struct Sender {
  Remote remote;
  Recipients recipients;
  kv::backup::BackupDirectory directory;
  std::string work;
  kv::backup::History own;
  std::uint64_t branch = 1;   ///< on the remote
  kv::backup::Catalog local;  ///< as remote_plan.h defines it, like the next one
  kv::backup::Catalog stored;

  /// Both return a catalog with the new file. A piece can end before the range does, unless `is_whole`.
  /// `name` tells apart the files of threads in `work`.
  [[nodiscard]] Outcome<kv::backup::Catalog> send(kv::backup::Backup backup) const;
  [[nodiscard]] Outcome<kv::backup::Catalog> send(const kv::backup::IndexSet::Range& range,
                                                  const std::string& name, bool is_whole = false) const;
};

/// The calling thread only uploads the newest entries. Three others list the remote, upload backups and older
/// entries, and merge and delete files, so that none of this delays the rest. Thread: one.
class Uploader {
 public:
  Uploader(const std::string& directory, Remote remote, UploadSettings settings);

  /// Makes the remote complete, and checks that in a new listing. Returns the number of new files.
  Outcome<std::uint64_t> run_once();
  /// Uploads the newest entries, and keeps the other threads busy until the next round. Their failures are
  /// printed.
  Outcome<void> run_round();
  /// When the remote will be an interval behind.
  [[nodiscard]] std::chrono::steady_clock::time_point next_round() const { return next_round_; }

 private:
  using Clock = std::chrono::steady_clock;

  /// Reads the directory and the keys, and chooses the branches.
  Outcome<void> look();
  [[nodiscard]] Sender sender_for(std::uint64_t cluster) const;
  [[nodiscard]] std::uint64_t cutoff_for(std::uint64_t cluster) const;
  void take_listing(kv::backup::Catalog listing);
  void add_sent(const kv::backup::Catalog& files);
  Outcome<void> send_newest();
  /// Returns false if the remote lacks no backup and no older entry.
  bool start_older();
  Outcome<void> finish_older();
  void start_tidying();
  void keep_listing();
  void note_progress();

  kv::backup::BackupDirectory directory_;
  const Remote remote_;
  const UploadSettings settings_;
  Recipients recipients_;
  kv::backup::Catalog local_;
  std::uint64_t cluster_ = 0;  // of the newest history in the directory
  std::map<kv::backup::History, std::uint64_t>
      branches_;                   // on the remote, for the histories in the directory
  int rounds_behind_ = 0;          // for which the remote has had later entries
  kv::backup::Catalog stored_;     // the last listing, and what was sent since it began
  kv::backup::Catalog others_;     // in that listing, and not sent by this process
  kv::backup::Catalog recent_;     // sent since the newest listing began
  std::set<std::string> sent_;     // the paths in stored_ that this process has sent
  std::set<std::string> damaged_;  // backups that are not uploaded
  std::string sending_;            // the backup that is being uploaded
  std::uint64_t files_ = 0;
  std::optional<Clock::time_point> listed_;  // when the last successful listing began
  std::optional<Clock::time_point> listing_began_;
  Clock::time_point next_listing_;
  Clock::time_point next_round_;
  Clock::time_point resumed_until_;  // an earlier process has sent files, so backups wait for a listing
  bool needs_tidying_ = false;
  std::optional<Clock::time_point> deletion_refused_;  // only used by the thread of tidying_
  // Last, because their threads use the other fields.
  std::future<Outcome<kv::backup::Catalog>> listing_;
  std::future<Outcome<kv::backup::Catalog>> older_;
  std::future<bool> tidying_;  // whether pieces were merged
};

/// Prints a warning, but one about the same topic at most once a minute. Thread: any.
void warn_rarely(const std::string& topic, const std::string& text);

}  // namespace tools::kvsnap
