// The backups that an argument names, in a directory or on a remote, and the state that the options choose.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/backup/backup_directory.h"
#include "libkv/backup/restore.h"
#include "tools/backups/input.h"
#include "tools/backups/place.h"
#include "tools/backups/remote.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools {

inline constexpr OptionSpec kArchiveOption = text_option(
    "archive", "DIR", "continue with the log that kvwal archive has written to DIR, or DIR1,DIR2");
inline constexpr std::array kTargetOptions = {
    kArchiveOption,
    text_option("at", "TIME", "restore the state at this time: \"2026-12-17T14:00Z\" or \"5 minutes ago\""),
    count_option("rev", "N", "restore the state at revision N"),
};

/// Returns a text like "2026-12-17T14:00:05Z, 5m3s ago".
std::string format_time_and_age(kv::backup::Time time);

/// Reads kTargetOptions. Exit code of failures: 64.
Outcome<kv::backup::Target> read_target(const ParsedOptions& parsed);

/// Returns the state of the target as a snapshot. It is built in the directory `work`, which must not exist,
/// and has to be removed when the result is not used any more. Fails like open_target_state().
Outcome<std::unique_ptr<Input>> open_target(Input& snapshot, kv::backup::Target target,
                                            const std::string& work);

inline constexpr OptionSpec kIdentityOption =
    text_option("identity", "FILE", "private key of age, for encrypted backups on a remote");
inline constexpr OptionSpec kHistoryOption =
    text_option("history", "ID", "use the backups of this cluster, as kvsnap status lists it");

/// A restore that is a test. It only reads the files with the key of today's uploads, and no other file takes
/// the place of one that cannot be read.
struct Trial {
  std::optional<kv::backup::KeyId> key;  ///< Recipients::id(); by default, the remote tells it
};

/// Like open_target(), but chooses the files, also by the two options above. Warns if the newest state is
/// wanted, and is old.
Outcome<std::unique_ptr<Input>> open_from_backups(const std::string& location, const ParsedOptions& parsed,
                                                  const kv::backup::Target& target, const std::string& work,
                                                  const std::optional<Trial>& trial = {});

/// Opens the state that --at or --rev choose, for a command that only reads it. It is built in a temporary
/// directory, which ends with the result. Input::verify_rest() fails if a damaged file had to be passed over.
Outcome<std::unique_ptr<Input>> read_from_backups(const std::string& location, const ParsedOptions& parsed);
/// Opens the state that a snapshot had at an earlier time, also in a temporary directory.
Outcome<std::unique_ptr<Input>> read_at_time(Input& snapshot, kv::backup::Time time);

/// Returns the time of the last entry of a backup, if the archive has it.
std::optional<kv::backup::Time> archived_time(const kv::backup::BackupDirectory& directory,
                                              const kv::backup::Backup& backup);
/// Reads all of a backup in `directory`, and sets `changed`. Fails with kExitData if it is damaged.
Outcome<void> inspect_backup(const kv::backup::BackupDirectory& directory, kv::backup::Backup& backup);

/// Has either a remote or a directory.
struct Backups {
  /// For the destinations of this machine's service, the catalog includes what its notes say (notes.h).
  static Outcome<Backups> open(const std::string& location);

  /// Tells the service and the other commands that a file is damaged.
  void note_damage(const std::string& subject);

  std::optional<Remote> remote;
  std::optional<kv::backup::BackupDirectory> directory;
  kv::backup::Catalog catalog;
  std::vector<std::string> found_damage;  ///< what was passed to note_damage()
  std::string notes;                      ///< the directory of the notes; empty if there is none
};

}  // namespace tools
