// Founds clusters with random interleavings, lost and late answers, crashes and lost directories.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "libraft/base/random.h"
#include "libraft/lifecycle/bootstrap_protocol.h"

namespace raft {
namespace {

struct Faults {
  bool crashes = false;
  bool lost_directories = false;
};

/// An initial member: its directory, and its process if it runs.
struct Member {
  BootstrapState directory;
  std::optional<BootstrapReport> joined;  ///< in the directory as well: the cluster that it belongs to
  std::optional<BootstrapProtocol> process;
  BootstrapReport answer;  ///< what the process tells the others
};

class Simulation {
 public:
  Simulation(std::uint64_t seed, std::size_t size, std::size_t required, Faults faults)
      : random_(seed), required_(required), faults_(faults), members_(size) {
    for (std::size_t i = 0; i < size; ++i) ids_.emplace_back(i + 1);
    for (std::size_t i = 0; i < size; ++i) clear_directory(i);
  }

  void step() {
    const std::size_t one = random_.below(members_.size());
    const std::size_t other = random_.below(members_.size());
    const std::uint64_t choice = random_.below(100);
    if (choice < 3 && faults_.crashes) return stop(one);
    if (choice < 5 && faults_.lost_directories) return clear_directory(one);
    if (!members_[one].process) return start(one);
    if (one == other) return;
    if (choice < 30) return ask(one, other);
    if (choice < 60) return answer(one, other);
    if (choice < 65) return fail_request(one, other);
    if (choice < 70) return replace(one);
    deliver(one, other);
  }

  /// From now on everything works.
  void finish() {
    faults_ = {};
    for (std::size_t round = 0; round < 4 * members_.size(); ++round) {
      for (std::size_t one = 0; one < members_.size(); ++one) {
        if (!members_[one].process) start(one);
        replace(one);
        for (std::size_t other = 0; other < members_.size(); ++other) {
          if (one == other || !members_[other].process) continue;
          ask(one, other);
          answer(one, other);
          deliver(one, other);
        }
      }
    }
  }

  /// The clusters that the directories belong to, and how many belong to each.
  [[nodiscard]] std::map<std::uint64_t, std::size_t> clusters() const {
    std::map<std::uint64_t, std::size_t> found;
    for (const Member& member : members_) {
      if (member.joined) ++found[*member.joined->cluster];
    }
    return found;
  }
  [[nodiscard]] const std::set<std::uint64_t>& all_clusters() const { return ever_founded_; }

 private:
  using Route = std::pair<std::size_t, std::size_t>;

  void clear_directory(std::size_t one) {
    stop(one);
    members_[one].directory = {.self = {.member = ids_[one], .nonce = random_.next()}, .bootstrappers = {}};
    members_[one].joined.reset();
  }

  void stop(std::size_t one) {
    members_[one].process.reset();
    std::erase_if(requests_, [one](const auto& request) { return request.first.first == one; });
  }

  void start(std::size_t one) {
    members_[one].process.emplace(ids_, members_[one].directory);
    if (required_ < ids_.size()) members_[one].process->accept(required_);
    store(one);
  }

  /// Writes the directory in two steps, between which the process may crash, and then tells others.
  void store(std::size_t one) {
    Member& member = members_[one];
    if (!member.joined) {
      if (crashes_now()) return stop(one);
      member.directory = member.process->state();
      if (crashes_now()) return stop(one);
      if (const auto cluster = member.process->cluster()) {
        member.joined = {.cluster = cluster, .bootstrappers = member.directory.bootstrappers};
        ever_founded_.insert(*cluster);
        const Bootstrapper& self = member.directory.self;
        const auto first = voters_.emplace(std::pair(*cluster, self.member), self.nonce).first;
        EXPECT_EQ(first->second, self.nonce) << "a member could vote again after it has lost its votes";
      }
    }
    member.answer = member.joined.value_or(
        BootstrapReport{.sender = member.directory.self, .bootstrappers = member.directory.bootstrappers});
  }
  bool crashes_now() { return faults_.crashes && random_.below(50) == 0; }

  /// Gives up an earlier request to the same member.
  void ask(std::size_t one, std::size_t other) { requests_[{one, other}] = std::nullopt; }
  void answer(std::size_t one, std::size_t other) {
    const auto request = requests_.find({one, other});
    if (request != requests_.end() && !request->second && members_[other].process)
      request->second = members_[other].answer;
  }
  void fail_request(std::size_t one, std::size_t other) {
    if (requests_.erase({one, other}) == 0 || members_[one].joined) return;
    members_[one].process->on_silence(ids_[other]);
    store(one);
  }
  void deliver(std::size_t one, std::size_t other) {
    const auto request = requests_.find({one, other});
    if (request == requests_.end() || !request->second) return;
    const BootstrapReport report = *request->second;
    requests_.erase(request);
    if (members_[one].joined) return;
    members_[one].process->on_report(ids_[other], report);
    store(one);
  }

  /// An excluded member is added to the cluster with another ID, if the cluster has a majority.
  void replace(std::size_t one) {
    Member& member = members_[one];
    if (member.joined || !member.process->excluded()) return;
    for (const auto& [cluster, size] : clusters()) {
      if (2 * size <= members_.size()) continue;
      member.joined = {.cluster = cluster, .bootstrappers = {}};
      store(one);
    }
  }

  Random random_;
  const std::size_t required_;
  Faults faults_;
  std::vector<NodeId> ids_;
  std::vector<Member> members_;
  std::map<Route, std::optional<BootstrapReport>> requests_;  // with the answer, if there is one
  std::set<std::uint64_t> ever_founded_;
  /// The directories with which the members have taken part in each cluster.
  std::map<std::pair<std::uint64_t, NodeId>, std::uint64_t> voters_;
};

constexpr std::uint64_t kRuns = 1000;

TEST(RandomFounding, TwoClustersNeverExistAtTheSameTime) {
  std::size_t refounded = 0;
  for (std::uint64_t seed = 1; seed <= kRuns; ++seed) {
    const std::size_t size = 1 + seed % 5;
    Simulation run(seed, size, size, {.crashes = true, .lost_directories = seed % 3 > 0});
    for (int step = 0; step < 400; ++step) {
      run.step();
      ASSERT_LE(run.clusters().size(), 1U) << "seed " << seed << ", step " << step;
    }
    run.finish();
    ASSERT_EQ(run.clusters().size(), 1U) << "seed " << seed;
    if (seed % 3 == 0) {
      ASSERT_EQ(run.clusters().begin()->second, size) << "seed " << seed;
      ASSERT_EQ(run.all_clusters().size(), 1U) << "seed " << seed;
    }
    if (run.all_clusters().size() > 1) ++refounded;
  }
  EXPECT_GT(refounded, kRuns / 100) << "sometimes all directories are lost";
}

TEST(RandomFounding, AMajorityFoundsAtMostOneCluster) {
  for (std::uint64_t seed = 1; seed <= kRuns; ++seed) {
    const std::size_t size = 2 + seed % 4;
    Simulation run(seed, size, size / 2 + 1, {.crashes = true});
    for (int step = 0; step < 400; ++step) run.step();
    run.finish();
    ASSERT_EQ(run.all_clusters().size(), 1U) << "seed " << seed;
    ASSERT_EQ(run.clusters().begin()->second, size) << "seed " << seed;
  }
}

}  // namespace
}  // namespace raft
