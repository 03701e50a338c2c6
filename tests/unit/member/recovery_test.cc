// A data directory becomes a cluster of one member, also if the recovery is interrupted at any step.
#include "libkv/member/recovery.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <span>

#include "libkv/directory/data_directory.h"
#include "libkv/machine/state_machine.h"
#include "libkv/member/last_start.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"
#include "tests/support/data_directory.h"
#include "tests/support/temporary_directory.h"

namespace kv::member {
namespace {

namespace fs = std::filesystem;

constexpr raft::EntryId kFirstEntry{raft::Index(1), raft::Term(1)};
constexpr Identity kOld{.cluster = 0xc1, .member = 1};
constexpr std::uint64_t kKeys = 40;
constexpr std::uint64_t kApplied = 25;  // entries that the state contains; the others are only in the log

class RecoveryTest : public ::testing::Test {
 protected:
  RecoveryTest() {
    EXPECT_TRUE(claim(DataDirectory(data_dir_), kOld));
    const auto log = raft::open_log_store(
        {.env = env_.get(), .path = data_dir_ + "/member/wal", .first_base = kFirstEntry});
    std::vector<raft::Entry> entries;
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      const kv::PutOp put{.key = "key/" + std::to_string(i), .value = "value"};
      entries.push_back(
          {.index = kFirstEntry.index + (i + 1),
           .term = raft::Term(3),
           .type = raft::EntryType::kCommand,
           .payload = std::make_shared<const std::string>(kv::encode_command(raft::NodeId(1), i, put))});
    }
    EXPECT_TRUE((*log)->append({.hard_state = raft::HardState{raft::Term(3), {}}, .entries = entries}));
    const auto machine = open_state(data_dir_, kOld.cluster, kFirstEntry.index, kMembers);
    EXPECT_TRUE(machine->apply(std::span(entries).first(kApplied)));
  }

  std::unique_ptr<kv::KvStateMachine> open_state(const std::string& data_dir, std::uint64_t cluster,
                                                 raft::Index log_base,
                                                 const std::vector<kv::MemberInfo>& members = {}) {
    auto machine = kv::KvStateMachine::open({.env = env_.get(),
                                             .path = data_dir + "/member/snap/db/snap",
                                             .members = members,
                                             .cluster_id = cluster,
                                             .log_base = log_base,
                                             .first = members.empty() ? raft::EntryId() : kFirstEntry});
    EXPECT_TRUE(machine) << machine.error().text();
    return std::move(*machine);
  }

  static RecoveryOptions options(const std::string& data_dir) {
    return {.data_dir = data_dir,
            .wal_dir = data_dir + "/member/wal",
            .find_running = [](std::uint64_t, const auto&) { return std::set<raft::NodeId>(); },
            .progress = [](const std::string&) {}};
  }

  /// A removal takes two entries here: the command, and a configuration without this member.
  void append_own_removal(const std::string& data_dir, std::size_t appended, std::uint64_t committed) {
    ASSERT_TRUE(write_last_start(DataDirectory(data_dir),
                                 {.name = "a", .peer_urls = {.urls = kMembers[0].peer_urls}}));
    const raft::Index last = kFirstEntry.index + kKeys;
    const auto entry = [](raft::Index index, raft::EntryType type, const std::string& bytes) {
      return raft::Entry{index, raft::Term(3), type, std::make_shared<const std::string>(bytes)};
    };
    const std::string removal =
        kv::encode_command(raft::NodeId(1), kKeys, kv::RemoveMemberOp{raft::NodeId(1)});
    const std::string others = raft::encode_membership({.voters = {raft::NodeId(2), raft::NodeId(3)}});
    const auto log = raft::open_log_store({.env = env_.get(), .path = data_dir + "/member/wal"});
    std::vector entries{entry(last + 1, raft::EntryType::kCommand, removal),
                        entry(last + 2, raft::EntryType::kConfiguration, others)};
    entries.resize(appended);
    ASSERT_TRUE((*log)->append({.entries = entries, .commit = last + committed}));
  }

  /// Opens the directory as kvd does.
  void expect_recovered(const std::string& data_dir) {
    const auto identity = DataDirectory(data_dir).identity();
    ASSERT_TRUE(identity) << identity.error().text();
    EXPECT_NE(identity->cluster, kOld.cluster);
    EXPECT_EQ(identity->member, kOld.member);
    EXPECT_TRUE(was_recovered(data_dir).value_or(false));
    const auto log = raft::open_log_store({.env = env_.get(), .path = data_dir + "/member/wal"});
    ASSERT_TRUE(log) << log.error().text();
    const raft::LogState& found = (*log)->initial_state();
    EXPECT_EQ(found.last, found.base.index);
    const auto machine = open_state(data_dir, identity->cluster, found.base.index);
    EXPECT_EQ(machine->applied(), found.base);
    EXPECT_EQ(machine->view().keys(), kKeys);
    ASSERT_EQ(machine->members().size(), 1U);
    EXPECT_EQ(machine->members().front().id, raft::NodeId(1));
    EXPECT_EQ(machine->configuration().members.voters, std::vector{raft::NodeId(1)});
  }

  const raft::testing::TemporaryDirectory directory_;
  const std::string data_dir_ = directory_.path() + "/data";
  const std::unique_ptr<leveldb::Env> env_ = raft::make_posix_env({});
  const std::vector<kv::MemberInfo> kMembers{
      {.id = raft::NodeId(1), .name = "a", .peer_urls = {"http://10.0.0.1:2380"}},
      {.id = raft::NodeId(2), .name = "b", .peer_urls = {"http://10.0.0.2:2380"}},
      {.id = raft::NodeId(3), .name = "", .peer_urls = {"http://10.0.0.3:2380"}}};
};

TEST_F(RecoveryTest, TheNewClusterHasTheWholeLog) {
  const auto recovery = recover_member(options(data_dir_));
  ASSERT_TRUE(recovery) << recovery.error().text();
  ASSERT_TRUE(*recovery);
  EXPECT_EQ((*recovery)->uncertain, kKeys - kApplied);
  EXPECT_EQ((*recovery)->last, kFirstEntry.index + kKeys);
  EXPECT_EQ((*recovery)->old_revision, 1 + static_cast<std::int64_t>(kKeys));
  EXPECT_EQ((*recovery)->others.size(), 2U);
  expect_recovered(data_dir_);
  const auto again = recover_member(options(data_dir_));
  ASSERT_TRUE(again) << again.error().text();
  EXPECT_FALSE(*again) << "it is already alone";
}

TEST_F(RecoveryTest, ASecondRecoveryFromTheSameDataDoesNotReuseRevisions) {
  const auto revision_at = [&](std::uint64_t now) -> std::int64_t {
    const std::string copy = directory_.path() + "/" + std::to_string(now);
    fs::copy(data_dir_, copy, fs::copy_options::recursive);
    RecoveryOptions at_that_time = options(copy);
    at_that_time.now = now;
    const auto recovery = recover_member(at_that_time);
    return recovery && *recovery ? (*recovery)->revision : -1;
  };
  constexpr std::uint64_t kNow = 1'800'000'000'000;
  EXPECT_EQ(revision_at(kNow + 1000) - revision_at(kNow), 1'000'000);
  EXPECT_EQ(revision_at(0), 1'000'000'001 + static_cast<std::int64_t>(kKeys)) << "the clock is behind";
}

TEST_F(RecoveryTest, OnlyEntriesAfterTheCommitIndexAreUncertain) {
  auto log = raft::open_log_store({.env = env_.get(), .path = data_dir_ + "/member/wal"});
  ASSERT_TRUE((*log)->append({.hard_state = raft::HardState{raft::Term(4), {}},
                              .entries = {},
                              .commit = kFirstEntry.index + (kKeys - 3)}));
  log->reset();
  const auto recovery = recover_member(options(data_dir_));
  ASSERT_TRUE(recovery && *recovery);
  EXPECT_EQ((*recovery)->uncertain, 3U);
}

TEST_F(RecoveryTest, ACrashAtAnyStepIsHarmless) {
  std::vector<std::string> images;  // the directory as a crash before each step would leave it
  RecoveryOptions interrupted = options(data_dir_);
  interrupted.progress = [&](const std::string& step) {
    images.push_back(directory_.path() + "/" + std::to_string(images.size()));
    fs::copy(data_dir_, images.back(), fs::copy_options::recursive);
    SCOPED_TRACE(step);
    const auto identity = DataDirectory(images.back()).identity();
    const bool decided = fs::exists(images.back() + "/member/snap/db/recovery");
    EXPECT_TRUE(decided || (identity && *identity == kOld));
  };
  ASSERT_TRUE(recover_member(interrupted));
  ASSERT_GT(images.size(), 8U);
  std::size_t completed = 0;
  for (const std::string& image : images) {
    SCOPED_TRACE(image);
    const auto finished = finish_recovery(image, image + "/member/wal", [](const std::string&) {});
    ASSERT_TRUE(finished) << finished.error().text();
    completed += *finished ? 1 : 0;
    if (!*finished) {
      const auto recovery = recover_member(options(image));
      ASSERT_TRUE(recovery) << recovery.error().text();
      EXPECT_TRUE(*recovery);
    }
    expect_recovered(image);
    EXPECT_FALSE(fs::exists(image + "/member/snap/db/recovery.partial"));
    fs::remove_all(image);
  }
  EXPECT_EQ(completed, 4U) << "steps after the point of no return";
}

TEST_F(RecoveryTest, AnInterruptedRecoveryLeavesTheLogOfAnotherMemberAlone) {
  const std::string image = directory_.path() + "/image";
  const std::string foreign = directory_.path() + "/foreign";
  fs::copy(data_dir_ + "/member/wal", foreign, fs::copy_options::recursive);
  RecoveryOptions interrupted = options(data_dir_);
  interrupted.progress = [&](const std::string& step) {
    if (step == "replacing the log") fs::copy(data_dir_, image, fs::copy_options::recursive);
  };
  ASSERT_TRUE(recover_member(interrupted));
  const auto finish = [&](const std::string& log) {
    return finish_recovery(image, log, [](const std::string&) {});
  };
  EXPECT_FALSE(finish(foreign));
  const Identity other{.cluster = kOld.cluster, .member = kOld.member + 1};
  ASSERT_TRUE(MemberFiles(DataDirectory(data_dir_, foreign)).record_log_and_place(other));
  EXPECT_FALSE(finish(foreign));
  const auto log = raft::open_log_store({.env = env_.get(), .path = foreign});
  EXPECT_EQ((*log)->initial_state().base, kFirstEntry);
  EXPECT_TRUE(finish(image + "/member/wal").value_or(false));
  expect_recovered(image);
}

TEST_F(RecoveryTest, NothingChangesWhileAnotherMemberRuns) {
  RecoveryOptions refused = options(data_dir_);
  refused.find_running = [](std::uint64_t cluster, const std::vector<kv::MemberInfo>& others) {
    EXPECT_EQ(cluster, kOld.cluster);
    EXPECT_EQ(std::ranges::count(others, raft::NodeId(3), &kv::MemberInfo::id), 1);
    return std::set{raft::NodeId(3)};
  };
  const auto recovery = recover_member(refused);
  ASSERT_FALSE(recovery);
  EXPECT_EQ(recovery.error().code, raft::ErrorCode::kUnavailable);
  EXPECT_EQ(open_state(data_dir_, kOld.cluster, kFirstEntry.index)->applied().index,
            kFirstEntry.index + kApplied)
      << "entries that may not be committed were applied to the old state";
}

TEST_F(RecoveryTest, AMemberWhoseRemovalWasNotCompletedIsRecovered) {
  for (const auto& [appended, committed] : {std::pair(1U, 0U), std::pair(1U, 1U), std::pair(2U, 1U)}) {
    const std::string copy = data_dir_ + std::to_string(appended + committed);
    fs::copy(data_dir_, copy, fs::copy_options::recursive);
    append_own_removal(copy, appended, committed);
    const auto recovery = recover_member(options(copy));
    ASSERT_TRUE(recovery) << recovery.error().text();
    EXPECT_EQ(recovery->value().name, "a");
    EXPECT_EQ(recovery->value().others.size(), 2U);
    expect_recovered(copy);
  }
}

TEST_F(RecoveryTest, AMemberThatWasRemovedIsRefused) {
  append_own_removal(data_dir_, 2, 2);
  const auto recovery = recover_member(options(data_dir_));
  ASSERT_FALSE(recovery);
  EXPECT_TRUE(recovery.error().what.contains("was removed")) << recovery.error().text();
}

TEST_F(RecoveryTest, AReadErrorNeitherRepeatsNorSkipsAForcedRecovery) {
  Config config;
  config.data_dir = data_dir_;
  config.force_new_cluster = true;
  const DataDirectory member = config.directory();
  fs::create_symlink("/proc/self/mem", member.last_recovery_file());  // a read of it fails with EIO
  EXPECT_TRUE(was_recovered(member).value_or(false));
  ASSERT_TRUE(record_force_option(config, kOld));
  EXPECT_TRUE(was_recovered(member, /*if_unreadable=*/false).value_or(false));

  const std::string identity = member.identity_file();
  fs::remove(identity);
  fs::create_symlink("/proc/self/mem", identity);
  EXPECT_FALSE(was_recovered(member).has_value());
  const auto start = [&config] {
    return recover_if_forced(
        config, [](raft::LogLevel, std::string_view) {}, [](const std::string&) {},
        [] { return raft::Result<void>(); });
  };
  EXPECT_FALSE(start());
  config.force_new_cluster = false;
  EXPECT_TRUE(start()) << "the member must get as far as its repair";
}

TEST_F(RecoveryTest, AMissingLogIsAnError) {
  RecoveryOptions elsewhere = options(data_dir_);
  elsewhere.wal_dir = directory_.path();
  const auto recovery = recover_member(elsewhere);
  ASSERT_FALSE(recovery);
  EXPECT_NE(recovery.error().text().find("--wal-dir"), std::string::npos) << recovery.error().text();
}

TEST(RecoveryText, SaysWhatIsLostAndWhatToDo) {
  const std::string text =
      describe({.identity = {.cluster = 0xc2, .member = 1},
                .name = "a",
                .others = {{.id = raft::NodeId(0xb), .name = "b", .peer_urls = {"http://10.0.0.2:2380"}},
                           {.id = raft::NodeId(0xc), .name = "", .peer_urls = {"http://10.0.0.3:2380"}}},
                .old_revision = 7,
                .revision = 1000000007,
                .last = raft::Index(12),
                .uncertain = 2,
                .copy = "/data/before-recovery-c1"});
  for (const char* const words :
       {"new cluster c2", "up to revision 7", "from 1000000007", "only the other members are lost",
        "last 2 commands, up to entry 12", "/data/before-recovery-c1",
        "kvctl member add b --peer-urls=http://10.0.0.2:2380 --expect-cluster=c2\n",
        "kvctl member add c --peer-urls=http://10.0.0.3:2380"}) {
    EXPECT_NE(text.find(words), std::string::npos) << words << "\n" << text;
  }
}

}  // namespace
}  // namespace kv::member
