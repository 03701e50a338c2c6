// Nodes whose disks are lost or mixed up, and whose members change while they are down.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <mutex>
#include <thread>

#include "libraft/node/node.h"
#include "tests/support/certificates.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"

namespace raft {
namespace {

namespace fs = std::filesystem;

/// A set of letters, so that a command may be repeated.
struct Letters final : MemoryState {
  std::string apply(std::string_view command) override {
    return text.contains(command) ? text : text += command;
  }
  [[nodiscard]] std::string save() const override { return text; }
  [[nodiscard]] Result<void> load(std::string_view saved) override {
    text = saved;
    return {};
  }
  std::string text;
};

class NodeCluster : public ::testing::Test {
 protected:
  /// Each process has a loopback address of its own, so the ports are free.
  static PeerAddress address(int id) {
    const auto pid = static_cast<unsigned>(::getpid());
    const std::string host = "127." + std::to_string(1 + (pid >> 16U)) + "." +
                             std::to_string((pid >> 8U) & 255U) + "." + std::to_string(pid & 255U);
    return {NodeId(id), {{host, static_cast<std::uint16_t>(19'100 + id)}}};
  }
  [[nodiscard]] std::string path(int id) const { return directory_.path() + "/" + std::to_string(id); }

  /// The members up to `initial_` are the initial ones. A later one lists itself and those before it.
  NodeOptions options_of(int id) {
    NodeOptions own{.self = NodeId(id),
                    .directory = path(id),
                    .request_timeout = std::chrono::seconds(1),
                    .joins = id > initial_};
    for (int member = 1; member <= std::max(id, initial_); ++member) own.members.push_back(address(member));
    own.replica.core.election_ticks = 30;
    own.replica.core.election_jitter_ticks = 15;
    own.replica.core.heartbeat_ticks = 2;
    own.replica.compaction = compaction_;
    own.tls = tls_;
    own.bootstrap_expect = needs_all_ ? 0 : (initial_ / 2) + 1;
    own.log = [this, id](LogLevel, std::string_view line) {
      const std::lock_guard lock(mutex_);
      logs_[id].append(line).append("\n");
    };
    own.failed = [log = own.log](const Error& error) { log(LogLevel::kError, "FAILED " + error.text()); };
    return own;
  }
  /// Returns the code of the error, if there is one.
  std::optional<ErrorCode> try_start(const NodeOptions& own) {
    const auto id = static_cast<int>(own.self.value());
    stop(id);
    auto started = raft::Node::start(own, running_[id].letters);
    if (!started) return started.error().code;
    running_[id].node = std::move(*started);
    return std::nullopt;
  }
  void start(int id) { ASSERT_EQ(try_start(options_of(id)), std::nullopt); }
  void stop(int id) { running_.erase(id); }
  void wipe(int id) {
    stop(id);
    fs::remove_all(path(id));
  }
  void start_cluster() {
    for (int id = 1; id <= initial_; ++id) start(id);
    write(1, "a");
    for (int id = 1; id <= initial_; ++id) ASSERT_EQ(read(id), "a");
  }
  raft::Node& node(int id) { return *running_.at(id).node; }

  template <class Attempt>
  static bool eventually(Attempt attempt) {
    const auto limit = std::chrono::steady_clock::now() + testing::kWaitLimit;
    while (!attempt()) {
      if (HasFailure() || std::chrono::steady_clock::now() > limit) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return true;
  }
  void write(int id, const char* letter) {
    EXPECT_TRUE(eventually([&] { return node(id).propose(letter); }));
  }
  std::string read(int id) {
    std::string seen;
    EXPECT_TRUE(eventually([&] { return node(id).read([&] { seen = running_.at(id).letters.text; }); }));
    return seen;
  }
  void add(int id) {
    EXPECT_TRUE(eventually([&] { return node(1).add_member(address(id)); }));
  }
  bool has_logged(int id, std::string_view text) {
    const std::lock_guard lock(mutex_);
    return logs_[id].contains(text);
  }
  bool logs(int id, std::string_view text) {
    return eventually([&] { return has_logged(id, text); });
  }
  void await_vote(int id) {
    EXPECT_TRUE(eventually([&] {
      const Membership now = node(id).driver().membership();
      return !now.joint() && now.learners.empty() &&
             now.is_voter(node(id).raft_id(NodeId(id)).value_or(NodeId()));
    }));
    write(id, "a");  // commits the configuration
  }
  void make_leader(int id) {
    EXPECT_TRUE(eventually([&] {
      for (const auto& [other, one] : running_) {
        if (other != id && one.node->leader() == NodeId(other))
          one.node->driver().transfer_leadership(one.node->raft_id(NodeId(id)));
      }
      return node(id).leader() == NodeId(id);
    }));
  }
  void TearDown() override {
    running_.clear();
    if (!HasFailure()) return;
    for (const auto& [id, log] : logs_) ADD_FAILURE() << "log of node " << id << ":\n" << log;
  }

  struct Running {
    Letters letters;
    std::unique_ptr<raft::Node> node;
  };
  int initial_ = 3;
  bool needs_all_ = true;
  CompactionOptions compaction_;
  std::optional<TlsOptions> tls_;
  const testing::TemporaryDirectory directory_;
  std::mutex mutex_;  // guards the following member
  std::map<int, std::string> logs_;
  std::map<int, Running> running_;
};

TEST_F(NodeCluster, ABurstOfLargeCommandsAtAFollowerIsAppliedWhole) {
  const std::string command(200'000, 'x');
  std::vector<std::promise<Result<std::string>>> results(40);
  for (int id = 1; id <= initial_; ++id) {
    NodeOptions patient = options_of(id);
    patient.request_timeout = testing::kWaitLimit;
    patient.replica.core.election_ticks = 300;
    ASSERT_EQ(try_start(patient), std::nullopt);
  }
  write(1, "a");
  const int follower = node(1).leader() == NodeId(1) ? 2 : 1;
  write(follower, "a");
  for (auto& result : results)
    node(follower).propose(command,
                           [&result](Result<std::string> given) { result.set_value(std::move(given)); });
  for (auto& result : results) EXPECT_EQ(result.get_future().get().value_or("").size(), command.size() + 1);
}

TEST_F(NodeCluster, AnEmptyDiskDoesNotVoteAndIsReplacedUnderTheSameId) {
  start_cluster();
  stop(3);
  write(1, "b");
  stop(1);
  wipe(2);
  start(3);
  start(2);
  const Driver& early = node(2).driver();
  ASSERT_TRUE(logs(2, "the cluster has no leader"));
  EXPECT_EQ(node(3).leader(), std::nullopt);
  EXPECT_EQ(early.status(), CoreStatus());

  start(1);
  EXPECT_EQ(read(2), "ab");
  await_vote(2);
  EXPECT_NE(early.status(), CoreStatus());
  EXPECT_NE(node(2).raft_id(NodeId(2)), NodeId(2));
  EXPECT_EQ(node(2).members(), (std::vector{address(1), address(2), address(3)}));
  start(2);
  make_leader(2);
  ASSERT_TRUE(eventually([&] { return node(1).remove_member(NodeId(2)); }));
  EXPECT_EQ(node(1).members(), (std::vector{address(1), address(3)}));
}

TEST_F(NodeCluster, ANodeThatHasJoinedIsReplacedAndItsOldDataIsSetAside) {
  // The certificate is not valid for the address of this process.
  tls_ = {.cert_file = testing::certificate_file("server.pem"),
          .key_file = testing::certificate_file("server.key"),
          .trusted_ca_file = testing::certificate_file("ca.pem"),
          .skip_verification = true};
  start_cluster();
  start(4);  // before it is added
  add(4);
  await_vote(4);
  stop(4);
  fs::rename(path(4), path(9));
  start(4);
  await_vote(4);
  EXPECT_NE(node(4).raft_id(NodeId(4)), NodeId(4));
  write(4, "b");

  wipe(4);
  fs::rename(path(9), path(4));
  start(4);
  ASSERT_TRUE(logs(4, "FAILED"));
  start(4);
  EXPECT_EQ(read(4), "ab");
  EXPECT_TRUE(fs::exists(path(4) + "/log.replaced-1"));
}

TEST_F(NodeCluster, ForeignAndIncompleteDirectoriesAreRefused) {
  start_cluster();
  running_.clear();
  NodeOptions wrong = options_of(3);
  wrong.cluster_id = 2;
  EXPECT_EQ(try_start(wrong), ErrorCode::kMismatch);
  wrong = options_of(3);
  wrong.directory = path(2);
  EXPECT_EQ(try_start(wrong), ErrorCode::kMismatch);
  fs::remove(path(1) + "/identity");
  EXPECT_EQ(try_start(options_of(1)), ErrorCode::kMismatch);
  fs::remove_all(path(3) + "/log");
  EXPECT_EQ(try_start(options_of(3)), ErrorCode::kCorruption);
  fs::rename(path(2) + "/log", path(3) + "/log");
  EXPECT_EQ(try_start(options_of(3)), ErrorCode::kMismatch);
}

TEST_F(NodeCluster, ADamagedStateIsFetchedAndADamagedLogIsALostDisk) {
  compaction_.entries = 2;
  compaction_.keep_entries = 0;
  start_cluster();
  ASSERT_TRUE(eventually([&] {
    write(1, "b");
    return node(2).driver().status().base > Index(1);
  }));
  for (const auto& [id, file] :
       {std::pair(2, "/state"), std::pair(3, "/log/SEGMENTS"), std::pair(1, "/node-options")}) {
    stop(id);
    std::ofstream(path(id) + file) << "damaged";
    start(id);
    ASSERT_TRUE(logs(id, "event=repair-completed"));
    EXPECT_EQ(read(id), "ab");
    await_vote(id);
    EXPECT_EQ(node(id).raft_id(NodeId(id)) == NodeId(id), id == 2);
    for (const auto& entry : fs::directory_iterator(path(id)))
      EXPECT_FALSE(entry.path().string().contains("before-repair")) << entry;
  }
}

TEST_F(NodeCluster, RunningNodesRepairThemselvesWhileTheProgramUsesThem) {
  start_cluster();
  make_leader(2);
  write(2, "b");
  const Driver& driver = node(2).driver();
  std::jthread program([&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::milliseconds(1))) {
      static_cast<void>(node(2).read([&] { EXPECT_EQ(running_.at(2).letters.text, "ab"); }));
      static_cast<void>(driver.status());
      EXPECT_FALSE(node(2).members().empty());
    }
  });
  // A callback that always begins the next read must not keep the node from restarting.
  struct Chain {
    raft::Node& node;
    std::stop_token stop;
    void operator()(const Result<std::string>& /*result*/) const {
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
      if (!stop.stop_requested()) node.read([] { return std::string(); }, *this);
    }
  };
  Chain{node(2), program.get_stop_token()}(std::string());
  std::ofstream(path(1) + "/state") << "damaged";
  std::ofstream(path(2) + "/log/SEGMENTS") << "damaged";
  for (const int id : {2, 3}) {
    if (id == 3) fs::remove(path(3) + "/identity");
    ASSERT_TRUE(logs(id, "event=repair-completed"));
    await_vote(id);
    EXPECT_EQ(read(id), "ab");
    EXPECT_NE(node(id).raft_id(NodeId(id)), NodeId(id));
    EXPECT_FALSE(has_logged(id, "FAILED"));
  }
  EXPECT_GT(driver.applied(), Index(1));
  program = {};
  ASSERT_TRUE(logs(1, "has saved its state again"));
  start(1);
  EXPECT_EQ(read(1), "ab");
  EXPECT_FALSE(has_logged(1, "event=repair-started"));
}

TEST_F(NodeCluster, ARefusedRepairIsRetriedBeforeTheNextCheck) {
  start_cluster();
  stop(2);
  std::ofstream(path(3) + "/log/SEGMENTS") << "damaged";
  // With this sparse file, the check that finds the damage is the last one for an hour.
  std::ofstream(path(3) + "/ballast").close();
  fs::resize_file(path(3) + "/ballast", 1U << 30U);
  ASSERT_TRUE(logs(3, "event=repair-refused"));
  EXPECT_FALSE(has_logged(3, "event=repair-started"));
  start(2);
  ASSERT_TRUE(logs(3, "event=repair-completed"));
  EXPECT_EQ(read(3), "a");
}

TEST_F(NodeCluster, WrongOptionsAndALaterFormatAreNoDamage) {
  start_cluster();
  NodeOptions wrong = options_of(3);
  wrong.cluster_id = 2;
  EXPECT_EQ(try_start(wrong), ErrorCode::kMismatch);
  std::ofstream(path(3) + "/node-options") << "kvd data directory, format 9\n";
  EXPECT_EQ(try_start(options_of(3)), ErrorCode::kMismatch);
  EXPECT_FALSE(has_logged(3, "event=repair-started"));
}

TEST_F(NodeCluster, TwoClustersWithTheSameOptionsDoNotMix) {
  start_cluster();
  running_.clear();
  fs::rename(path(3), path(9));
  wipe(1);
  wipe(2);
  start_cluster();
  wipe(3);
  fs::rename(path(9), path(3));
  start(3);
  EXPECT_TRUE(logs(3, "event=peer-rejected"));
  EXPECT_EQ(node(3).leader(), std::nullopt);

  add(4);
  NodeOptions other = options_of(4);
  other.cluster_id = 2;
  ASSERT_EQ(try_start(other), std::nullopt);
  EXPECT_TRUE(logs(4, "`cluster_id`: is 2"));
}

class NodeWithOldCopy : public NodeCluster {
 protected:
  /// Afterwards no node runs, and only the first one has "bcd". Returns its term.
  Term put_back_old_copy() {
    start_cluster();
    stop(3);
    stop(2);
    fs::copy(path(2), path(9), fs::copy_options::recursive);
    start(2);
    for (const char* letter : {"b", "c", "d"}) write(1, letter);
    const Term last_term = node(1).driver().status().term;
    running_.clear();
    wipe(2);
    fs::rename(path(9), path(2));
    return last_term;
  }
  /// The same, as if the whole disk were reverted. Then nodes 2 and 3 go on without node 1.
  void continue_with_reverted_disk() {
    const Term last_term = put_back_old_copy();
    fs::remove(path(2) + "/log/inodes");
    for (const int id : {2, 3}) start(id);
    // With a later term in their logs, they never elect node 1. Its own may have grown while the nodes
    // stopped.
    for (int id = 2; node(2).driver().status().term <= last_term.next() && !HasFailure(); id = 5 - id)
      make_leader(id);
  }
};

TEST_F(NodeWithOldCopy, ThereIsNoLeaderUntilAllVotersRun) {
  put_back_old_copy();
  for (const int id : {2, 3}) start(id);
  ASSERT_TRUE(logs(2, "the files of this member were copied"));
  EXPECT_FALSE(node(3).propose("e"));
  EXPECT_EQ(node(3).leader(), std::nullopt);
  start(1);
  EXPECT_TRUE(read(2).starts_with("abcd"));
  EXPECT_TRUE(eventually([&] { return !fs::exists(path(2) + "/log/copied"); }));
  stop(1);
  write(2, "f");
}

TEST_F(NodeWithOldCopy, ASnapshotDoesNotReplaceCommandsThatTheOthersHaveLost) {
  compaction_ = {.entries = 10, .keep_entries = 2};
  continue_with_reverted_disk();
  const auto has_compacted = [&](int id) { return node(id).driver().status().base > Index(50); };
  while (!(has_compacted(2) && has_compacted(3)) && !HasFailure()) write(2, "e");
  // A node that fails applies nothing more, so it has to replay its log before it meets the others.
  running_.clear();
  start(1);
  ASSERT_TRUE(eventually([&] { return node(1).driver().applied() == node(1).driver().status().last.index; }));
  for (const int id : {2, 3}) start(id);
  ASSERT_TRUE(logs(1, "FAILED"));
  EXPECT_TRUE(has_logged(1, "has lost committed entries"));
  EXPECT_TRUE(running_.at(1).letters.text == "abcd");
}

TEST_F(NodeWithOldCopy, ANodeKeepsCommittedCommandsThatTheOthersHaveLost) {
  continue_with_reverted_disk();
  write(2, "e");
  start(1);
  ASSERT_TRUE(logs(1, "FAILED"));
  EXPECT_EQ(try_start(options_of(1)), ErrorCode::kCorruption);
}

TEST_F(NodeCluster, ANodeFindsALeaderThatWasAddedWhileItWasDown) {
  start_cluster();
  stop(3);
  add(4);
  start(4);
  make_leader(4);
  write(4, "b");
  start(3);
  EXPECT_EQ(read(3), "ab");
  EXPECT_EQ(node(3).members().size(), 4U);
}

TEST_F(NodeCluster, ANodeStopsIfACopyTakesThePlaceOfItsDirectory) {
  initial_ = 1;
  fs::create_directory(path(2));
  fs::create_directory_symlink(path(2), path(1));
  start_cluster();
  fs::copy(path(2), path(3), fs::copy_options::recursive);
  fs::create_directory_symlink(path(3), path(4));
  fs::rename(path(4), path(1));  // so no file is ever missing
  EXPECT_TRUE(eventually([&] { return !node(1).propose("b"); }));
  EXPECT_TRUE(logs(1, "was replaced while"));
}

TEST_F(NodeCluster, AStopReportsFilesThatHaveJustVanished) {
  initial_ = 1;
  start_cluster();
  fs::remove(path(1) + "/log/owner");
  stop(1);
  EXPECT_TRUE(has_logged(1, "FAILED"));
}

TEST_F(NodeCluster, TheProgramMayChangeItsWorkingDirectory) {
  initial_ = 1;
  NodeOptions relative = options_of(1);
  relative.directory = "1";
  const fs::path before = fs::current_path();
  fs::current_path(directory_.path());
  EXPECT_EQ(try_start(relative), std::nullopt);
  fs::current_path(before);
  write(1, "a");
  fs::remove(path(1) + "/log/owner");
  EXPECT_TRUE(logs(1, "/1/log/owner: was removed")) << "it has looked for its files elsewhere";
}

TEST_F(NodeCluster, ARemovedNodeMayBeStoppedAtOnce) {
  start_cluster();
  NodeOptions patient = options_of(3);
  patient.request_timeout = std::chrono::seconds(30);
  ASSERT_EQ(try_start(patient), std::nullopt);
  make_leader(1);
  ASSERT_TRUE(eventually([&] {
    const auto removed = node(3).remove_member(NodeId(1));
    EXPECT_TRUE(removed || node(3).members().size() == 3) << "it has worked, but: " << removed.error().text();
    return removed.has_value();
  }));
  stop(1);
  make_leader(2);
  ASSERT_TRUE(eventually([&] { return node(3).remove_member(NodeId(3)); }));
  EXPECT_TRUE(eventually([&] { return node(3).propose("c").error().code == ErrorCode::kMismatch; }));
  stop(3);
  EXPECT_FALSE(has_logged(3, "FAILED"));
  write(2, "b");
}

TEST_F(NodeCluster, ARemovalThatWouldCostTheQuorumIsRefused) {
  start_cluster();
  stop(3);
  start(1);  // so it has never been connected to node 3
  write(1, "b");
  Result<void> removed;
  EXPECT_TRUE(eventually([&] {
    return (removed = node(1).remove_member(NodeId(2))) || removed.error().code == ErrorCode::kUnavailable;
  }));
  EXPECT_FALSE(removed);
  EXPECT_TRUE(eventually([&] { return node(1).remove_member(NodeId(3)); }));
}

TEST_F(NodeCluster, TheFirstNodeOfAGrownClusterDoesNotKeepASecondOne) {
  initial_ = 1;
  start_cluster();
  for (const int id : {2, 3}) {
    add(id);
    start(id);
    await_vote(id);
  }
  running_.clear();
  wipe(1);
  start(1);
  add(2);  // as the program did at its first start
  for (const int id : {2, 3}) start(id);
  ASSERT_TRUE(logs(1, "FAILED"));
  EXPECT_EQ(try_start(options_of(1)), ErrorCode::kMismatch);
  wipe(1);
  initial_ = 3;
  start(1);
  EXPECT_EQ(read(1), "a");
}

TEST_F(NodeCluster, AMajorityBootstrapsAndALateNodeKeepsItsIdUntilItLosesItsDisk) {
  NodeOptions minority = options_of(1);
  minority.bootstrap_expect = 1;
  EXPECT_EQ(try_start(minority), ErrorCode::kInvalidArgument);
  needs_all_ = false;
  for (const int id : {1, 2}) start(id);
  write(1, "a");
  for (const int id : {1, 2, 3}) start(id);
  EXPECT_EQ(read(3), "a");
  stop(1);
  write(3, "a");  // it votes as soon as it serves
  start(1);
  EXPECT_EQ(node(3).raft_id(NodeId(3)), NodeId(3));
  start(3);
  EXPECT_EQ(read(3), "a");
  wipe(3);
  start(3);
  EXPECT_EQ(read(3), "a");
  EXPECT_NE(node(3).raft_id(NodeId(3)), NodeId(3));
  for (const int id : {9, 5}) add(id);
  EXPECT_EQ(node(1).members(), (std::vector{address(1), address(2), address(3), address(9), address(5)}));
}

TEST_F(NodeCluster, OtherMembersInTheOptionsDoNotChangeTheVotersButOtherAddressesCount) {
  start_cluster();
  running_.clear();
  for (const int id : {1, 2}) {
    NodeOptions own = options_of(id);
    std::swap(own.members[0].endpoints, own.members[1].endpoints);
    own.members.push_back(address(4));
    ASSERT_EQ(try_start(own), std::nullopt);
  }
  EXPECT_EQ(read(1), "a");
  EXPECT_EQ(node(1).driver().membership().voters.size(), 3U);
}

}  // namespace
}  // namespace raft
