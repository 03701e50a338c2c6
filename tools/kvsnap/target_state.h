// The state of a cluster at a certain time or revision: a snapshot, rolled forward with the log in an
// archive, or back with its own history.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/archive/catalog.h"
#include "tools/common/options.h"
#include "tools/common/outcome.h"
#include "tools/kvsnap/input_adapters.h"

namespace tools::kvsnap {

inline constexpr OptionSpec kArchiveOption = text_option(
    "archive", "DIR", "continue with the log that kvwal archive has written to DIR, or DIR1,DIR2");
inline constexpr std::array kTargetOptions = {
    kArchiveOption,
    text_option("at", "TIME", "restore the state at this time: \"2026-12-17T14:00Z\" or \"5 minutes ago\""),
    count_option("rev", "N", "restore the state at revision N"),
};

struct Target {
  std::string archive;  ///< empty: none
  std::optional<std::uint64_t> time;
  std::optional<std::int64_t> revision;
  std::optional<std::uint64_t> backup_time;  ///< when the snapshot was made, if that is known
  std::vector<Confirmed> confirmations;      ///< in addition to those in the archive, like the next one
  std::vector<ClockFault> clock_faults;
  raft::Index archive_end;  ///< an entry that is known to exist, although the archive may lack it

  /// Reads kTargetOptions. Exit code of failures: 64.
  static Outcome<Target> make(const ParsedOptions& parsed);
  /// Whether a state other than that of the snapshot is wanted.
  [[nodiscard]] bool is_set() const {
    return !archive.empty() || time || revision || archive_end != raft::Index();
  }
};

/// Returns the state of the target as a snapshot. Without a time or revision, this is the newest one in the
/// archive. The state is built in the directory `work`, which must not exist, and has to be removed when the
/// result is not used any more. Exit codes of failures: 65 if the archive has a gap before the target, 66 if
/// it has nothing of this cluster, 79 if the recorded times and revisions do not show that the target is
/// reached.
Outcome<std::unique_ptr<Input>> open_target(PeekedInput& snapshot, const Target& target,
                                            const std::string& work);

/// Checks that the archive continues from a snapshot whose last entry is `last`, without a gap. Returns what
/// it contains, as a sentence.
Outcome<std::string> check_archive(const std::string& archive, std::uint64_t cluster,
                                   const raft::EntryId& last);

}  // namespace tools::kvsnap
