// Cuts the power at each step of each procedure, in each layout. Then the operator may make one mistake. The
// member must serve the right data, or refuse in a way that lets the operator undo the mistake.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <functional>
#include <string>
#include <tuple>

#include "libkv/directory/member_files.h"
#include "libkv/member/recovery.h"
#include "libkv/member/resync.h"
#include "libraft/base/check.h"
#include "tests/sim/directory/lone_member.h"

namespace sim::procedures {
namespace {

struct Layout {
  const char* name;
  bool is_flat = false;
  const char* log = "";
  const char* mount_point = nullptr;
};

constexpr std::array kLayouts{
    Layout{.name = "Usual"},
    Layout{.name = "SeparateLog", .log = LoneMember::kSeparateLog},
    Layout{.name = "MountedLog", .log = LoneMember::kSeparateLog, .mount_point = LoneMember::kSeparateLog},
    Layout{.name = "MountedMember", .mount_point = "/simulated/data/member"},
    Layout{.name = "Flat", .is_flat = true},
    Layout{.name = "FlatWithSeparateLog", .is_flat = true, .log = LoneMember::kSeparateLog},
    Layout{.name = "FlatWithMountedLog", .is_flat = true, .mount_point = "/simulated/data/wal"},
    Layout{.name = "FlatWithMountedMember", .is_flat = true, .mount_point = "/simulated/data/member"}};

constexpr std::uint64_t kSuccessor = 2;
constexpr std::uint64_t kRecoveredCluster = 7;

struct Procedure {
  const char* name;
  /// Includes the start that completes it.
  raft::Result<void> (*run)(LoneMember& member);
  bool (*is_complete)(const kv::DataDirectory& directory);
  bool replaces_member = false;
};

/// Only a member with peers sets its data aside. One that lists only itself would refuse to start empty.
raft::Result<void> set_aside(LoneMember& member) {
  member.config.initial_cluster = {{member.config.name, {"http://a:1"}}, {"b", {"http://b:1"}}};
  RETURN_IF_ERROR(kv::MemberFiles(member.directory()).order_set_aside());
  return member.start();
}

raft::Result<void> resync(LoneMember& member) {
  member.config.initial_advertise_peer_urls = member.config.listen_peer_urls;
  const raft::NodeId self(1);
  RETURN_IF_ERROR(kv::member::order_resync(member.config, member.directory(), self,
                                           {{.id = self, .name = "a", .peer_urls = {"http://a:1"}},
                                            {.id = raft::NodeId(99), .peer_urls = {"http://b:1"}}},
                                           raft::Index(5)));
  return member.start();
}

raft::Result<void> recover(LoneMember& member) {
  auto options = kv::member::recovery_options(member.config, [](const std::string&) {});
  options.find_running = [](std::uint64_t, const auto&) { return std::set<raft::NodeId>(); };
  options.cluster = kRecoveredCluster;
  options.now = 0;
  RETURN_IF_ERROR(kv::member::recover_member(options));
  return member.start();
}

/// For the current layout, this is only a start.
raft::Result<void> migrate(LoneMember& member) {
  return member.start();
}

bool has_successor(const kv::DataDirectory& directory) {
  return directory.identity().value().member == kSuccessor;
}

constexpr std::array kProcedures{
    Procedure{"SetAside", set_aside, has_successor, true}, Procedure{"Resync", resync, has_successor, true},
    Procedure{
        "Recovery", recover,
        [](const kv::DataDirectory& one) { return one.identity().value().cluster == kRecoveredCluster; }},
    Procedure{"Migration", migrate, [](const kv::DataDirectory& one) { return !one.is_flat(); }}};

/// A stopped member with one key that is only in its database, and one that may be only in its log.
struct Past {
  Past(const Layout& layout, std::uint64_t seed, const std::string& prefix)
      : member(seed), keys{prefix + "1", prefix + "2"} {
    member.config.wal_dir = layout.log;
    member.is_older_release = layout.is_flat;
    RAFT_CHECK(member.start());
    member.put(keys[0]);
    member.compact_log();
    old_log = member.copy_of(member.directory().log());
    old_state = member.copy_of(member.directory().states());
    member.cut_power();
    if (layout.mount_point != nullptr) member.disk.mount(layout.mount_point);
    RAFT_CHECK(member.start() && member.directory().is_flat() == layout.is_flat);
    member.put(keys[1]);
    member.cut_power();
    member.is_older_release = false;
    member.new_identity.member = kSuccessor;
  }

  LoneMember member;
  const Names keys;
  Files old_log;
  Files old_state;
};

/// Runs `change` with a power cut at each step, and `check` after each run that has got further than the last
/// one. Most steps only read.
void at_each_step(LoneMember& member, const std::function<void()>& change,
                  const std::function<void()>& check) {
  const Files before = member.disk.image();
  std::pair<Names, std::uint64_t> last;
  bool is_cut = true;
  for (std::uint64_t step = 0; is_cut; ++step) {
    SCOPED_TRACE("power cut at step " + std::to_string(step));
    member.disk.restore(before);
    member.disk.cut_power(step);
    const std::uint64_t syncs = member.disk.syncs();
    change();
    is_cut = member.disk.power_is_off();
    member.cut_power();
    const std::pair reached(member.disk.files(), member.disk.syncs() - syncs);
    if (std::exchange(last, reached) != reached) check();
  }
}

/// Replaces the file or the tree at `path` by `files`, or changes the options.
struct Mistake {
  const char* name;
  std::string path;
  Files files;
  std::string data_dir;
  std::optional<std::string> wal_dir;
};

class Procedures : public ::testing::TestWithParam<std::tuple<Layout, Procedure>> {
 protected:
  [[nodiscard]] std::vector<Mistake> possible_mistakes() const {
    const kv::DataDirectory directory = member_.directory();
    const std::string log = member_.disk.real_path(directory.log());
    const std::string state = member_.disk.real_path(directory.states());
    std::vector<Mistake> all{
        {.name = "record damaged", .path = directory.recovery_file(), .files = {{"", "?"}}},
        {.name = "identity lost", .path = directory.identity_file()},
        {.name = "log lost", .path = log},
        {.name = "database lost", .path = state},
        {.name = "log rolled back", .path = log, .files = own_.old_log},
        {.name = "database rolled back", .path = state, .files = own_.old_state},
        {.name = "log of a twin", .path = log, .files = twin_.old_log},
        {.name = "database of a twin", .path = state, .files = twin_.old_state},
        {.name = "--wal-dir misspelt", .wal_dir = "/simulated/other"}};
    if (directory.has_separate_log()) {
      all.push_back({.name = "--wal-dir forgotten", .wal_dir = ""});
      all.push_back({.name = "options swapped", .data_dir = layout_.log, .wal_dir = LoneMember::kRoot});
    }
    return all;
  }

  void check_data() const {
    ASSERT_EQ(member_.is_alone(), member_.directory().identity().value().cluster == kRecoveredCluster);
    if (!has_successor(member_.directory())) {
      ASSERT_EQ(member_.keys(), own_.keys);
      return;
    }
    ASSERT_TRUE(procedure_.replaces_member) << "it has begun anew";
    ASSERT_EQ(member_.keys(), Names());
  }

  /// Data that is set aside must still be on the disk.
  void check_start() {
    const auto started = member_.start();
    ASSERT_TRUE(started) << started.error().text();
    ASSERT_NO_FATAL_FAILURE(check_data());
    for (const std::string& key : own_.keys) {
      ASSERT_TRUE(std::ranges::any_of(member_.disk.image(), [&](const auto& file) {
        return file.second.contains(key);
      })) << key;
    }
    member_.cut_power();
  }

  /// The operator repeats a procedure that has not come about.
  void check_completion() {
    ASSERT_NO_FATAL_FAILURE(check_start());
    if (procedure_.is_complete(member_.directory())) return;
    const auto repeated = procedure_.run(member_);
    ASSERT_TRUE(repeated) << repeated.error().text();
    ASSERT_TRUE(procedure_.is_complete(member_.directory()));
    check_data();
  }

  void check_mistake(const Mistake& mistake) {
    SCOPED_TRACE(mistake.name);
    const Files right = mistake.path.empty() ? Files() : member_.copy_of(mistake.path);
    if (!mistake.path.empty()) member_.replace(mistake.path, mistake.files);
    if (!mistake.data_dir.empty()) member_.config.data_dir = mistake.data_dir;
    member_.config.wal_dir = mistake.wal_dir.value_or(layout_.log);
    const auto started = member_.start();
    if (started) check_data();
    member_.cut_power();
    member_.config.data_dir = LoneMember::kRoot;
    member_.config.wal_dir = layout_.log;
    if (started) return;
    ++refusals_;
    SCOPED_TRACE("undone after: " + started.error().text());
    if (!mistake.path.empty()) member_.replace(mistake.path, right);
    check_start();
  }

  const Layout layout_ = std::get<0>(GetParam());
  const Procedure procedure_ = std::get<1>(GetParam());
  Past own_{layout_, 1, "key-of-member-"};
  Past twin_{layout_, 2, "key-of-twin-"};  // has the same IDs
  LoneMember& member_ = own_.member;
  std::uint64_t refusals_ = 0;
};

TEST_P(Procedures, APowerCutAndOneMistakeLoseNothing) {
  const bool tries_all = std::getenv("KVD_SIM_ALL_MISTAKES") != nullptr;
  const auto run = [&] {
    const auto done = procedure_.run(member_);
    EXPECT_TRUE(done || member_.disk.power_is_off()) << done.error().text();
  };
  at_each_step(member_, run, [&] {
    const Files interrupted = member_.disk.image();
    std::vector<Mistake> mistakes = possible_mistakes();
    if (!tries_all) mistakes = {mistakes[member_.random.below(mistakes.size())]};
    check_completion();
    member_.cut_power();
    for (const Mistake& mistake : mistakes) {
      member_.disk.restore(interrupted);
      check_mistake(mistake);
      member_.cut_power();
    }
  });
  EXPECT_GT(refusals_, 0U);
}

TEST_P(Procedures, AFailedReadLosesNothing) {
  const std::string verdict = "lost-history-of-another-member";
  ASSERT_TRUE(kv::MemberFiles(member_.directory()).write(verdict, "must be kept"));
  const Files before = member_.disk.image();
  bool has_failed = true;
  const std::uint64_t stride = std::getenv("KVD_SIM_ALL_MISTAKES") != nullptr ? 1 : 7;
  for (std::uint64_t read = member_.random.below(stride); has_failed; read += stride) {
    SCOPED_TRACE("read " + std::to_string(read) + " fails");
    member_.disk.restore(before);
    const std::uint64_t earlier = member_.disk.reads();
    member_.disk.fail_read(read);
    const auto done = procedure_.run(member_);
    has_failed = member_.disk.reads() > earlier + read;
    ASSERT_TRUE(done || has_failed) << done.error().text();
    member_.cut_power();
    ASSERT_NO_FATAL_FAILURE(check_completion());
    if (!procedure_.replaces_member) {
      ASSERT_EQ(kv::MemberFiles(member_.directory()).read(verdict).value(), "must be kept");
    }
    member_.cut_power();
  }
}

TEST_P(Procedures, ALackOfDescriptorsLosesNothingAndIsNamedAsTheCause) {
  const Files before = member_.disk.image();
  bool was_refused = true;
  const std::uint64_t stride = std::getenv("KVD_SIM_ALL_MISTAKES") != nullptr ? 1 : 7;
  for (std::uint64_t open = member_.random.below(stride); was_refused; open += stride) {
    SCOPED_TRACE("open " + std::to_string(open) + " fails");
    member_.disk.restore(before);
    member_.disk.refuse_open(open);
    const auto done = procedure_.run(member_);
    was_refused = member_.disk.end_refusal();
    ASSERT_TRUE(done || (was_refused && done.error().cause == raft::Cause::kNoDescriptor))
        << done.error().text();
    member_.cut_power();
    ASSERT_NO_FATAL_FAILURE(check_completion());
    member_.cut_power();
  }
}

INSTANTIATE_TEST_SUITE_P(All, Procedures,
                         ::testing::Combine(::testing::ValuesIn(kLayouts), ::testing::ValuesIn(kProcedures)),
                         [](const auto& test) {
                           return std::string(std::get<1>(test.param).name) + std::get<0>(test.param).name;
                         });

TEST(FilesOfEtcd, EtcdFindsAllOfThemOrCannotStartDuringAMoveAndItsRollback) {
  for (const char* mount_point : {"", "/member", "/member/snap", "/member/wal"}) {
    SCOPED_TRACE(mount_point);
    LoneMember member(1);
    const kv::DataDirectory directory = member.directory();
    const std::string folder = directory.member();
    const Files of_etcd{{"/snap/db", "a database"},
                        {"/snap/1.snap", "a snapshot"},
                        {"/wal/0-0.wal", "a"},
                        {"/wal/1-9.wal", "b"}};
    for (const char* part : {"/snap/kvd", "/wal"})
      ASSERT_TRUE(member.disk.create_directory(folder + part, raft::Owner::kCaller));
    for (const auto& [name, bytes] : of_etcd) member.disk.set_content(folder + name, bytes);
    member.disk.mount(directory.root() + mount_point);
    ASSERT_TRUE(directory.write(directory.move_file(), ""));
    const std::string kept = directory.etcd_data_renaming().second;
    const auto are_all_in = [&](const std::string& place) {
      return std::ranges::includes(member.copy_of(place), of_etcd);
    };
    const auto etcd_can_start = [&] {
      return !member.disk.exists(directory.root() + "/proxy") && !member.disk.exists(folder + "/snap/db/.");
    };
    at_each_step(
        member, [&] { static_cast<void>(directory.lock_out_etcd()); },
        [&] {
          ASSERT_TRUE(!etcd_can_start() || are_all_in(folder));
          // As long as etcd has its database, the move begins anew.
          const std::string place =
              directory.has_etcd_database() ? directory.etcd_data_renaming().second : kept;
          ASSERT_TRUE(directory.lock_out_etcd());
          ASSERT_TRUE(!etcd_can_start() && are_all_in(place));
        });
    at_each_step(
        member, [&] { static_cast<void>(directory.let_etcd_in(kept)); },
        [&] {
          ASSERT_TRUE(!etcd_can_start() || are_all_in(folder));
          ASSERT_TRUE(directory.let_etcd_in(kept));
          ASSERT_TRUE(etcd_can_start() && are_all_in(folder));
        });
  }
}

TEST(FilesOfEtcd, NoneIsReplacedOrLeftBehindIfADirectoryCannotBeListed) {
  bool was_refused = true;
  for (std::uint64_t open = 0; was_refused; ++open) {
    SCOPED_TRACE("open " + std::to_string(open) + " fails");
    LoneMember member(1);
    const kv::DataDirectory directory = member.directory();
    const std::string earlier = directory.root() + "/member.of-etcd-1";
    const Files of_etcd{{"/snap/db", "a database"}, {"/wal/0-0.wal", "a"}};
    const Files of_earlier_move{{"/snap/db", "an earlier database"}, {"/wal/0-0.wal", "b"}};
    for (const auto& [place, files] :
         {std::pair(directory.member(), of_etcd), std::pair(earlier, of_earlier_move)}) {
      for (const char* part : {"/snap", "/wal"})
        ASSERT_TRUE(member.disk.create_directory(place + part, raft::Owner::kCaller));
      for (const auto& [name, bytes] : files) member.disk.set_content(place + name, bytes);
    }
    ASSERT_TRUE(member.disk.create_directory(directory.home(), raft::Owner::kCaller));
    ASSERT_TRUE(directory.write(directory.move_file(), ""));
    member.disk.refuse_open(open);
    const bool is_done = directory.lock_out_etcd().has_value();
    was_refused = member.disk.end_refusal();
    ASSERT_TRUE(is_done || (was_refused && directory.lock_out_etcd()));
    ASSERT_TRUE(std::ranges::includes(member.copy_of(earlier), of_earlier_move));
    ASSERT_TRUE(std::ranges::includes(member.copy_of(directory.root() + "/member.of-etcd-2"), of_etcd));
  }
}

TEST(Restores, NoPartOfAnEarlierOneIsUsedWithASecondOne) {
  Past backup(kLayouts[1], 1, "key-");
  for (Files* part : {&backup.old_log, &backup.old_state})
    std::erase_if(*part, [](const auto& file) { return file.first.ends_with("lineage"); });
  LoneMember& member = backup.member;
  const kv::DataDirectory directory = member.directory();
  const auto restore = [&] {
    const kv::Identity owner{.cluster = 1, .member = 1};
    member.cut_power();
    member.disk.restore({});
    RAFT_CHECK(kv::MemberFiles(directory).begin_restore(owner));
    member.replace(directory.log(), backup.old_log);
    member.replace(directory.states(), backup.old_state);
    RAFT_CHECK(kv::MemberFiles(directory).end_restore(owner, member.random.next(), raft::Index(2)));
  };
  for (const std::string& part :
       {directory.log(), directory.states(), directory.root(), directory.last_start_file()}) {
    SCOPED_TRACE(part);
    restore();
    ASSERT_TRUE(member.start());
    ASSERT_EQ(member.keys(), Names{backup.keys[0]});
    member.put("key-unwanted");
    const Files earlier = member.copy_of(part);
    restore();
    member.replace(part, earlier);
    const Files before = member.disk.image();
    EXPECT_FALSE(member.start());
    EXPECT_TRUE(member.disk.image() == before);
  }
}

TEST(Restores, TheLogReachesASeparateDirectoryWheneverThePowerFails) {
  for (const bool is_mounted : {false, true}) {
    Past backup(kLayouts[0], 1, "key-");
    for (Files* part : {&backup.old_log, &backup.old_state})
      std::erase_if(*part, [](const auto& file) { return file.first.ends_with("lineage"); });
    LoneMember& member = backup.member;
    const kv::DataDirectory restored = member.directory();
    const kv::Identity owner{.cluster = 1, .member = 1};
    member.disk.restore({});
    RAFT_CHECK(kv::MemberFiles(restored).begin_restore(owner));
    member.replace(restored.log(), backup.old_log);
    member.replace(restored.states(), backup.old_state);
    RAFT_CHECK(kv::MemberFiles(restored).end_restore(owner, member.random.next(), raft::Index(2)));
    member.config.wal_dir = LoneMember::kSeparateLog;
    if (is_mounted) member.disk.mount(LoneMember::kSeparateLog);
    at_each_step(
        member, [&] { static_cast<void>(member.start()); },
        [&] {
          const auto started = member.start();
          ASSERT_TRUE(started) << started.error().text();
          EXPECT_EQ(member.keys(), Names{backup.keys[0]});
          EXPECT_FALSE(restored.has_log());
          member.cut_power();
        });
  }
}

}  // namespace
}  // namespace sim::procedures
