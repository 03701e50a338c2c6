// Months in the life of a directory of backups and its remote copy, with accidents, as the pure code sees
// them.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>

#include "libkv/backup/remote_plan.h"
#include "libkv/backup/retention.h"

namespace kv::backup {
namespace {

using raft::Index;

constexpr std::uint64_t kHour = 3'600'000;
constexpr std::uint64_t kStep = 6 * kHour;
constexpr std::uint64_t kKeptDays = 5;
constexpr std::uint64_t kStranger = 0xffff;

/// An entry as it really was. Its hash is its position in Months::entries_.
struct TrueEntry {
  std::uint64_t parent = 0;
  Mark mark;
  Time written;  // by a clock that is right
};

/// What a snapshot of the machine includes.
struct Machine {
  std::uint64_t cluster = 1;
  std::int64_t first_revision = 0;
  std::uint64_t tip = 0;
  raft::Term term{1};
  bool has_times = true;
  ClockWatch clock{cluster};
  Catalog directory;
  std::optional<std::uint64_t> branch;  // on the remote
};

class Months {
 public:
  explicit Months(unsigned seed) : random_(seed) {
    found_cluster(0);
    store(remote_stem(Backup{.cluster = kStranger, .index = Index(5), .time = Time(1000)}), {});
    store(remote_stem(Backup{.cluster = kStranger, .index = Index(9), .time = Time(2000)}), {});
  }

  void step() {
    for (int i = 0; i < 6; ++i) {
      now_ = now_ + (kStep / 6);
      write();
      upload();
    }
    if (one_in(5) || !is_restorable_here()) back_up();
    upload();
    check_remote_is_complete();
    prune(one_in(30) ? kHour * 24 * (3 + now_.value() % 100) : 0);
    have_accident();
    check_promises();
  }

  std::map<std::string, int> counts;

 private:
  bool one_in(unsigned n) { return random_() % n == 0; }

  std::uint64_t ancestor(std::uint64_t entry, Index index) const {
    while (entries_[entry].mark.index > index) entry = entries_[entry].parent;
    return entry;
  }

  void found_cluster(std::int64_t revision) {
    machine_ = {.cluster = ++clusters_, .first_revision = revision};
    snapshot_.reset();
    machine_.has_times = one_in(2);
    write();
    if (machine_.has_times) return;
    back_up();
    for (auto count = random_() % 3; count > 0; --count) {
      write();
      if (one_in(2)) upload();
    }
    machine_.has_times = true;
  }

  /// All that is left of a cluster is a backup whose name does not say when it was last changed.
  void leave_backup_of_older_version() {
    const Time time(now_.value() / 1000 * 1000);
    now_ = now_ + (1 + random_() % 3000);
    entries_.push_back({.mark = {Index(1), now_, EntryHash(entries_.size())}, .written = now_});
    store(remote_stem(Backup{.cluster = ++clusters_, .index = Index(1), .time = time}), entries_.size() - 1);
  }

  /// The entries are only archived when their times have passed.
  void lead_with_wrong_clock_unseen() {
    const std::uint64_t ahead = kHour * (1 + random_() % 30);
    for (const std::uint64_t error : {ahead, std::uint64_t{0}}) {
      machine_.term = machine_.term.next();
      write(error, Archived::kLate);
    }
    now_ = entries_[machine_.tip].mark.time + 1000;
    ++counts["unseen clocks"];
  }

  enum class Archived : std::uint8_t { kAtOnce, kLate, kNever };

  /// Appends a few entries.
  void write(std::uint64_t ahead = 0, Archived archived = Archived::kAtOnce) {
    const Index first = entries_[machine_.tip].mark.index + 1;
    Catalog& directory = machine_.directory;
    const auto note = [&](const std::optional<ClockFault>& fault) {
      if (fault) directory.clock_faults.push_back(*fault);
    };
    for (auto count = 1 + random_() % 2; count > 0; --count) {
      const Mark last = entries_[machine_.tip].mark;
      now_ = now_ + 1000;
      const Time time = machine_.has_times ? std::max(last.time, now_ + ahead) : Time();
      entries_.push_back({.parent = machine_.tip,
                          .mark = {last.index + 1, time, EntryHash(entries_.size())},
                          .written = now_});
      machine_.tip = entries_.size() - 1;
      note(machine_.clock.add(machine_.term, time));
    }
    const Mark last = entries_[machine_.tip].mark;
    if (archived == Archived::kNever) return;
    directory.pieces.push_back({.cluster = machine_.cluster,
                                .first = first,
                                .last = last,
                                .undated = {.index = machine_.has_times ? Index() : last.index},
                                .time = last.time,
                                .written = now_,
                                .path = "segment " + std::to_string(last.hash->value())});
    if (archived == Archived::kLate) return;
    note(machine_.clock.compare(last.time, now_));
    directory.confirmations = {{machine_.cluster, 1, last.index, now_}};
  }

  bool is_restorable_here() const {
    const auto period = newest_period(machine_.directory, {machine_.cluster});
    return period && period->last == entries_[machine_.tip].mark.index;
  }

  /// The name is a whole second, and the cluster may go on before its state is read.
  void back_up() {
    now_ = now_ + (1000 + random_() % 1000);
    const Time time(now_.value() / 1000 * 1000);
    if (machine_.has_times && one_in(2)) write();
    const Mark last = entries_[machine_.tip].mark;
    machine_.directory.backups.push_back(
        {.cluster = machine_.cluster,
         .index = last.index,
         .revision = machine_.first_revision + static_cast<std::int64_t>(last.index.value()),
         .time = time,
         .changed = last.time,
         .path = "backup " + std::to_string(now_.value())});
  }

  void store(const std::string& stem, std::uint64_t entry) {
    const std::string name = stored_name(stem, 1, true);
    const Catalog parsed = parse_listing("1 " + name);
    ASSERT_EQ(parsed.backups.size() + parsed.pieces.size(), 1U) << name;
    if (!last_entries_.emplace(name, entry).second) return;
    std::ranges::copy(parsed.backups, std::back_inserter(remote_.backups));
    std::ranges::copy(parsed.pieces, std::back_inserter(remote_.pieces));
  }

  void erase(Catalog& catalog, const std::vector<std::string>& paths) {
    for (const std::string& path : paths) {
      std::erase_if(catalog.backups, [&](const Backup& one) { return one.path == path; });
      std::erase_if(catalog.pieces, [&](const Piece& one) { return one.path == path; });
      last_entries_.erase(path);
    }
  }

  Catalog stored() const { return part_of(remote_, machine_.cluster, machine_.branch, key_); }
  Time remote_cutoff() const { return expiry_cutoff(part_of(remote_, machine_.cluster), kKeptDays); }

  void send(IndexSet::Range range) {
    const std::vector<ClockFault> faults = clock_faults_of(machine_.directory);
    const auto is_wrong = [&](Index index) {
      return is_misdated(faults, entries_[ancestor(machine_.tip, index)].mark.time);
    };
    Index end = range.first;
    while (end < range.second && is_wrong(end + 1) == is_wrong(end)) end = end.next();
    const Mark last = entries_[ancestor(machine_.tip, end)].mark;
    store(remote_stem(
              Piece{.cluster = machine_.cluster,
                    .branch = *machine_.branch,
                    .first = range.first,
                    .before = entries_[ancestor(machine_.tip, range.first - 1)].mark.hash,
                    .last = last,
                    .undated = undated_for(machine_.directory, range.first),
                    .time = time_of_piece(machine_.directory, stored(),
                                          entries_[ancestor(machine_.tip, range.first)].mark.time, last),
                    .key = key_}),
          last.hash->value());
  }

  void upload() {
    const Catalog& local = machine_.directory;
    machine_.directory.now = remote_.now = now_;
    const auto mark_at = [this](Index index) { return entries_[ancestor(machine_.tip, index)].mark; };
    const std::uint64_t branch =
        choose_branch(local, mark_at, part_of(remote_, machine_.cluster), machine_.branch).branch;
    counts["branches"] += branch != machine_.branch.value_or(1) ? 1 : 0;
    machine_.branch = branch;
    for (int files = 0;; ++files) {
      ASSERT_LT(files, 100) << "the uploads do not end";
      const Missing missing = missing_files(local, stored(), remote_cutoff());
      if (missing.newest) {
        send(*missing.newest);
      } else if (!missing.backups.empty()) {
        Backup backup = missing.backups.front();
        backup.branch = branch;
        backup.key = key_;
        store(remote_stem(backup), ancestor(machine_.tip, backup.index));
      } else if (missing.older) {
        send(*missing.older);
      } else {
        return;
      }
    }
  }

  void check_remote_is_complete() {
    const auto period = newest_period(stored(), {machine_.cluster, *machine_.branch});
    ASSERT_TRUE(period);
    EXPECT_EQ(period->last, entries_[machine_.tip].mark.index);
  }

  /// Returns the parts of the periods that are in the kept days.
  std::set<std::tuple<History, Time, Time>> promise(const Catalog& catalog) const {
    const Time cutoff = now_ - kKeptDays * 24 * kHour;
    std::set<std::tuple<History, Time, Time>> kept;
    for (const Period& one : periods_of(catalog)) {
      if (one.until > cutoff) kept.emplace(history_of(one), std::max(one.from, cutoff), one.until);
    }
    return kept;
  }

  /// `ahead` is the error of the clock.
  void prune(std::uint64_t ahead) {
    for (const IndexSet::Range& range : ranges_to_merge(machine_.directory, stored(), 2 * kStep)) {
      send(range);
      ++counts["merges"];
    }
    for (Catalog* const place : {&machine_.directory, &remote_}) {
      const auto before = promise(*place);
      if (place == &remote_) erase(remote_, merged_files(stored()));
      Catalog own = part_of(*place, machine_.cluster);
      own.now = own.now + ahead;
      const std::vector<std::string> expired = expired_files(own, expiry_cutoff(own, kKeptDays));
      counts["expired"] += static_cast<int>(expired.size());
      erase(*place, expired);
      EXPECT_EQ(promise(*place), before);
    }
    EXPECT_EQ(part_of(remote_, kStranger).backups.size(), 2U);
    const Missing missing = missing_files(machine_.directory, stored(), remote_cutoff());
    EXPECT_TRUE(missing.backups.empty() && !missing.newest && !missing.older) << "deleted, and sent again";
  }

  void have_accident() {
    const Catalog own = part_of(remote_, machine_.cluster);
    switch (random_() % 40) {
      case 0:
        return write(0, Archived::kNever);
      case 1:
        return write(kHour * (1 + random_() % 30));
      case 2:
        key_ = key_.next();
        return;
      case 3:
        return erase(remote_, {own.backups[random_() % own.backups.size()].path});
      case 4:
      case 5:
        return erase(remote_, {own.pieces[random_() % own.pieces.size()].path});
      case 6:
        return found_cluster(one_in(2) ? 0 : static_cast<std::int64_t>(now_.value()) * 1000);
      case 7:
      case 8:
        snapshot_ = machine_;
        return;
      case 9:
      case 10:
        // With times in the future, the new entries would have those of the old ones.
        if (snapshot_ && entries_[machine_.tip].mark.time <= now_) machine_ = *snapshot_;
        return;
      case 11:
        return leave_backup_of_older_version();
      case 12:
        return lead_with_wrong_clock_unseen();
      default:
        return;
    }
  }

  /// Returns the last entry of the state that a restore gives, and the next one if it is known.
  std::pair<std::uint64_t, std::uint64_t> restore(const Backup& backup, std::optional<Time> time) {
    std::uint64_t state = last_entries_.at(backup.path);
    const Catalog part = part_of(remote_, backup.cluster, backup.branch);
    for (const Piece& piece : choose_pieces(part.pieces, backup.index, time)) {
      const std::uint64_t last = last_entries_.at(piece.path);
      EXPECT_EQ(ancestor(last, entries_[state].mark.index), state) << piece.path << " is of another history";
      while (state != last && !::testing::Test::HasFailure()) {
        const std::uint64_t next = ancestor(last, entries_[state].mark.index + 1);
        if (time && entries_[next].mark.time > *time) return {state, next};
        state = next;
      }
    }
    return {state, 0};
  }

  void check_promises() {
    const std::vector<Period> periods = periods_of(remote_);
    const Period period = one_in(4) ? periods.back() : periods[random_() % periods.size()];
    if (period.cluster == kStranger) return;
    ASSERT_LE(period.until, now_ + kClockSlack);
    check_promise(period, period.from + random_() % (period.until - period.from + 1));
    check_promise(period, period.from);
    check_promise(period, std::min(period.from + random_() % 5000, period.until));
    check_promise(period, period.until);
    const Time named = remote_.backups[random_() % remote_.backups.size()].time;
    if (period.from <= named && named <= period.until) check_promise(period, named);
    const Catalog own = part_of(remote_, period.cluster);
    const bool has_branches =
        std::ranges::any_of(own.backups, [&](const Backup& one) { return one.branch != period.branch; });
    EXPECT_FALSE(has_branches && choose_backups(own, {})) << "a branch is guessed";
  }

  /// The history of the keys is always compacted, so a restore cannot go back from its backup.
  void check_promise(const Period& period, Time time) {
    const auto backups =
        choose_backups(remote_, {.cluster = period.cluster, .branch = period.branch, .time = time});
    ASSERT_TRUE(backups) << backups.error().text();
    const auto [state, next] = restore(backups->front(), time);
    const Catalog part = part_of(remote_, period.cluster, period.branch);
    const std::vector<ClockFault> faults = clock_faults_of(part);
    const bool is_undated =
        entries_[state].mark.time == Time() && entries_[state].mark.index > backups->front().index;
    if (is_undated || entries_[state].mark.time > time ||
        (next != 0 && is_misdated(faults, entries_[next].mark.time))) {
      ++counts[is_undated ? "undated" : backups->front().key == kUnnamedKey ? "older names" : "refusals"];
      EXPECT_TRUE(std::ranges::any_of(misdated_periods(remote_), [&](const Period& one) {
        return history_of(one) == history_of(period) && one.from <= time && time <= one.until;
      })) << "the time is refused, but its period is not named";
      return;
    }
    ++counts["restores"];
    EXPECT_LE(entries_[state].written, time);
    EXPECT_TRUE(next == 0 ? entries_[state].mark.index == period.last : entries_[next].written > time)
        << "at " << time.value() << ", from " << backups->front().path << " to entry "
        << entries_[state].mark.index.value() << "; the next one is of " << entries_[next].written.value()
        << ", and dated " << entries_[next].mark.time.value();
    const Index reached = entries_[state].mark.index;
    EXPECT_TRUE(next != 0 || std::ranges::any_of(confirmations_of(part),
                                                 [&](const Confirmed& one) {
                                                   return one.index <= reached && one.time >= time;
                                                 }))
        << "the restore is not told that nothing else was written until " << time.value();
  }

  std::mt19937_64 random_;
  Time now_{1'790'000'000'000};
  std::vector<TrueEntry> entries_{1};
  std::uint64_t clusters_ = 0;
  KeyId key_ = kNoKey + 1;
  Machine machine_;
  std::optional<Machine> snapshot_;
  Catalog remote_{.is_remote = true};
  std::map<std::string, std::uint64_t> last_entries_;  // of the files on the remote
};

TEST(Months, WhatIsPromisedIsRestoredAndNeverPruned) {
  const char* const wanted = std::getenv("KVD_SEEDS");
  const unsigned long seeds = wanted == nullptr ? 4 : std::stoul(wanted);
  std::map<std::string, int> counts;
  for (unsigned seed = 1; seed <= seeds; ++seed) {
    Months months(seed);
    for (int step = 0; step < 4 * 61; ++step) {
      months.step();
      ASSERT_FALSE(HasFailure()) << "seed " << seed << ", step " << step;
    }
    for (const auto& [name, count] : months.counts) counts[name] += count;
  }
  for (const char* name :
       {"branches", "merges", "expired", "refusals", "restores", "undated", "older names", "unseen clocks"})
    EXPECT_GT(counts[name], 0) << name;
}

TEST(Months, ABusyDayLeavesAFewHundredPieces) {
  Catalog stored{.now = Time(24 * kHour + 5000)};
  for (std::uint64_t index = 1; index <= 17'280; ++index) {
    stored.pieces.push_back({.first = Index(index),
                             .last = {.index = Index(index), .time = Time((index - 1) * 5000)},
                             .time = Time((index - 1) * 5000),
                             .path = std::to_string(index)});
  }
  const std::vector<IndexSet::Range> ranges = ranges_to_merge(stored, stored, 300'000);
  EXPECT_EQ(ranges.size(), 288U);
  for (const auto& [first, last] : ranges) {
    Piece merged = stored.pieces[last.value() - 1];
    merged.first = first;
    merged.path = "merged";
    stored.pieces.push_back(merged);
  }
  EXPECT_EQ(merged_files(stored).size(), 17'280U);
  EXPECT_TRUE(ranges_to_merge(stored, stored, 300'000).empty());
}

}  // namespace
}  // namespace kv::backup
