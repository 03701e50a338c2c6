// An operator copies the database and the log of a member at any moment, and puts either or both back later.
// The member must have a history that has existed, or refuse and leave its data as it is.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/directory/lone_member.h"

namespace sim {
namespace {

/// The files of one part, and what has happened to them.
struct Part {
  Files files;
  Names keys;    // that were written, in order
  Names starts;  // that were completed, in order
};

bool is_prefix(const Names& prefix, const Names& whole) {
  return std::ranges::mismatch(prefix, whole).in1 == prefix.end();
}

class MixedParts {
 public:
  explicit MixedParts(std::uint64_t seed) : member_(seed) {
    member_.config.wal_dir = LoneMember::kSeparateLog;
    member_.is_older_release = seed % 4 == 0;
  }

  /// Runs the member for a while, makes a mistake, and starts it again.
  void play_round() {
    if (random_.below(6) == 0) member_.is_older_release = false;
    if (!member_.is_running()) {
      ASSERT_TRUE(start());
    }
    for (auto steps = random_.below(8); steps-- > 0;) random_.below(3) == 0 ? copy_parts() : write();
    if (random_.below(2) == 0) member_.sync_state();
    member_.cut_power();
    const Parts before = parts();
    // After both parts were put back, the operator often wants the newer database after all.
    const bool regrets = abandoned_ && random_.below(2) == 0;
    const bool takes_latest = !copies_.empty() && random_.below(2) == 0;
    if (copies_.empty() || (!takes_latest && random_.below(2) == 0)) copy_parts();
    const Parts copy = regrets        ? *abandoned_
                       : takes_latest ? copies_.back()
                                      : copies_[random_.below(copies_.size())];
    const std::uint64_t mistake = regrets ? 0 : random_.below(8);
    abandoned_ = mistake == 2 || mistake == 3 ? std::optional(before) : std::nullopt;
    const bool replaces_database = mistake < 4 || mistake == 7;
    const bool replaces_log = mistake >= 2;
    const Parts source = mistake == 7 ? Parts() : copy;  // both are lost, and the member begins anew
    set_parts(replaces_database ? source.database : before.database, replaces_log ? source.log : before.log);
    const bool has_existed = is_prefix(database_.starts, log_.starts);
    if (start()) {
      ASSERT_TRUE(has_existed) << "the log has not seen the last start of the database";
      return;
    }
    ++refusals;
    ASSERT_FALSE(replaces_database && replaces_log) << "a whole copy was refused";
    const Parts refused = parts();
    set_parts(replaces_database ? before.database : refused.database,
              replaces_log ? before.log : refused.log);
    ASSERT_TRUE(start()) << "the refused start has changed the part that was not replaced";
  }

  /// The member must have exactly the writes in its log.
  void check_keys() const { ASSERT_EQ(member_.keys(), log_.keys); }

  std::uint64_t refusals = 0;

 private:
  struct Parts {
    Part database;
    Part log;
  };

  [[nodiscard]] Parts parts() const {
    Parts found{.database = database_, .log = log_};
    found.database.files = member_.copy_of(LoneMember::kRoot);
    found.log.files = member_.copy_of(LoneMember::kSeparateLog);
    return found;
  }
  void copy_parts() { copies_.push_back(parts()); }
  void set_parts(const Part& database, const Part& log) {
    member_.replace(LoneMember::kRoot, database.files);
    member_.replace(LoneMember::kSeparateLog, log.files);
    database_ = {.starts = database.starts};
    log_ = {.keys = log.keys, .starts = log.starts};
  }

  /// The power may fail during a first attempt.
  raft::Result<void> start() {
    if (random_.below(3) == 0) {
      member_.disk.cut_power(random_.below(200));
      static_cast<void>(member_.start());
      member_.cut_power();
    }
    RETURN_IF_ERROR(member_.start());
    log_.starts.push_back(new_name());
    database_.starts = log_.starts;
    return {};
  }

  void write() {
    log_.keys.push_back(new_name());
    member_.put(log_.keys.back());
    if (random_.below(10) == 0) member_.compact_log();
  }

  /// In ascending order.
  std::string new_name() { return "k" + std::to_string(100'000 + ++names_); }

  LoneMember member_;
  raft::Random& random_ = member_.random;
  Part database_;  // these two have no files
  Part log_;
  std::vector<Parts> copies_;
  std::optional<Parts> abandoned_;  // by the last mistake
  std::uint64_t names_ = 0;
};

TEST(MixedParts, AMemberHasAHistoryThatExistedOrRefusesAndLosesNothing) {
  const char* const wanted = std::getenv("KVD_SIM_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 40;
  constexpr std::uint64_t kRounds = 12;
  std::uint64_t refusals = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    MixedParts member(seed);
    for (std::uint64_t round = 0; round < kRounds; ++round) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", round " + std::to_string(round));
      ASSERT_NO_FATAL_FAILURE(member.play_round());
      ASSERT_NO_FATAL_FAILURE(member.check_keys());
    }
    refusals += member.refusals;
  }
  EXPECT_GT(refusals, seeds);
  EXPECT_LT(refusals, seeds * kRounds / 2);
}

}  // namespace
}  // namespace sim
