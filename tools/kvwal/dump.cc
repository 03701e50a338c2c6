// kvwal dump and grep: print the entries of a log.
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <thread>

#include "libraft/disk/disk_env.h"
#include "libraft/log/follower.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/deletions.h"
#include "tools/kvwal/entry_printer.h"
#include "tools/kvwal/revisions.h"
#include "tools/kvwal/selection.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

constexpr std::chrono::milliseconds kPollInterval{200};

/// Returns only when the log cannot be read any more, or nobody reads the output.
Outcome<void> follow(const std::string& given, raft::Index from, const raft::EntryVisitor& visit) {
  TRY_ASSIGN(const std::string directory, wal_directory(given));
  const auto env = raft::make_posix_env({});
  raft::LogFollower log(*env, directory, raft::Index(std::max<std::uint64_t>(from.value(), 1) - 1));
  while (std::ferror(stdout) == 0) {
    TRY(log.poll(visit));
    std::fflush(stdout);
    std::this_thread::sleep_for(kPollInterval);
  }
  return {};
}

/// Returns null if there is no database beside the log.
std::unique_ptr<RevisionFinder> open_revisions(const std::string& given) {
  const auto wal = wal_directory(given);
  if (!wal) return nullptr;
  const auto log = inspect(*wal);
  if (!log || log->log.record.sequence == 0) return nullptr;
  const auto root = *wal == given ? (std::filesystem::path(given) / "..").lexically_normal().string() : given;
  return RevisionFinder::open(kv::DataDirectory(root).states(), log->log.state.base.index);
}

/// Prints the selected entries, and returns how many there are.
Outcome<std::uint64_t> print_selected(const ParsedOptions& parsed, const std::string& given,
                                      const Selection& selection) {
  const EntryPrinter printer(parsed);
  const auto revisions = parsed.is_on("follow") ? nullptr : open_revisions(given);
  DeletionFinder deletions(selection);
  std::uint64_t count = 0;
  const auto visit = [&](const raft::Entry& raw) {
    const LogEntry entry(raw);
    Effect effect = revisions ? revisions->find(entry) : Effect();
    effect.deleted = deletions.find(entry, effect);
    if (!selection.contains(entry, !effect.deleted.empty())) return;
    printer.print(entry, effect);
    ++count;
  };
  TRY(parsed.is_on("follow") ? follow(given, selection.from(), visit)
                             : read_entries(given, revisions ? raft::Index() : selection.from(), visit));
  return count;
}

}  // namespace

Outcome<void> dump(const ParsedOptions& parsed) {
  TRY_ASSIGN(const Selection selection, Selection::make(parsed));
  TRY(print_selected(parsed, parsed.arguments().front(), selection));
  return {};
}

Outcome<void> grep(const ParsedOptions& parsed) {
  TRY_ASSIGN(const Selection selection, Selection::make(parsed, parsed.arguments()[0]));
  TRY_ASSIGN(const std::uint64_t count, print_selected(parsed, parsed.arguments()[1], selection));
  if (count == 0) return refuse(kExitNo, "");
  return {};
}

}  // namespace tools::kvwal
