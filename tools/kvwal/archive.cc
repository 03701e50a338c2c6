// kvwal archive: copies the committed entries of a log to an archive.
#include "tools/archive/archive.h"

#include <chrono>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <optional>
#include <thread>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libraft/base/durable_file.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/follower.h"
#include "tools/archive/writer.h"
#include "tools/common/error_exit.h"
#include "tools/common/escape.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

/// How often the log is read. This is also how many seconds of writes are lost together with the machine.
constexpr std::chrono::seconds kArchiveInterval{1};

std::string describe_gaps(const std::vector<raft::EntryRange>& gaps) {
  return describe(gaps) +
         ": deleted by the server before they could be archived; to restore later states, make a new backup "
         "now: kvctl snapshot save FILE";
}

/// The identity is in the data directory. The log may be given as well, if it is in it.
Outcome<kv::Identity> identity_of(const std::string& given, const std::string& wal) {
  auto identity = kv::DataDirectory(given).identity();
  if (!identity && wal == given) identity = kv::DataDirectory(given + "/..").identity();
  if (!identity) return refuse(failure_of(identity.error()));
  return std::move(*identity);
}

/// Writes entries in runs of a suitable size. The first error is kept, and ends the command.
class RunCollector {
 public:
  /// `check` is called before each write.
  RunCollector(const std::string& directory, const kv::Identity& identity, raft::Index last,
               std::function<Outcome<void>()> check)
      : writer_(directory, identity.cluster, identity.member), check_(std::move(check)), last_(last) {}

  void add(const raft::Entry& entry) {
    if (failed_) return;
    if (last_ != raft::Index() && entry.index != last_.next()) report_gap(entry.index);
    if (!run_.empty() && bytes_ + entry.bytes().size() > kRunBytes) flush();
    bytes_ += entry.bytes().size() + kEntryHeadBytes;
    last_ = entry.index;
    run_.push_back(entry);
  }

  void flush() {
    if (run_.empty() || failed_) return;
    if (const auto checked = check_(); !checked) {
      failed_ = checked.error();
    } else if (const auto written = writer_.write(run_); !written) {
      failed_ = failure_of(written.error());
    }
    count_ += run_.size();
    run_.clear();
    bytes_ = 0;
  }

  [[nodiscard]] const std::optional<Failure>& failed() const { return failed_; }
  [[nodiscard]] const std::vector<raft::EntryRange>& gaps() const { return gaps_; }
  [[nodiscard]] raft::Index last() const { return last_; }
  [[nodiscard]] std::uint64_t count() const { return count_; }

 private:
  /// More than the fields of an entry need in a run.
  static constexpr std::size_t kEntryHeadBytes = 32;

  void report_gap(raft::Index next) {
    flush();
    gaps_.push_back({last_.next(), next.previous()});
    std::fprintf(stderr, "kvwal: warning: %s\n", describe_gaps({gaps_.back()}).c_str());
  }

  ArchiveWriter writer_;
  const std::function<Outcome<void>()> check_;
  raft::Index last_;  // 0: none yet
  std::vector<raft::Entry> run_;
  std::size_t bytes_ = 0;
  std::uint64_t count_ = 0;
  std::vector<raft::EntryRange> gaps_;
  std::optional<Failure> failed_;
};

/// Until an upgrade from an old version is confirmed, the log does not say which entries are committed.
Outcome<void> check_commit_index(const std::string& wal) {
  constexpr std::uint64_t kFirstEntries = 100;  // a new cluster stores it after a few entries
  TRY_ASSIGN(const raft::InspectedLog log, inspect(wal));
  const raft::StateRecord& record = log.log.record;
  if (record.sequence == 0 || record.commit || log.log.entries < kFirstEntries) return {};
  return refuse(
      kExitTemporary,
      wal +
          ": cannot be archived before the upgrade of the cluster is confirmed; when all members run "
          "the new version, run: kvctl downgrade cancel");
}

/// Returns the last entry that an earlier run, or another member, has archived.
Outcome<raft::Index> archived_before(const std::string& to, std::uint64_t cluster) {
  const auto archive = Archive::open(to, cluster);
  if (!archive && archive.error().code == raft::ErrorCode::kNotFound) return raft::Index();
  if (!archive) return refuse(failure_of(archive.error()));
  const auto last = archive->last();
  if (!last) return refuse(failure_of(last.error()));
  return *last;
}

}  // namespace

Outcome<void> archive(const ParsedOptions& parsed) {
  const std::string& given = parsed.arguments().front();
  const std::string to = parsed.text("to");
  if (to.empty()) return refuse_usage("--to is missing: the directory of the archive");
  TRY_ASSIGN(const std::string wal, wal_directory(given));
  TRY_ASSIGN(const kv::Identity identity, identity_of(given, wal));
  TRY(check_commit_index(wal));
  if (auto created = raft::create_directories_durably(to); !created)
    return refuse(failure_of(created.error()));
  TRY_ASSIGN(const raft::Index before, archived_before(to, identity.cluster));
  const auto env = raft::make_posix_env({});
  raft::LogFollower log(*env, wal, before);
  // A recovery or a restore can put a new cluster in the place of this one.
  const auto check_identity = [&]() -> Outcome<void> {
    TRY_ASSIGN(const kv::Identity now, identity_of(given, wal));
    if (now == identity) return {};
    return refuse(kExitTemporary, given + ": belongs to another cluster now; start the command again");
  };
  RunCollector collector(to, identity, before, check_identity);
  for (;;) {
    const auto polled = log.poll([&](const raft::Entry& entry) { collector.add(entry); });
    collector.flush();
    if (collector.failed()) return refuse(*collector.failed());
    if (!polled) return refuse(failure_of(polled.error()));
    if (!parsed.is_on("follow")) break;
    std::this_thread::sleep_for(kArchiveInterval);
  }
  std::printf("%s: %llu new entries of cluster %s, up to entry %llu\n", to.c_str(),
              static_cast<unsigned long long>(collector.count()), id_text(identity.cluster).c_str(),
              static_cast<unsigned long long>(collector.last().value()));
  if (!collector.gaps().empty()) return refuse(kExitLimit, describe_gaps(collector.gaps()));
  return {};
}

}  // namespace tools::kvwal
