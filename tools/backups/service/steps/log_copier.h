// Copies the entries that an archive lacks from the log of a member.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/backups/service/steps/archive_link.h"

namespace tools {

/// Notes in the archive when a leader's clock was ahead. Thread: one.
class ClockFaultFinder {
 public:
  explicit ClockFaultFinder(ArchiveLink& link) : link_(link) {}

  /// Takes the entries in order.
  void add(const raft::Entry& entry);
  Outcome<void> write_notes();

 private:
  ArchiveLink& link_;
  kv::backup::ClockWatch clock_{link_.identity.cluster};
  kv::backup::Time newest_time_;
  /// The faults that the member has noted, and that no entry has shown yet.
  std::vector<kv::backup::ClockFault> of_member_ = link_.member->clock_faults();
  std::vector<kv::backup::ClockFault> found_;  // the faults that are not in the archive yet
  kv::backup::Time warned_;                    // when the fault of the last warning was seen
};

/// Copies entries to the archive. It must not be used after a failure. Thread: one.
class LogCopier {
 public:
  /// `after_run` is called whenever entries have become durable.
  LogCopier(ArchiveLink& link, SourceLog& log, std::function<void()> after_run)
      : link_(link), log_(log), after_run_(std::move(after_run)) {}

  Outcome<void> open();
  /// Copies what has been committed since the last call.
  Outcome<void> copy();
  /// A snapshot can replace the log without adding an entry, which copy() does not notice.
  Outcome<void> look_for_snapshot();

  /// The entries up to here are archived or lost.
  [[nodiscard]] raft::Index last() const { return last_; }
  /// Like last(), but not beyond the last entry that was read from the member's log.
  [[nodiscard]] raft::Index last_seen() const { return std::min(last_, seen_); }
  /// The last entry that the archive had at the start.
  [[nodiscard]] raft::Index first_end() const { return end_.index; }
  [[nodiscard]] std::uint64_t count() const { return count_; }
  /// How often the log has lacked entries. Before the first archived one, that leaves no gap.
  [[nodiscard]] std::size_t skips() const { return skips_; }
  [[nodiscard]] const std::vector<kv::backup::IndexSet::Range>& gaps() const { return gaps_; }

 private:
  void find_first_missing(ClusterArchive::Survey survey);
  void add(const raft::Entry& entry);
  /// The log no longer has the entries up to `index`.
  void skip_to(raft::Index index);
  void flush();
  Outcome<void> write_run();
  Outcome<void> compare_with_archive();
  Outcome<void> keep_confirmation_before(raft::Index index);

  ArchiveLink& link_;
  SourceLog& log_;
  const std::function<void()> after_run_;
  ClockFaultFinder clock_faults_{link_};
  kv::backup::IndexSet archived_;          // the entries of the archive at the start
  kv::backup::Mark end_;                   // the last one of them
  std::optional<raft::Entry> uncompared_;  // the newest entry of the member that the archive may have
  raft::Index seen_ = log_.first_base().index;
  raft::Index last_ = seen_;
  std::vector<raft::Entry> run_;  // follows last_
  std::size_t run_bytes_ = 0;
  std::uint64_t count_ = 0;
  std::size_t skips_ = 0;
  std::vector<kv::backup::IndexSet::Range> gaps_;
  Outcome<void> written_;  // the first failure, which the visitor of the log cannot return
};

std::string describe_gaps(const std::vector<kv::backup::IndexSet::Range>& gaps);

}  // namespace tools
