// An operator copies the database and the log of a member at any moment, and puts either or both back later.
// The member must have a history that has existed, or refuse and leave its data as it is.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "libkv/member/storage.h"
#include "libraft/base/random.h"
#include "tests/support/fault_env.h"

namespace sim {
namespace {

using raft::testing::FaultEnv;
using Names = std::vector<std::string>;

/// The files of one part, and what has happened to them.
struct Part {
  std::map<std::string, std::string> files;
  Names keys;    // that were written, in order
  Names starts;  // that were completed, in order
};

bool is_prefix(const Names& prefix, const Names& whole) {
  return std::ranges::mismatch(prefix, whole).in1 == prefix.end();
}

class MixedParts {
 public:
  explicit MixedParts(std::uint64_t seed) : random_(seed) {
    config_.data_dir = "/data";
    config_.wal_dir = "/log";
    config_.environment.disk = &disk_;
    config_.environment.random = [this] { return random_.next(); };
  }
  ~MixedParts() { cut_power(); }
  MixedParts(const MixedParts&) = delete;
  MixedParts& operator=(const MixedParts&) = delete;
  MixedParts(MixedParts&&) = delete;
  MixedParts& operator=(MixedParts&&) = delete;

  /// Runs the member for a while, makes a mistake, and starts it again.
  void play_round() {
    if (storage_ == nullptr) {
      ASSERT_TRUE(start());
    }
    for (auto steps = random_.below(6); steps-- > 0;) random_.below(3) == 0 ? copy_parts() : write();
    cut_power();
    const Parts before = parts();
    if (copies_.empty() || random_.below(2) == 0) copy_parts();
    const Parts& copy = copies_[random_.below(copies_.size())];
    const std::uint64_t mistake = random_.below(8);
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
  void check_keys() const {
    const auto found = storage_->machine().view().range({.key = "k", .range_end = "l"});
    Names keys;
    for (const kv::KeyValue& one : found.value().kvs) keys.push_back(one.key);
    ASSERT_EQ(keys, log_.keys);
  }

  std::uint64_t refusals = 0;

 private:
  struct Parts {
    Part database;
    Part log;
  };

  [[nodiscard]] Parts parts() const {
    Parts found{.database = database_, .log = log_};
    for (const auto& [path, bytes] : disk_.image())
      (path.starts_with("/log") ? found.log : found.database).files[path] = bytes;
    return found;
  }
  void copy_parts() { copies_.push_back(parts()); }
  void set_parts(const Part& database, const Part& log) {
    auto files = database.files;
    files.insert(log.files.begin(), log.files.end());
    disk_.restore(files);
    database_ = {.starts = database.starts};
    log_ = {.keys = log.keys, .starts = log.starts};
  }

  void cut_power() {
    disk_.cut_power(0);
    FaultEnv::run_background();
    storage_.reset();
    FaultEnv::run_background();
    disk_.power_on(random_);
  }

  raft::Result<void> open() {
    const raft::NodeId self(1);
    const kv::member::MemberList list{.cluster = 1,
                                      .self = self,
                                      .members = {{.id = self, .name = "a", .peer_urls = {"http://a:1"}}},
                                      .is_initial_member = true};
    auto opened = kv::member::Storage::open(config_, list, {}, {}, [](const std::string&) {});
    FaultEnv::run_background();
    ASSIGN_OR_RETURN(storage_, std::move(opened));
    return {};
  }

  /// The power may fail during a first attempt.
  raft::Result<void> start() {
    if (random_.below(3) == 0) {
      disk_.cut_power(random_.below(120));
      static_cast<void>(open());
      cut_power();
    }
    RETURN_IF_ERROR(open());
    log_.starts.push_back(new_name());
    database_.starts = log_.starts;
    const raft::LogState& log = storage_->log().initial_state();
    // Terms must not be what tells two histories apart.
    term_ = raft::Term(log.hard_state.term.value() + random_.below(2));
    for (raft::Index next = storage_->machine().applied().index.next(); next <= log.last;
         next = next.next()) {
      ASSIGN_OR_RETURN(const auto entries, storage_->log().read(next, next, 0));
      RETURN_IF_ERROR(storage_->machine().apply(entries));
    }
    return {};
  }

  void write() {
    kv::KvStateMachine& machine = storage_->machine();
    log_.keys.push_back(new_name());
    const std::string command =
        kv::encode_command(raft::NodeId(1), names_, kv::PutOp{.key = log_.keys.back()});
    const std::vector<raft::Entry> entries{{.index = machine.applied().index.next(),
                                            .term = term_,
                                            .type = raft::EntryType::kCommand,
                                            .payload = std::make_shared<const std::string>(command)}};
    ASSERT_TRUE(storage_->log().append({.hard_state = raft::HardState{.term = term_}, .entries = entries}));
    ASSERT_TRUE(machine.apply(entries));
    if (random_.below(10) == 0) {
      ASSERT_TRUE(machine.sync() && storage_->log().truncate_prefix(machine.applied()));
    }
    FaultEnv::run_background();
  }

  /// In ascending order.
  std::string new_name() { return "k" + std::to_string(100'000 + ++names_); }

  raft::Random random_;
  FaultEnv disk_;
  kv::member::Config config_;
  std::unique_ptr<kv::member::Storage> storage_;
  Part database_;  // these two have no files
  Part log_;
  std::vector<Parts> copies_;
  raft::Term term_;
  std::uint64_t names_ = 0;
};

TEST(MixedParts, AMemberHasAHistoryThatExistedOrRefusesAndLosesNothing) {
  const char* const wanted = std::getenv("KVD_SIM_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 40;
  constexpr std::uint64_t kRounds = 12;
  std::uint64_t refusals = 0;
  constexpr std::uint64_t kFirstSeed = 381;  // so that the default includes 405, which finds `fork-ignored`
  for (std::uint64_t seed = kFirstSeed; seed < kFirstSeed + seeds; ++seed) {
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
