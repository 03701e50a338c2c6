// The first start of restored members (libkv/member/restored_start.h), with power failures and lost requests.
// Raft does not run: a cluster has a leader while a majority of its members is up.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "libkv/machine/states/state_directory.h"
#include "libkv/member/cluster_config.h"
#include "libkv/member/participant.h"
#include "libkv/member/restored_start.h"
#include "libraft/base/check.h"
#include "libraft/cluster/peer_requests.h"
#include "tests/sim/cluster/disk.h"
#include "tests/sim/cluster/event_queue.h"
#include "tests/sim/cluster/fiber.h"
#include "tests/sim/cluster/random.h"

namespace sim::restored {
namespace {

using Responder = std::function<std::string(std::string_view)>;

constexpr std::uint64_t kSeeds = 20;
constexpr Micros kStep = 20 * kMillisecond;
constexpr Micros kLimit = 120 * kSecond;
/// In milliseconds since 1970: a day in 2027.
constexpr std::uint64_t kToday = 1'800'000'000'000;

struct World;

class Host {
 public:
  Host(World& world, std::uint64_t id);
  ~Host() { stop(); }

  /// Replaces its data by the backup with this number, as kvsnap restore does.
  void restore(std::uint64_t backup);
  void start();
  /// Cuts the power.
  void stop();
  void work();
  void sleep() { main_thread_.suspend(); }

  Disk disk;
  Responder responder;                   ///< while its port is open
  std::optional<std::uint64_t> cluster;  ///< while it runs as a member
  bool is_late = false;

 private:
  raft::Result<void> run();
  [[nodiscard]] std::string respond(std::string_view request, const std::string& own_record) const;

  World& world_;
  const raft::NodeId id_;
  kv::member::Config config_;
  std::uint64_t backup_ = 0;
  bool has_run_ = false;  // since its restore
  bool is_on_ = false;
  Fiber main_thread_;
};

struct Cluster {
  std::int64_t revision = 0;
  std::uint64_t backup = 0;
  std::set<raft::NodeId> entered;
  std::set<raft::NodeId> named;  ///< those that have run while it had a leader
};

struct World {
  World(std::uint64_t seed, std::uint64_t size) : random(seed) {
    for (std::uint64_t id = 1; id <= size; ++id)
      members.push_back({.id = raft::NodeId(id), .peer_urls = {"http://" + std::to_string(id) + ":1"}});
    for (std::uint64_t id = 1; id <= size; ++id) hosts.emplace_back(*this, id);
  }

  Host& host(std::uint64_t id) { return *std::next(hosts.begin(), static_cast<std::ptrdiff_t>(id - 1)); }
  [[nodiscard]] bool has_leader(std::uint64_t cluster) const {
    return 2 * static_cast<std::size_t>(std::ranges::count(hosts, cluster, &Host::cluster)) > hosts.size();
  }
  [[nodiscard]] std::optional<std::uint64_t> serving() const {
    for (const auto& [id, cluster] : clusters) {
      if (has_leader(id)) return id;
    }
    return std::nullopt;
  }
  bool run_until(Micros limit, const std::function<bool()>& condition) {
    for (const Micros end = queue.now() + limit; !condition();) {
      if (queue.now() >= end || ::testing::Test::HasFailure()) return false;
      for (const Micros next = queue.now() + kStep; queue.run_next(next);) {
      }
      for (Host& one : hosts) one.work();
    }
    return true;
  }
  void run_for(Micros time) {
    run_until(time, [] { return false; });
  }
  /// Returns the cluster that gets a leader, or 0.
  std::uint64_t await_cluster() {
    EXPECT_TRUE(run_until(kLimit, [this] { return serving().has_value(); }));
    run_for(kSecond);
    return serving().value_or(0);
  }
  void restore_and_start(const std::vector<std::uint64_t>& ids, std::uint64_t backup = 1) {
    for (const std::uint64_t id : ids) host(id).restore(backup);
    for (const std::uint64_t id : ids) host(id).start();
  }

  Random random;
  EventQueue queue;
  std::vector<kv::MemberInfo> members;
  std::map<std::uint64_t, Cluster> clusters;
  std::list<Host> hosts;  ///< last, because they use the other members
};

class Port final : public raft::PeerTransport {
 public:
  Port(Host& host, Responder responder) : host_(host), responder_(std::move(responder)) {}
  ~Port() override { Port::stop(); }

  raft::Result<void> start(raft::ReceiveHandler /*receive*/, raft::DisconnectHandler /*lost*/) override {
    host_.responder = responder_;
    return {};
  }
  raft::Result<void> start_without_thread(raft::ReceiveHandler receive,
                                          raft::DisconnectHandler lost) override {
    return start(receive, lost);
  }
  void stop() override { host_.responder = nullptr; }
  raft::Result<void> set_peer(raft::PeerAddress /*peer*/) override { return {}; }
  void remove_peer(raft::NodeId /*peer*/) override {}
  [[nodiscard]] raft::TransportCounters counters() const override { return {}; }
  void send(raft::NodeId /*to*/, std::vector<raft::Message> /*messages*/) override {}
  [[nodiscard]] bool connected(raft::NodeId /*peer*/) const override { return false; }
  void wait(std::chrono::nanoseconds /*limit*/) override {}
  void wake() override {}

 private:
  Host& host_;
  const Responder responder_;
};

class Client final : public raft::MemberListClient {
 public:
  Client(World& world, Host& host) : world_(world), host_(host) {}

  void request(const raft::Endpoint& endpoint, const std::string& body, std::chrono::milliseconds /*timeout*/,
               Done done) override {
    const Host& other = world_.host(std::stoul(endpoint.host));
    transmit(world_, [&world = world_, &other, responses = responses_, body, done = std::move(done)] {
      raft::Result<std::string> response = raft::fail(raft::ErrorCode::kUnavailable, "peer", "no response");
      if (other.responder && !world.random.percent(10)) response = other.responder(body);
      transmit(world, [=] { responses->emplace_back([done, response] { done(response); }); });
    });
  }
  void run_until(std::chrono::steady_clock::time_point /*time*/) override {
    host_.sleep();
    for (const auto& deliver : std::exchange(*responses_, {})) deliver();
  }
  void wake() override {}

 private:
  using Responses = std::vector<std::function<void()>>;

  static void transmit(World& world, EventQueue::Event arrive) {
    world.queue.after(world.random.long_tailed(10 * kMillisecond), std::move(arrive));
  }

  World& world_;
  Host& host_;
  const std::shared_ptr<Responses> responses_ =
      std::make_shared<Responses>();  // requests outlive this object
};

Host::Host(World& world, std::uint64_t id) : world_(world), id_(id) {
  config_.name = std::to_string(id);
  config_.data_dir = "/simulated/data";
  config_.listen_peer_urls = raft::parse_urls(world.members.at(id - 1).peer_urls.front()).value();
  kv::member::Environment& environment = config_.environment;
  environment.disk = &disk;
  environment.now = [&world] {
    return std::chrono::steady_clock::time_point(std::chrono::microseconds(world.queue.now()));
  };
  // The clocks differ, so each member proposes another revision.
  environment.wall_time = [&world, skew = world.random.below(500)] {
    return std::chrono::system_clock::time_point(
        std::chrono::milliseconds(kToday + skew + (world.queue.now() / kMillisecond)));
  };
  environment.random = [&world] { return world.random.next(); };
  environment.transport = [this](const raft::AsioTransportOptions& options) {
    return std::make_unique<Port>(*this, options.member_list);
  };
  environment.member_list_client = [this](const auto& /*tls*/) {
    return std::make_unique<Client>(world_, *this);
  };
}

void Host::restore(std::uint64_t backup) {
  stop();
  disk.restore({});
  backup_ = backup;
  has_run_ = is_late = false;
  const kv::MemberFiles files(config_.directory());
  const kv::member::RestoreRecord record{.source = backup,
                                         .owner = {.cluster = world_.random.next(), .member = id_.value()},
                                         .members = world_.members,
                                         .revision = 1};
  RAFT_CHECK(files.begin_restore(record.owner));
  RAFT_CHECK(raft::open_log_store(
      {.env = &disk, .path = files.log(), .first_base = kv::kBootstrapEntry, .has_segment_thread = false}));
  const auto state = kv::KvStateMachine::open({.env = &disk,
                                               .path = files.state(),
                                               .members = world_.members,
                                               .log_base = kv::kBootstrapEntry.index,
                                               .first = kv::kBootstrapEntry});
  RAFT_CHECK(state && (*state)->sync());
  RAFT_CHECK(files.write(raft::kFoundingFile, encode_restore_record(record)));
  RAFT_CHECK(files.end_restore(record.owner, world_.random.next(), kv::kBootstrapEntry.index));
  Disk::run_background();
}

void Host::start() {
  if (is_late || std::exchange(is_on_, true)) return;
  main_thread_.prepare([this] {
    const auto ran = run();
    EXPECT_TRUE(ran || disk.power_is_off()) << ran.error().text();
  });
}

void Host::stop() {
  disk.cut_power(0);
  main_thread_.cancel();
  Disk::run_background();
  disk.power_on(world_.random.generator());
  responder = nullptr;
  cluster.reset();
  is_on_ = false;
}

void Host::work() {
  if (!is_on_) return;
  const bool has_ended = main_thread_.resume();
  Disk::run_background();
  if (has_ended || disk.power_is_off()) stop();
}

/// Takes the steps of kvd, up to the start of the replica.
raft::Result<void> Host::run() {
  const auto no_step = [](const std::string&) {};
  const kv::member::StartProgress progress{.step = no_step, .waiting = no_step};
  const raft::LogSink no_log = [](raft::LogLevel, std::string_view) {};
  kv::member::Config config = config_;
  RETURN_IF_ERROR(kv::member::prepare_start(config, no_log, progress));
  const kv::MemberFiles files(config.directory());
  if (files.has(raft::kIdentityFile)) {
    ASSIGN_OR_RETURN(const auto started, kv::member::start_restored(config, no_log, progress, {}));
    is_late = started == raft::Finding::kMustRestart;
  } else {
    is_late = true;
  }
  if (is_late) {
    EXPECT_FALSE(has_run_);
    return {};
  }
  ASSIGN_OR_RETURN(const kv::Identity identity, files.identity());
  ASSIGN_OR_RETURN(
      const auto storage,
      kv::member::Storage::open(config, {.cluster = identity.cluster, .self = id_}, {}, no_log, no_step));
  ASSIGN_OR_RETURN(const auto record, kv::member::read_restore_record(files));
  const std::int64_t revision = storage->machine().view().revision();
  Cluster& own = world_.clusters.try_emplace(identity.cluster, Cluster{revision, backup_}).first->second;
  EXPECT_EQ(revision, own.revision) << "members of one cluster begin at different revisions";
  EXPECT_EQ(backup_, own.backup) << "members of one cluster have different data";
  EXPECT_EQ(own.entered.insert(id_).second, !has_run_)
      << "a member returns without its votes, or has changed its cluster";
  has_run_ = true;
  cluster = identity.cluster;
  responder = [this, own_record = encode_restore_response(record.value())](std::string_view request) {
    return respond(request, own_record);
  };
  for (;; sleep()) {
    if (world_.has_leader(identity.cluster)) own.named.insert(id_);
  }
}

std::string Host::respond(std::string_view request, const std::string& own_record) const {
  raft::MemberList list{.cluster = cluster.value(),
                        .members = world_.members,
                        .is_current = world_.has_leader(cluster.value())};
  for (kv::MemberInfo& member : list.members) {
    if (world_.clusters.at(list.cluster).named.contains(member.id)) member.name = "named";
  }
  if (raft::decode_request(request).kind != raft::PeerRequest::kRestore)
    return encode_join_response(kv::member::member_codec(), list);
  return own_record + encode_member_list(kv::member::member_codec(), list.cluster, list.members);
}

template <class Script>
void for_seeds(std::uint64_t size, Script script) {
  for (std::uint64_t seed = 1; seed <= kSeeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    World world(seed, size);
    script(world);
  }
}

TEST(RestoredMembers, FormOneClusterWheneverThePowerFails) {
  for (const std::uint64_t size : {1U, 2U, 3U, 5U}) {
    for_seeds(size, [size](World& world) {
      for (Host& host : world.hosts) host.restore(1);
      for (int i = 0; i < 30; ++i) {
        Host& host = world.host(1 + world.random.below(size));
        host.start();
        if (world.random.percent(60)) host.disk.cut_power(world.random.below(60));
        world.run_for(world.random.below(600 * kMillisecond));
      }
      for (Host& host : world.hosts) {
        host.stop();
        host.start();
      }
      const std::uint64_t cluster = world.await_cluster();
      EXPECT_TRUE(world.run_until(kLimit, [&] {
        return std::ranges::all_of(world.hosts,
                                   [&](const Host& one) { return one.is_late || one.cluster == cluster; });
      }));
      EXPECT_EQ(world.clusters.size(), 1U);
    });
  }
}

TEST(RestoredMembers, AMajorityGoesOnWithoutOneThatIsLostAtAnyMoment) {
  for_seeds(3, [](World& world) {
    world.restore_and_start({1, 2, 3});
    world.run_for(world.random.below(300 * kMillisecond));
    world.host(3).stop();
    EXPECT_NE(world.await_cluster(), 0U);
  });
}

TEST(RestoredMembers, ASecondRestoreIsAnotherClusterWithHigherRevisions) {
  for_seeds(3, [](World& world) {
    world.restore_and_start({1, 2});
    const std::uint64_t first = world.await_cluster();
    // One machine after the other, while the first cluster has its leader for as long as possible.
    world.restore_and_start({1});
    world.run_for(5 * kSecond);
    world.restore_and_start({2});
    const std::uint64_t second = world.await_cluster();
    EXPECT_NE(second, first);
    EXPECT_GT(world.clusters[second].revision, world.clusters[first].revision);
  });
}

TEST(RestoredMembers, NoneJoinsTheClusterThatTheRestoreIsToUndo) {
  for_seeds(3, [](World& world) {
    world.restore_and_start({1, 2, 3});
    const std::uint64_t first = world.await_cluster();
    world.restore_and_start({1});
    world.run_for(10 * kSecond);
    EXPECT_FALSE(world.host(1).is_late) << "it has run in that cluster";
    world.restore_and_start({2});
    const std::uint64_t second = world.await_cluster();
    EXPECT_NE(second, first);
    // The third member has never run in the second cluster, of which one member is left.
    world.host(2).stop();
    world.restore_and_start({3});
    world.run_for(10 * kSecond);
    EXPECT_FALSE(world.host(3).is_late) << "that cluster has no leader";
    world.restore_and_start({2});
    EXPECT_NE(world.await_cluster(), second);
  });
}

TEST(RestoredMembers, OnlyThoseWithTheSameBackupCount) {
  for_seeds(3, [](World& world) {
    world.restore_and_start({1});
    world.restore_and_start({2}, 2);
    world.run_for(10 * kSecond);
    EXPECT_TRUE(world.clusters.empty());
    world.restore_and_start({3}, 2);
    EXPECT_EQ(world.clusters[world.await_cluster()].backup, 2U);
  });
}

}  // namespace
}  // namespace sim::restored
