// The backups that an argument names: those in a directory, or on a remote.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/archive/catalog.h"
#include "tools/kvsnap/remote.h"
#include "tools/kvsnap/target_state.h"

namespace tools::kvsnap {

/// Whether the argument is a remote, or a directory with backups or an archive.
bool names_backups(const std::string& location);

/// Returns the time before which files have expired. With a backup every day, `keep_days` whole days can be
/// restored at any time.
std::uint64_t expiry_cutoff(std::int64_t keep_days);

/// Reads a whole snapshot. Fails with kExitData if it is damaged.
Outcome<void> verify_backup_file(const std::string& path);

class Backups {
 public:
  static Outcome<Backups> open(const std::string& location);

  [[nodiscard]] const Catalog& catalog() const { return catalog_; }
  [[nodiscard]] bool is_remote() const { return remote_.has_value(); }
  /// The directory of the archive, if it is not remote.
  [[nodiscard]] const std::string& archive() const { return archive_; }

  /// Verifies the newest backup of each history, and leaves damaged ones out of the catalog, so that its
  /// newest ones can be restored. Backups on a remote are not read. Returns the first failure.
  Outcome<void> leave_out_damaged();
  /// Returns the file of the best intact backup for `target`, and sets the archive and the confirmations of
  /// the target. Files of a remote are decrypted with the key in the file `identity`, and stored in `work`.
  Outcome<std::string> prepare(Target& target, std::optional<std::uint64_t> history,
                               const std::string& identity, const std::string& work) const;

 private:
  [[nodiscard]] Outcome<std::string> fetch(const Backup& backup, const std::string& identity,
                                           const std::string& work) const;
  [[nodiscard]] Outcome<void> fetch_log(const Backup& backup, Target& target, const std::string& identity,
                                        const std::string& work) const;

  std::optional<Remote> remote_;
  std::string archive_;
  Catalog catalog_;
};

}  // namespace tools::kvsnap
