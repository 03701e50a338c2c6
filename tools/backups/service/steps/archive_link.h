// Ties an archiver to the member and the history that it has opened.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "tools/backups/service/steps/base_backups.h"
#include "tools/backups/service/steps/host.h"

namespace tools {

/// Operators restore members and replace directories at any time. When that has happened, the link is
/// outdated, and a new archiver has to take over. Thread: one.
class ArchiveLink {
 public:
  /// `id` is that of the report to the member.
  ArchiveLink(BackupHost& on, ArchivePlaces opened, const raft::Identity& of, std::uint64_t id);

  /// Must succeed before anything is written to the archive.
  Outcome<void> check();
  [[nodiscard]] bool is_outdated() const;
  /// Sets the files of the history aside. Always fails, because the link is then outdated.
  Outcome<void> begin_next_history();
  Outcome<void> report(const kv::ArchiverReport& report);

  BackupHost& host;
  const ArchivePlaces places;
  const raft::Identity identity;
  const std::unique_ptr<SourceMember> member = host.member(places.data_dir);
  const std::unique_ptr<BackupFolder> folder = host.folder(places.archive);
  const std::unique_ptr<ClusterArchive> archive = host.archive(places.archive, places.cluster);
  const kv::backup::History history = folder->current(places.cluster);

 private:
  Outcome<void> give_up();
  [[nodiscard]] kv::backup::FileState report_state() const;

  const std::uint64_t id_;
  const FileId first_directory_ = archive->directory_id();
  const std::string first_home_ = member->home();
  std::optional<kv::backup::FileState> reported_;
  bool has_given_up_ = false;
};

}  // namespace tools
