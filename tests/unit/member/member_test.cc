// A whole member on a disk in memory, with a clock and a network of the test.
#include "libkv/member/member.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <future>

#include "libkv/client/lock.h"
#include "libkv/client/txn.h"
#include "libkv/client/watcher.h"
#include "libkv/machine/command_version.h"
#include "libkv/member/cluster_config.h"
#include "libkv/member/embed.h"
#include "libraft/cluster/peer_requests.h"
#include "tests/support/fault_env.h"
#include "tests/support/temporary_directory.h"
#include "tools/kvd/config.h"

namespace kv::member {
namespace {

/// A network in which nobody else exists.
class LonelyTransport final : public raft::PeerTransport {
 public:
  void send(raft::NodeId, std::vector<raft::Message>) override {}
  bool connected(raft::NodeId) const override { return false; }
  void wait(std::chrono::nanoseconds limit) override { waiter_.wait(limit); }
  void wake() override { waiter_.wake(); }
  raft::Result<void> start(raft::ReceiveHandler, raft::DisconnectHandler) override { return {}; }
  raft::Result<void> start_without_thread(raft::ReceiveHandler, raft::DisconnectHandler) override {
    return {};
  }
  void stop() override {}
  raft::Result<void> set_peer(raft::PeerAddress) override { return {}; }
  void remove_peer(raft::NodeId) override {}
  raft::TransportCounters counters() const override { return {}; }

 private:
  raft::SleepingWaiter waiter_;
};

/// Receives no responses. Waiting for them advances the clock.
class UnansweredClient final : public raft::MemberListClient {
 public:
  explicit UnansweredClient(std::atomic<std::chrono::steady_clock::time_point>& now) : now_(now) {}
  void request(const raft::Endpoint&, const std::string&, std::chrono::milliseconds, Done) override {}
  void run_until(std::chrono::steady_clock::time_point time) override { now_ = time; }
  void wake() override {}

 private:
  std::atomic<std::chrono::steady_clock::time_point>& now_;
};

/// Responds like a cluster of a later release, to which the member at port 1 has been added.
class NewerClusterClient final : public raft::MemberListClient {
 public:
  void request(const raft::Endpoint&, const std::string& body, std::chrono::milliseconds,
               Done done) override {
    const std::string formats = encode_formats(kSupportedVersion + 1);
    const MemberList list{.cluster = 0xc1,
                          .members = {{.id = raft::NodeId(1), .peer_urls = {"http://127.0.0.1:1"}}},
                          .is_current = true};
    done(raft::decode_request(body).kind == raft::PeerRequest::kFormats
             ? formats + raft::encode_member_list(member_codec(), list.cluster, list.members)
             : raft::encode_join_response(member_codec(), list));
  }
  void run_until(std::chrono::steady_clock::time_point) override {}
  void wake() override {}
};

class MemberTest : public ::testing::Test {
 protected:
  MemberTest() {
    config_.environment.now = [this] { return now_.load(); };
    config_.heartbeat_interval = std::chrono::milliseconds(10);
    config_.environment.disk = &disk_;
    config_.environment.transport = [](const auto&) { return std::make_unique<LonelyTransport>(); };
    config_.environment.member_list_client = [this](const auto&) {
      return std::make_unique<UnansweredClient>(now_);
    };
  }

  std::unique_ptr<Member> start() {
    auto started = Member::start(config_);
    EXPECT_TRUE(started) << started.error().text();
    EXPECT_TRUE(started.value()->run_until([&] { return (*started)->ready(); }));
    return std::move(*started);
  }

  static bool put(Member& member, const std::string& key) {
    const auto written = std::make_shared<std::promise<bool>>();
    auto result = written->get_future();
    member.server().write(PutOp{.key = key, .value = "v"},
                          [written](const auto& outcome) { written->set_value(outcome && outcome->result); });
    return result.get();
  }

  raft::testing::FaultEnv disk_{raft::testing::FaultEnv::Background::kThread};
  std::atomic<std::chrono::steady_clock::time_point> now_;
  Config config_{.data_dir = "only-in-memory", .listen_peer_urls = *raft::parse_urls("http://127.0.0.1:1")};
};

TEST_F(MemberTest, KeepsEverythingOnTheGivenDisk) {
  EXPECT_TRUE(put(*start(), "a"));
  const auto again = start();
  EXPECT_TRUE(put(*again, "b"));
  EXPECT_EQ(again->server().local_view().keys(), 2U);
  EXPECT_EQ(config_.directory().identity()->cluster, again->server().origin().cluster_id);
  EXPECT_FALSE(std::filesystem::exists(config_.data_dir));
}

TEST_F(MemberTest, AFirstStartCanBeRepeatedAfterAPowerFailureAtAnyStep) {
  raft::Random random(1);
  std::uint64_t step = 0;
  for (bool completed = false; !completed; ++step) {
    SCOPED_TRACE(step);
    config_.data_dir = "in-memory-" + std::to_string(step);
    disk_.cut_power(step);
    completed = Member::start(config_).has_value();
    disk_.power_on(random);
    ASSERT_TRUE(put(*start(), "k"));
  }
  EXPECT_GT(step, 20U);
}

TEST_F(MemberTest, IsRefusedBeforeItStoresAnythingIfItIsTooOldForItsCluster) {
  const raft::testing::TemporaryDirectory directory;
  config_.data_dir = directory.path();
  config_.joins = true;
  config_.initial_cluster = {{"default", {"http://127.0.0.1:1"}}, {"b", {"http://127.0.0.1:2"}}};
  config_.environment.disk = nullptr;
  config_.environment.member_list_client = [](const auto&) { return std::make_unique<NewerClusterClient>(); };
  const auto started = Member::start(config_);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, raft::ErrorCode::kMismatch);
  EXPECT_TRUE(started.error().what.contains("install the version")) << started.error().text();
  EXPECT_TRUE(std::filesystem::is_empty(directory.path()));
}

TEST_F(MemberTest, ADiskErrorEndsTheRun) {
  const auto running = start();
  disk_.fail_step(0, "broken", raft::testing::FaultEnv::StepKind::kSync);
  running->server().write(PutOp{.key = "k", .value = "v"}, [](const auto&) {});
  EXPECT_EQ(running->run_until([] { return false; }).error().code, raft::ErrorCode::kIo);
}

TEST_F(MemberTest, WaitsForOtherFoundersUntilItIsCancelled) {
  config_.initial_cluster = {{"default", {"http://127.0.0.1:1"}}, {"b", {"http://127.0.0.1:2"}}};
  std::stop_source stop;
  const auto waiting = [&](const std::string&) {
    if (now_.load().time_since_epoch() > std::chrono::minutes(10)) stop.request_stop();
  };
  const auto started = Member::start(config_, {}, {.waiting = waiting}, stop.get_token());
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, raft::ErrorCode::kCancelled);
  EXPECT_EQ(config_.directory().state(), DataDirectory::State::kEmpty);
}

TEST_F(MemberTest, AnInvalidConfigurationIsRefusedWithTheNameOfTheField) {
  const auto refusal = [&](auto change) {
    Config config = config_;
    change(config);
    const auto started = Member::start(config);
    return started ? "" : started.error().where;
  };
  EXPECT_EQ(refusal([](Config& c) { c.data_dir = ""; }), "data_dir");
  EXPECT_EQ(refusal([](Config& c) { c.listen_peer_urls = {}; }), "listen_peer_urls");
  EXPECT_EQ(refusal([](Config& c) { c.heartbeat_interval = {}; }), "heartbeat_interval");
  EXPECT_EQ(refusal([](Config& c) { c.initial_cluster["b"] = {"http://127.0.0.1:2"}; }), "initial_cluster");
  EXPECT_EQ(refusal([](Config& c) { c.bootstrap_expect = 2; }), "bootstrap_expect");
}

class EmbeddedMember : public MemberTest {
 protected:
  static constexpr std::chrono::minutes kLong{5};

  std::unique_ptr<client::Client> open(const raft::LogSink& log = {}) {
    return embed(config_, log, {.dial_timeout = kLong, .timeout = kLong}).value();
  }
};

TEST_F(EmbeddedMember, StopsWithItsLastClientAndKeepsItsData) {
  {
    client::Client last(open()->settings());
    EXPECT_EQ(last.put("a", "1").value(), 2);
  }
  EXPECT_EQ(open()->get("a").value().value().value(), "1");
}

TEST_F(EmbeddedMember, ServesLeasesLocksAndWatches) {
  const auto store = open();
  client::Lock lock(*store, {.name = "lock", .ttl = kLong});
  ASSERT_TRUE(lock.acquire());
  const std::int64_t revision = store->put_with_lease("a", "1", lock.lease().id()).value();
  EXPECT_TRUE(
      client::Txn().when(client::lease_of("a") == lock.lease().id()).commit(*store).value().succeeded);
  ASSERT_TRUE(lock.release());
  client::Watcher watcher(*store, {.range = {"a"}, .revision = revision + 1});
  EXPECT_EQ(watcher.next().value().value().events(0).type(), mvccpb::Event::DELETE);
}

TEST_F(EmbeddedMember, ListsRangesOfSeveralPages) {
  const auto store = open();
  client::Txn txn;
  for (int key = 100; key <= 200; ++key) txn.then(client::put_op(std::to_string(key), "v"));
  ASSERT_TRUE(txn.commit(*store));
  const auto found = store->list(client::prefix_range("1")).value();
  ASSERT_EQ(found.size(), 100U);
  EXPECT_EQ(found.back().key(), "199");
  EXPECT_EQ(store->list({"110", "113"}).value().size(), 3U);
  EXPECT_TRUE(store->list(client::prefix_range("3")).value().empty());
}

TEST_F(EmbeddedMember, ComparesEachPropertyOfAKey) {
  const auto store = open();
  for (const char* key : {"other", "a", "a"}) ASSERT_TRUE(store->put(key, "m"));
  const auto relations = [&](const auto& property, const auto& value) {
    std::string holds;
    for (const auto& one : {(property < value), (property == value), (property > value), (property != value)})
      holds += client::Txn().when(one).commit(*store).value().succeeded ? 'y' : '-';
    return holds;
  };
  EXPECT_EQ(relations(client::version_of("a"), 2), "-y--");
  EXPECT_EQ(relations(client::create_revision_of("a"), 3), "-y--");
  EXPECT_EQ(relations(client::mod_revision_of("a"), 4), "-y--");
  EXPECT_EQ(relations(client::value_of("a"), "z"), "y--y");
  EXPECT_EQ(relations(client::value_of("a"), "b"), "--yy");
  EXPECT_EQ(relations(client::value_of("missing"), ""), "----");
}

TEST_F(EmbeddedMember, RunsOneBranchOfATransaction) {
  const auto store = open();
  client::Txn toggle;
  toggle.when(client::version_of("a") == 0).when(client::version_of("b") == 0).then(client::put_op("a", "1"));
  toggle.otherwise(client::get_op({"a"}))
      .otherwise(client::remove_op({"a"}))
      .otherwise(client::get_op({"a"}));
  EXPECT_TRUE(toggle.commit(*store).value().succeeded);
  const auto second = toggle.commit(*store).value();
  EXPECT_FALSE(second.succeeded);
  EXPECT_EQ(second.revision, 3);
  EXPECT_EQ(second.removed, 1);
  ASSERT_EQ(second.reads.size(), 2U);
  EXPECT_EQ(second.reads[0].at(0).value(), "1");
  EXPECT_TRUE(second.reads[1].empty());
}

TEST_F(EmbeddedMember, TellsItsClientsWhyItHasFailed) {
  std::stop_source failed;
  const auto store = open([&](raft::LogLevel, std::string_view line) {
    if (line.contains("member-failed")) failed.request_stop();
  });
  disk_.fail_step(0, "broken", raft::testing::FaultEnv::StepKind::kSync);
  while (!failed.stop_requested()) static_cast<void>(store->put("a", "1", {.stop = failed.get_token()}));
  client::Settings impatient = store->settings();
  impatient.dial_timeout = std::chrono::milliseconds(1);
  const auto found = client::Client(impatient).get("a");
  ASSERT_FALSE(found);
  EXPECT_EQ(found.error().code, client::ErrorCode::kUnreachable);
  EXPECT_TRUE(found.error().text.contains("broken")) << found.error().text;
}

TEST(MemberConfig, HasTheDefaultsOfKvd) {
  const auto values = [](const Config& c) {
    return std::tuple(c.name, c.snapshot_count, c.heartbeat_interval, c.election_timeout,
                      c.keepalive_interval, c.quota_bytes, c.auto_compaction.mode, c.auto_compaction.period,
                      c.watch_progress_interval, c.host_whitelist, c.auth_token_ttl, c.bcrypt_cost,
                      c.initial_cluster_token, c.replace_lost_members, c.strict_reconfig_check, c.pre_vote,
                      c.lease_reads, c.enable_grpc_gateway, c.member_list_without_login, c.max_learners,
                      c.snapshot_catchup_entries, c.max_request_bytes, c.max_txn_ops,
                      c.max_client_connections, c.max_concurrent_streams, c.grpc_keepalive_min_time,
                      c.grpc_keepalive_timeout);
  };
  EXPECT_TRUE(values({}) == values(tools::kvd::check_settings({}).config));
}

}  // namespace
}  // namespace kv::member
