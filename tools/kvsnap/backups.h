// The backups that an argument names: those in a directory, or on a remote.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/archive/backup_directory.h"
#include "tools/kvsnap/remote.h"
#include "tools/kvsnap/target_state.h"

namespace tools::kvsnap {

/// Whether the argument is a remote, or a directory with backups or an archive.
bool names_backups(const std::string& location);

/// Reads all of a backup in `directory`, and sets `changed`. Fails with kExitData if it is damaged.
Outcome<void> inspect_backup(const BackupDirectory& directory, Backup& backup);

class Backups {
 public:
  static Outcome<Backups> open(const std::string& location);

  [[nodiscard]] const Catalog& catalog() const { return catalog_; }
  [[nodiscard]] bool is_remote() const { return remote_.has_value(); }
  /// Only if it is not remote.
  [[nodiscard]] const BackupDirectory& directory() const { return *directory_; }

  /// Inspects the backups on which the periods after `cutoff` depend: the first of each, and the newest of
  /// each history. Leaves damaged ones out of the catalog, and returns the first failure. Backups on a remote
  /// are not read.
  Outcome<void> leave_out_damaged(std::uint64_t cutoff = 0);
  /// Returns the file of the best intact backup for `target`, and sets the archive and the evidence of the
  /// target. `history` is as --history takes it. Files of a remote are stored in `work`.
  Outcome<std::string> prepare(Target& target, const std::string& history, PrivateKey& key,
                               const std::string& work);

 private:
  [[nodiscard]] Outcome<std::string> fetch(const Backup& backup, PrivateKey& key,
                                           const std::string& work) const;
  [[nodiscard]] Outcome<void> fetch_log(const Backup& backup, Target& target, PrivateKey& key,
                                        const std::string& work) const;

  std::optional<Remote> remote_;
  std::optional<BackupDirectory> directory_;
  Catalog catalog_;
};

}  // namespace tools::kvsnap
