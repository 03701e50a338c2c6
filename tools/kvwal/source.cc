#include "tools/kvwal/source.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <utility>

#include "libkv/backup/archive.h"
#include "libkv/backup/backup_directory.h"
#include "libkv/directory/member_files.h"
#include "libraft/disk/disk_env.h"
#include "tools/backups/backups.h"
#include "tools/backups/input.h"
#include "tools/backups/place.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/text.h"

namespace tools::kvwal {

using namespace kv::backup;

Outcome<void> read_history(const std::string& directory, std::uint64_t cluster, raft::Index from,
                           const raft::EntryVisitor& visit, std::optional<std::uint64_t> tail) {
  TRY_ASSIGN(const auto archive, Archive::open(directory, cluster));
  // The newest segment may have no complete entry.
  const std::uint64_t newest = archive.segments().back().id.first.value();
  if (tail && *tail < newest) from = std::max(from, raft::Index(newest - *tail));
  std::string problems;
  const auto add = [&](const std::string& text) { problems += (problems.empty() ? "" : "; ") + text; };
  raft::Index after = std::max(from, archive.segments().front().id.first).previous();
  for (;;) {
    const auto read = archive.read(after, [&](const raft::Entry& entry) {
      visit(entry);
      return true;
    });
    if (!read) return refuse(read.error());
    for (const std::string& text : read->damage) {
      if (problems.find(text) == std::string::npos) add(text);
    }
    if (!read->after_gap) break;
    after = read->after_gap->previous();
    add("missing: " + describe({{read->last.next(), after}}));
  }
  return problems.empty() ? Outcome<void>() : refuse(kExitData, problems);
}

std::string Source::advice() const {
  const std::string begin = "; to save what is left, run: ";
  if (const auto wal = wal_directory(*this); !wal || *wal != path) return begin + salvage_command(path, log);
  // The path is that of a log, which does not record its data directory.
  for (const char* up : {"../..", ".."}) {
    std::error_code ignored;
    const std::string root = std::filesystem::weakly_canonical(std::filesystem::path(path) / up, ignored);
    if (std::filesystem::equivalent(kv::DataDirectory::find(root).log(), path, ignored))
      return begin + salvage_command(root);
  }
  return begin + salvage_command("DATA_DIR", path);
}

Source source_of(const std::string& argument, const ParsedOptions& parsed) {
  const std::string archive = BackupDirectory(argument).archive();
  const bool has_archive = !is_remote(argument) && !histories_in(archive).empty() && names_backups(argument);
  return {.path = has_archive ? archive : argument, .log = parsed.text("wal-dir")};
}

namespace {

Outcome<std::string> find_log(const Source& source) {
  const std::string& given = source.path;
  TRY(check_readable(given));
  if (!source.log.empty()) {
    TRY(kv::DataDirectory(given).identity());
    TRY(check_readable(source.log));
    return source.log;
  }
  std::error_code error;
  const std::string inside = kv::DataDirectory::find(given).log();
  if (!std::filesystem::is_directory(inside, error)) {
    // The record of a separate log may be unreadable.
    if (const kv::DataDirectory directory(given); directory.is_in_use())
      TRY(kv::MemberFiles(directory).survey());
    if (!is_remote(given) && names_backups(given))
      return refuse(kExitNoInput, given + ": holds backups, but no archive of the log; run: kvsnap status " +
                                      shell_word(given));
    return given;
  }
  TRY(check_readable(inside));
  return inside;
}

bool has_log_of_etcd(const std::string& directory) {
  std::error_code ignored;
  return std::ranges::any_of(std::filesystem::directory_iterator(directory, ignored),
                             [](const auto& file) { return file.path().extension() == ".wal"; });
}

}  // namespace

Outcome<std::string> wal_directory(const Source& source) {
  TRY_ASSIGN(std::string wal, find_log(source));
  if (!has_log_of_etcd(wal) && !kv::DataDirectory(source.path).has_etcd_database()) return wal;
  // After kvd move --back, the log of kvd is still among the files of etcd.
  if (const auto log = inspect(wal); log || log.error().exit != kExitNoInput) return wal;
  return refuse(kExitNoInput,
                source.path +
                    ": belongs to etcd, whose log kvwal cannot read; use etcd-dump-logs for the "
                    "log, and kvsnap for the keys");
}

kv::DataDirectory data_directory(const Source& source, const std::string& wal) {
  if (wal != source.path) return {kv::DataDirectory::find(source.path).root(), wal};
  return {(std::filesystem::path(wal) / "..").lexically_normal().string(), wal};
}

Outcome<raft::InspectedLog> inspect(const std::string& path, const raft::EntryVisitor& visit,
                                    const raft::LogEnd& end) {
  const auto env = raft::make_posix_env({});
  return outcome_of(raft::inspect_log(*env, path, visit, end));
}

Failure damage_failure(const Source& source, const raft::InspectedLog& log) {
  std::string text = log.damage->text();
  if (!log.missing.empty()) text += "; missing: " + describe(log.missing);
  return {kExitData, text + source.advice()};
}

Outcome<void> read_entries(const Source& source, raft::Index from, const raft::EntryVisitor& visit,
                           std::optional<std::uint64_t> tail) {
  const std::string& given = source.path;
  if (const std::vector<std::uint64_t> histories = histories_in(given); !histories.empty()) {
    Outcome<void> all;
    for (const std::uint64_t cluster : histories) {
      std::fflush(stdout);
      if (histories.size() > 1)
        std::fprintf(stderr, "%s: history of cluster %s\n", given.c_str(), id_text(cluster).c_str());
      if (auto read = read_history(given, cluster, from, visit, tail); all) all = std::move(read);
    }
    return all;
  }
  TRY_ASSIGN(const std::string directory, wal_directory(source));
  TRY_ASSIGN(const raft::InspectedLog inspected,
             inspect(directory, visit, {.from = from, .count = tail.value_or(UINT64_MAX)}));
  if (inspected.damage) return refuse(damage_failure(source, inspected));
  return {};
}

std::string describe(const std::vector<raft::EntryRange>& ranges) {
  std::string text;
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    const auto& [first, last] = ranges[i];
    if (i > 0) text += i + 1 == ranges.size() ? " and " : ", ";
    text += first == last
                ? "entry " + std::to_string(first.value())
                : "entries " + std::to_string(first.value()) + " to " + std::to_string(last.value());
  }
  return text;
}

std::string_view name_of(raft::EntryType type) {
  switch (type) {
    case raft::EntryType::kNoop:
      return "noop";
    case raft::EntryType::kCommand:
      return "command";
    case raft::EntryType::kConfiguration:
      return "configuration";
  }
  return "unknown";
}

}  // namespace tools::kvwal
