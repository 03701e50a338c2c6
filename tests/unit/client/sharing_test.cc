// What the watches, locks and lists of one client share, with a real member. To try a test with etcd, start
// an empty one, and set KVD_TEST_ENDPOINT.
#include <gtest/gtest.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/strand.hpp>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <fstream>
#include <map>
#include <stdexcept>
#include <thread>

#include "libkv/client/lock.h"
#include "libkv/client/pages.h"
#include "libkv/client/snapshot.h"
#include "libkv/client/txn.h"
#include "libkv/client/watcher.h"
#include "libkv/member/embed.h"
#include "tests/support/reserved_port.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"

namespace kv::client {
namespace {

using raft::testing::kWaitLimit;

Until in_time() {
  return {SteadyTime::clock::now() + kWaitLimit};
}

bool eventually(const std::function<bool()>& holds) {
  for (const Until limit = in_time(); !holds(); std::this_thread::sleep_for(std::chrono::milliseconds(2))) {
    if (limit.is_over()) return false;
  }
  return true;
}

std::ptrdiff_t entries_of(const char* directory) {
  return std::distance(std::filesystem::directory_iterator(directory), {});
}

/// Returns the revision of the next event, 0 for a progress notification, or -1.
std::int64_t next_event(Watcher& watcher) {
  const auto response = watcher.next(in_time());
  if (!response || !*response) return -1;
  return (*response)->events().empty() ? 0 : (*response)->events(0).kv().mod_revision();
}

/// Returns the revisions of the next `count` events, or of those before an error.
std::vector<std::int64_t> next_events(Watcher& watcher, std::size_t count) {
  std::vector<std::int64_t> revisions;
  while (revisions.size() < count) {
    const auto response = watcher.next(in_time());
    if (!response || !*response) break;
    for (const auto& event : (*response)->events()) revisions.push_back(event.kv().mod_revision());
  }
  return revisions;
}

class Sharing : public ::testing::Test {
 protected:
  std::unique_ptr<Client> start() {
    const Settings patient{.dial_timeout = kWaitLimit, .timeout = kWaitLimit};
    if (const char* const endpoint = std::getenv("KVD_TEST_ENDPOINT"))
      return std::make_unique<Client>(Settings{.endpoints = parse_endpoints(endpoint).value()});
    return member::embed({.data_dir = directory_.path() + "/data",
                          .listen_peer_urls =
                              raft::parse_urls("http://127.0.0.1:" + std::to_string(port_.number())).value(),
                          .bcrypt_cost = 4},
                         {}, patient)
        .value();
  }

  std::int64_t put(const std::string& key, std::size_t bytes = 1) {
    return client_->put(key, std::string(bytes, 'v')).value();
  }
  std::size_t count(const std::string& prefix) { return client_->list(prefix_range(prefix)).value().size(); }

  void compact(std::int64_t revision) {
    etcdserverpb::CompactionRequest compaction;
    compaction.set_revision(revision);
    ASSERT_TRUE(client_->call(compaction));
  }

  void add_user(const std::string& name) {
    etcdserverpb::AuthUserAddRequest user;
    user.set_name(name);
    user.set_password("password");
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name(name);
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(name);
    grant.set_role(name);
    ASSERT_TRUE(client_->call(user) && client_->call(role) && client_->call(grant));
  }
  /// The user "reader" may read the keys a and b.
  void enable_authentication() {
    add_user("root");
    add_user("reader");
    for (const char* key : {"a", "b"}) {
      etcdserverpb::AuthRoleGrantPermissionRequest grant;
      grant.set_name("reader");
      grant.mutable_perm()->set_key(key);
      ASSERT_TRUE(client_->call(grant));
    }
    ASSERT_TRUE(client_->call(etcdserverpb::AuthEnableRequest()));
    client_ = log_in("root");
  }
  std::unique_ptr<Client> log_in(const std::string& user) {
    Settings settings = client_->settings();
    settings.user = user;
    settings.password = "password";
    return std::make_unique<Client>(settings);
  }

  raft::testing::ReservedPort port_;
  raft::testing::TemporaryDirectory directory_;
  std::unique_ptr<Client> client_ = start();
};

TEST_F(Sharing, TenThousandWatchesNeedNoMoreThreadsOrConnectionsThanOne) {
  std::deque<Watcher> watchers;
  put("k");
  ASSERT_TRUE(watchers.emplace_back(*client_, WatchOptions{.range = {"k"}}).open().value());
  const auto threads = entries_of("/proc/self/task");
  const auto descriptors = entries_of("/proc/self/fd");
  while (watchers.size() < 10'000)
    watchers.emplace_back(*client_, WatchOptions{.range = {"k"}}, Until{SteadyTime::clock::now()});
  for (Watcher& watcher : watchers) ASSERT_TRUE(watcher.open().value());
  constexpr int kOfTheMember = 20;  // it starts threads and opens files as it needs them
  EXPECT_LE(entries_of("/proc/self/task"), threads + kOfTheMember);
  EXPECT_LE(entries_of("/proc/self/fd"), descriptors + kOfTheMember);
  const std::int64_t revision = put("k");
  for (Watcher& watcher : watchers) ASSERT_EQ(next_event(watcher), revision);
}

/// The threads of a client have names that begin with "kv-". So have some of the member.
std::ptrdiff_t threads_of_clients() {
  return std::ranges::count_if(std::filesystem::directory_iterator("/proc/self/task"), [](const auto& task) {
    std::string name;
    std::ifstream(task.path() / "comm") >> name;
    return name.starts_with("kv-");
  });
}

TEST_F(Sharing, TenThousandLeasesAndWatchesWithHandlersNeedFewerThanTenThreads) {
  constexpr std::size_t kCount = 10'000;
  put("k");
  const auto of_member = threads_of_clients() - 1;  // without the event loop of the calls
  const auto descriptors = entries_of("/proc/self/fd");
  std::atomic<std::size_t> events = 0;
  std::atomic<std::size_t> losses = 0;
  std::deque<Watcher> watchers;
  std::deque<Lease> leases;
  while (leases.size() < kCount) {
    ASSERT_TRUE(leases.emplace_back(*client_).on_lost([&losses] { ++losses; }));
    watchers.emplace_back(*client_, WatchOptions{.range = {"k"}});
    ASSERT_TRUE(watchers.back().subscribe([&events](const auto& response) { events += response ? 1 : 0; }));
  }
  const auto in_parallel = [&leases](const auto& action) {
    constexpr std::size_t kThreads = 50;
    std::vector<std::jthread> threads;
    threads.reserve(kThreads);
    for (std::size_t first = 0; first < kThreads; ++first) {
      threads.emplace_back([&, first] {
        for (std::size_t i = first; i < kCount; i += kThreads) EXPECT_TRUE(action(leases[i]));
      });
    }
  };
  constexpr std::chrono::seconds kTtl{24};
  in_parallel([&](Lease& lease) { return lease.grant(kTtl); });
  const auto after_the_grants = raft::BootClock::now() + kTtl;
  put("k");
  for (const Lease& lease : leases)
    ASSERT_TRUE(eventually([&] { return lease.valid_until() > after_the_grants; }));
  EXPECT_TRUE(eventually([&] { return events == kCount; }));
  EXPECT_EQ(losses, 0U);
  EXPECT_LT(threads_of_clients() - of_member + 1, 10);  // with the main thread
  EXPECT_LE(entries_of("/proc/self/fd"), descriptors + 30);
  in_parallel([](Lease& lease) { return lease.revoke(); });
}

TEST_F(Sharing, AWatchThatIsNotReadHoldsUpNothingAndLosesNothing) {
  Watcher slow(*client_, {.range = {"k"}, .buffer_bytes = 1000});
  Lease lease(*client_);
  ASSERT_TRUE(slow.open().value() && lease.grant(std::chrono::seconds(9)));
  lease.tolerate_outages();
  std::vector<std::int64_t> written;
  while (written.size() < 10) written.push_back(put("k", 600));
  const auto valid_until = lease.valid_until();
  EXPECT_TRUE(eventually([&] { return lease.valid_until() > valid_until; }));

  Watcher fast(*client_, {.range = {"k"}});
  ASSERT_TRUE(fast.open(in_time()).value());
  while (written.size() < 20) {
    written.push_back(put("k", 600));
    ASSERT_EQ(next_event(fast), written.back());
  }
  fast.request_progress();
  EXPECT_EQ(next_event(fast), 0);

  EXPECT_EQ(next_events(slow, written.size()), written);
}

TEST_F(Sharing, ACompactionEndsAPausedWatchAfterItsBuffer) {
  Watcher slow(*client_, {.range = {"k"}, .buffer_bytes = 1});
  Watcher fast(*client_, {.range = {"k"}});
  ASSERT_TRUE(slow.open().value() && fast.open().value());
  std::vector<std::int64_t> written;
  while (written.size() < 4) {
    written.push_back(put("k"));
    ASSERT_EQ(next_event(fast), written.back());
  }
  compact(written.back());
  EXPECT_EQ(next_event(slow), written.front());
  EXPECT_EQ(slow.next(in_time()).error().code, ErrorCode::kCompacted);
  EXPECT_EQ(slow.next_revision(), written.front() + 1);
  const std::int64_t revision = put("k");
  EXPECT_EQ(next_event(fast), revision);
}

TEST_F(Sharing, AWatchFromAFutureRevisionDoesNotHoldUpProgress) {
  const std::int64_t now = put("k");
  Watcher future(*client_, {.range = {"k"}, .revision = now + 2});
  Watcher asking(*client_, {.range = {"k"}, .revision = now});
  ASSERT_TRUE(future.open().value());
  EXPECT_EQ(next_event(asking), now);
  asking.request_progress();
  EXPECT_EQ(next_event(asking), 0);
  put("k");
  put("k");
  EXPECT_EQ(next_event(future), now + 2);
}

TEST_F(Sharing, AResponseAboveTheLimitEndsOnlyItsWatch) {
  Settings settings = client_->settings();
  settings.response_bytes_max = 1000;
  Client limited(settings);
  std::deque<Watcher> watchers;
  for (const char* key : {"small", "small", "large", "small", "small"})
    ASSERT_TRUE(watchers.emplace_back(limited, WatchOptions{.range = {key}}).open().value());
  put("large", 2000);
  const std::int64_t revision = put("small");
  EXPECT_EQ(watchers[2].next(in_time()).error().code, ErrorCode::kLimit);
  for (const std::size_t i : {0U, 1U, 3U, 4U}) EXPECT_EQ(next_event(watchers[i]), revision);
}

TEST_F(Sharing, ANewWatchGetsANewTokenAndARefusedOneEndsAlone) {
  enable_authentication();
  const auto reader = log_in("reader");
  Watcher first(*reader, {.range = {"a"}});
  ASSERT_TRUE(first.open().value());
  const std::string token = reader->token().value();
  etcdserverpb::AuthUserChangePasswordRequest change;  // invalidates the token
  change.set_name("reader");
  change.set_password("password");
  ASSERT_TRUE(client_->call(change));
  Watcher second(*reader, {.range = {"a"}});
  ASSERT_TRUE(second.open().value());
  EXPECT_NE(reader->token().value(), token);
  EXPECT_EQ(Watcher(*reader, {.range = {"secret"}}).open().error().code, ErrorCode::kNoPermission);
  const std::int64_t revision = put("a");
  EXPECT_EQ(next_event(first), revision);
  EXPECT_EQ(next_event(second), revision);
}

TEST_F(Sharing, WatchesLogInWhenAuthenticationIsEnabled) {
  const auto reader = log_in("reader");
  Watcher first(*reader, {.range = {"a"}});
  Watcher second(*reader, {.range = {"b"}});
  ASSERT_TRUE(first.open().value() && second.open().value());
  enable_authentication();
  const std::int64_t revision = put("a");
  EXPECT_EQ(put("b"), revision + 1);
  EXPECT_EQ(next_event(first), revision);
  EXPECT_EQ(next_event(second), revision + 1);
}

TEST_F(Sharing, OnlyClientsWithTheSameLoginShareAToken) {
  enable_authentication();
  Settings settings = client_->settings();
  const std::string token = client_->token().value();
  EXPECT_EQ(Client(*client_, settings).token().value(), token);
  settings.password = "wrong";
  EXPECT_EQ(Client(*client_, settings).get("a").error().code, ErrorCode::kNoPermission);
  Client reader(*client_, log_in("reader")->settings());
  EXPECT_TRUE(reader.get("a"));
  EXPECT_EQ(reader.put("a", "").error().code, ErrorCode::kNoPermission);
}

TEST_F(Sharing, AWatchThatLosesItsPermissionEndsAlone) {
  enable_authentication();
  const auto reader = log_in("reader");
  Watcher kept(*reader, {.range = {"a"}});
  Watcher revoked(*reader, {.range = {"b"}});
  ASSERT_TRUE(kept.open().value() && revoked.open().value());
  etcdserverpb::AuthRoleRevokePermissionRequest revoke;
  revoke.set_role("reader");
  revoke.set_key("b");
  ASSERT_TRUE(client_->call(revoke));
  put("b");
  EXPECT_EQ(revoked.next(in_time()).error().code, ErrorCode::kNoPermission);
  const std::int64_t revision = put("a");
  EXPECT_EQ(next_event(kept), revision);
}

TEST_F(Sharing, AWatcherCanBeDestroyedAtAnyStageAndAfterItsClient) {
  Watcher kept(*client_, {.range = {"k"}});
  for (int i = 0; i < 20; ++i)
    ASSERT_TRUE(
        Watcher(*client_, {.range = {"k"}}, {SteadyTime::clock::now()}).open({SteadyTime::clock::now()}));
  auto other = std::make_unique<Client>(client_->settings());
  Watcher full(*other, {.range = {"k"}, .buffer_bytes = 1});
  ASSERT_TRUE(kept.open().value() && full.open().value());
  for (int i = 0; i < 3; ++i) {
    const std::int64_t revision = put("k");
    EXPECT_EQ(next_event(kept), revision);
  }
  other.reset();
}

TEST_F(Sharing, LocksOfOneNameOnOneLeaseTakeTurns) {
  Lease lease(*client_);
  EXPECT_EQ(Lock(*client_, lease, {.name = "l"}).acquire().error().code, ErrorCode::kInvalidArgument);
  ASSERT_TRUE(lease.grant(kWaitLimit));
  EXPECT_EQ(Lock(*client_, lease, {.name = "l", .waits_through_outages = true}).acquire().error().code,
            ErrorCode::kInvalidArgument);
  const Until once{SteadyTime::clock::now()};
  Lock first(*client_, lease, {.name = "l", .value = "first"});
  Lock second(*client_, lease, {.name = "l"});
  EXPECT_EQ(first.acquire().value().kvs(0).value(), "first");
  EXPECT_EQ(second.acquire(once).error().code, ErrorCode::kConflict);
  EXPECT_EQ(Lock(*client_, lease, {.name = "l"}).acquire(once).error().code, ErrorCode::kConflict);
  EXPECT_EQ(Lock(*client_, {.name = "l"}).acquire(once).error().code, ErrorCode::kConflict);
  EXPECT_TRUE(first.proclaim("still held"));
  ASSERT_TRUE(first.release());
  EXPECT_EQ(first.acquire().error().code, ErrorCode::kLost);
  ASSERT_TRUE(second.acquire(in_time()));
  EXPECT_GT(second.fencing_token(), first.fencing_token());
  ASSERT_TRUE(second.release());
  EXPECT_EQ(count("l/"), 0U);
  EXPECT_FALSE(lease.lost().stop_requested());
}

TEST_F(Sharing, ThreadsThatShareALeaseExcludeEachOther) {
  Lease lease(*client_);
  ASSERT_TRUE(lease.grant(kWaitLimit));
  const auto increment = [&] {
    for (int turn = 0; turn < 5; ++turn) {
      Lock lock(*client_, lease, {.name = "l"});
      ASSERT_TRUE(lock.acquire(in_time()));
      put("counter", client_->get("counter").value().value().value().size() + 1);
    }
  };
  put("counter", 0);
  std::vector<std::jthread> threads(4);
  for (auto& thread : threads) thread = std::jthread(increment);
  threads.clear();
  EXPECT_EQ(client_->get("counter").value().value().value().size(), 20U);
  EXPECT_FALSE(lease.lost().stop_requested());
}

TEST_F(Sharing, ALeaseEndsIfItsLockIsLostOrCannotBeReleased) {
  for (const bool is_deleted : {true, false}) {
    Lease lease(*client_);
    ASSERT_TRUE(lease.grant(kWaitLimit));
    Lock lock(*client_, lease, {.name = "l"});
    ASSERT_TRUE(lock.acquire(in_time()));
    if (is_deleted) {
      ASSERT_TRUE(client_->remove({lock.key()}));
    } else {
      std::stop_source cancelled;
      cancelled.request_stop();
      EXPECT_FALSE(lock.release({.stop = cancelled.get_token()}));
    }
    EXPECT_TRUE(eventually([&] { return lease.lost().stop_requested(); }));
    EXPECT_TRUE(lease.loss_reason().contains(is_deleted ? "deleted" : "could not be released"));
  }
  EXPECT_EQ(count("l/"), 0U);
}

TEST_F(Sharing, ALockThatWasRefusedOrGaveUpLeavesItsLeaseAlone) {
  enable_authentication();
  const auto reader = log_in("reader");
  Lease of_reader(*reader);
  ASSERT_TRUE(of_reader.grant(kWaitLimit));
  EXPECT_EQ(Lock(*reader, of_reader, {.name = "l"}).acquire().error().code, ErrorCode::kNoPermission);
  EXPECT_EQ(of_reader.loss_reason(), "");

  Lease lease(*client_);
  ASSERT_TRUE(lease.grant(kWaitLimit));
  Lock holder(*client_, lease, {.name = "l"});
  Lock waiter(*client_, lease, {.name = "l"});
  ASSERT_TRUE(holder.acquire(in_time()));
  const Until once{SteadyTime::clock::now()};
  EXPECT_EQ(waiter.acquire(once).error().code, ErrorCode::kConflict);
  EXPECT_TRUE(waiter.release(once));
  EXPECT_EQ(count("l/"), 1U);
  EXPECT_EQ(lease.loss_reason(), "");
}

TEST_F(Sharing, ALockNoticesThatItsLeaseWasRevoked) {
  Lease lease(*client_);
  ASSERT_TRUE(lease.grant(kWaitLimit));
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(lease.id());
  ASSERT_TRUE(client_->call(revoke));
  EXPECT_EQ(Lock(*client_, lease, {.name = "l"}).acquire().error().code, ErrorCode::kLost);
  EXPECT_TRUE(lease.lost().stop_requested());
}

TEST_F(Sharing, ALeaseThatWasNotGrantedGetsNoKey) {
  EXPECT_EQ(client_->put_with_lease("k", "", Lease(*client_).id()).error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(Txn().then(put_op("k", "", Lease(*client_).id())).commit(*client_).error().reason,
            Reason::kLeaseNotFound);
  EXPECT_EQ(count("k"), 0U);
}

TEST_F(Sharing, AWatcherReceivesEveryChangeAfterItsConstruction) {
  Client other(client_->settings());
  for (int i = 0; i < 20; ++i) {
    Watcher watcher(other, {.range = {"k"}});
    const std::int64_t revision = put("k");
    EXPECT_EQ(next_event(watcher), revision);
  }
}

TEST_F(Sharing, AWatcherThatCouldNotBeCreatedSaysSoEvenIfItCouldBeNow) {
  enable_authentication();
  const auto reader = log_in("reader");
  Watcher watcher(*reader, {.range = {"c"}});
  etcdserverpb::AuthRoleGrantPermissionRequest grant;
  grant.set_name("reader");
  grant.mutable_perm()->set_key("c");
  ASSERT_TRUE(client_->call(grant));
  EXPECT_EQ(watcher.next(in_time()).error().reason, Reason::kPermissionDenied);
}

TEST_F(Sharing, ALockDoesNotMakeASlowWatcherMissItsEvents) {
  Watcher slow(*client_, {.range = {"k"}, .buffer_bytes = 1});
  Lock holder(*client_, {.name = "l", .ttl = kWaitLimit});
  Lock waiter(*client_, {.name = "l", .ttl = kWaitLimit});
  ASSERT_TRUE(holder.acquire(in_time()));
  EXPECT_EQ(waiter.acquire({SteadyTime::clock::now() + std::chrono::milliseconds(100)}).error().code,
            ErrorCode::kConflict);
  Client other(client_->settings());
  Watcher fast(other, {.range = {"k"}});
  std::vector<std::int64_t> written;
  while (written.size() < 4) {
    written.push_back(put("k"));
    ASSERT_EQ(next_event(fast), written.back());
  }
  compact(written.back());
  EXPECT_EQ(next_events(slow, written.size()), written);
}

TEST_F(Sharing, ALeaseThatIsRefusedDoesNotCostTheOthers) {
  enable_authentication();
  const auto reader = log_in("reader");
  std::deque<Lease> leases;
  while (leases.size() < 5) {
    leases.emplace_back(*reader).tolerate_outages();
    ASSERT_TRUE(leases.back().grant(std::chrono::seconds(4)));
  }
  ASSERT_TRUE(client_->put_with_lease("secret", "", leases[1].id()));
  ASSERT_TRUE(eventually([&] { return leases[1].lost().stop_requested(); }));
  EXPECT_TRUE(leases[1].loss_reason().ends_with("permission denied")) << leases[1].loss_reason();
  for (const std::size_t i : {0U, 2U, 3U, 4U}) {
    EXPECT_TRUE(eventually(
        [&] { return leases[i].valid_until() > leases[1].valid_until() + std::chrono::seconds(1); }));
  }
}

TEST_F(Sharing, HandlersRunOnTheExecutorOfTheProgramAndKeepItRunning) {
  boost::asio::io_context io;
  const auto here = std::this_thread::get_id();
  Lock lock(*client_, {.name = "l", .ttl = kWaitLimit});
  ASSERT_TRUE(lock.acquire(in_time()));
  std::vector<std::string> seen;
  auto watcher = std::make_unique<Watcher>(*client_, WatchOptions{.range = {"k"}});
  ASSERT_TRUE(watcher->subscribe(
      [&](const Result<etcdserverpb::WatchResponse>& response) {
        EXPECT_EQ(std::this_thread::get_id(), here);
        seen.push_back(response.value().events(0).kv().key());
        watcher.reset();
        ASSERT_TRUE(client_->remove({lock.key()}));
      },
      io.get_executor()));
  EXPECT_EQ(watcher->next().error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(watcher->subscribe([](const auto&) {}).error().code, ErrorCode::kInvalidArgument);
  ASSERT_TRUE(lock.on_lost(
      [&] {
        EXPECT_EQ(std::this_thread::get_id(), here);
        seen.push_back(lock.lease().loss_reason());
      },
      boost::asio::make_strand(io)));
  put("k");
  put("k");
  io.run_for(kWaitLimit);
  EXPECT_TRUE(io.stopped());
  EXPECT_EQ(seen, (std::vector<std::string>{"k", "its key was deleted"}));
}

TEST_F(Sharing, AHandlerThatIsNotRunPausesItsWatchAndGetsItsErrorLast) {
  boost::asio::io_context io;
  Watcher slow(*client_, {.range = {"k"}, .buffer_bytes = 1});
  Watcher fast(*client_, {.range = {"k"}});
  std::vector<ErrorCode> errors;
  int events = 0;
  const auto handler = [&](const Result<etcdserverpb::WatchResponse>& response) {
    if (!response) return errors.push_back(response.error().code);
    ++events;
    throw std::runtime_error("leaves run()");
  };
  ASSERT_TRUE(slow.subscribe(handler, io.get_executor()));
  std::int64_t revision = 0;
  for (int i = 0; i < 4; ++i) {
    revision = put("k");
    ASSERT_EQ(next_event(fast), revision);
  }
  compact(revision);
  EXPECT_THROW(io.run_for(kWaitLimit), std::runtime_error);
  io.run_for(kWaitLimit);
  EXPECT_TRUE(io.stopped());
  EXPECT_EQ(events, 1);
  EXPECT_EQ(errors, std::vector{ErrorCode::kCompacted});
}

TEST_F(Sharing, EachLockOfASharedLeaseHasItsOwnHandler) {
  std::atomic<int> losses = 0;
  Lease lease(*client_);
  ASSERT_TRUE(lease.grant(kWaitLimit));
  std::deque<Lock> locks;
  for (const int weight : {1, 10, 100}) {
    locks.emplace_back(*client_, lease, LockOptions{.name = std::to_string(weight)});
    ASSERT_TRUE(locks.back().acquire(in_time()));
    ASSERT_TRUE(locks.back().on_lost([&losses, weight] { losses += weight; }));
  }
  locks.pop_back();
  ASSERT_TRUE(client_->remove({locks.front().key()}));
  EXPECT_TRUE(eventually([&losses] { return losses == 11; }));
}

TEST_F(Sharing, AReleaseIsNoLoss) {
  std::atomic<int> losses = 0;
  {
    Lock lock(*client_, {.name = "l", .ttl = kWaitLimit});
    ASSERT_TRUE(lock.on_lost([&losses] { ++losses; }));
    ASSERT_TRUE(lock.acquire(in_time()));
  }
  EXPECT_EQ(losses, 0);
  Lease lease(*client_);
  lease.abandon("on purpose");
  ASSERT_TRUE(lease.on_lost([&losses] { ++losses; }));
  EXPECT_TRUE(eventually([&losses] { return losses == 1; }));
}

TEST_F(Sharing, OptionsWithExtremeValuesWorkOrAreRefused) {
  using std::chrono::milliseconds;
  using std::chrono::seconds;
  for (const milliseconds time : {milliseconds::max(), milliseconds(0), milliseconds::min()}) {
    Settings settings = client_->settings();
    settings.dial_timeout = settings.keepalive_interval = settings.keepalive_timeout = settings.timeout =
        time;
    settings.request_bytes_max = settings.response_bytes_max = SIZE_MAX;
    if (time.count() < 0) {
      EXPECT_EQ(Client(settings).get("k").error().code, ErrorCode::kTimeout);
      settings.timeout = {};
    }
    Client client(settings);
    Watcher watcher(
        client,
        {.range = {"k"}, .progress_interval = time, .buffer_bytes = time.count() == 0 ? 0 : SIZE_MAX});
    const std::int64_t revision = client.put("k", "", {SteadyTime::max() - milliseconds(1)}).value();
    EXPECT_EQ(next_event(watcher), revision);
    EXPECT_EQ(client.get("k", {SteadyTime::min()}).error().code, ErrorCode::kTimeout);
    EXPECT_TRUE(SnapshotDownload(client, {.idle_timeout = seconds::max()}).next());
  }
  EXPECT_EQ(Watcher(*client_, {.range = {"k"}, .revision = INT64_MIN}).next().error().code,
            ErrorCode::kInvalidArgument);
  EXPECT_EQ(Lock(*client_, {.name = "l", .slots = 0}).acquire().error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(Lease(*client_).grant(seconds::max()).error().code, ErrorCode::kLimit);
  Lock lock(*client_, {.name = "l", .ttl = seconds(9'000'000'000), .slots = INT64_MAX});
  EXPECT_TRUE(lock.acquire({SteadyTime::min()}));
  EXPECT_GT(lock.lease().valid_until(), raft::BootClock::now() + std::chrono::years(1));
}

TEST_F(Sharing, ThePageAfterTheLastIsEmpty) {
  put("k");
  Pages pages(*client_, {.range = prefix_range("k")});
  EXPECT_EQ(pages.next().value().kvs_size(), 1);
  EXPECT_EQ(pages.next().value().kvs_size(), 0);
}

/// Counts the lines that any thread writes.
class LineCounter final : public std::streambuf {
 public:
  std::atomic<int> lines = 0;

 private:
  int_type overflow(int_type c) override {
    lines += c == '\n' ? 1 : 0;
    return c;
  }
};

TEST_F(Sharing, AListReadsExactlyOnePageAhead) {
  for (int first = 1000; first < 1300; first += 100) {
    Txn txn;
    for (int key = first; key < first + 100; ++key) txn.then(put_op("p/" + std::to_string(key), "v"));
    ASSERT_TRUE(txn.commit(*client_));
  }
  LineCounter calls;
  std::ostream log(&calls);
  Client logging(client_->settings(), &log);
  const std::map<std::string, int> calls_at = {{"p/1000", 2}, {"p/1031", 2}, {"p/1032", 3}, {"p/1299", 4}};
  int next = 1000;
  const auto visit = [&](const mvccpb::KeyValue& kv) {  // the first pages have 32 and 64 keys
    EXPECT_EQ(kv.key(), "p/" + std::to_string(next++));
    if (!calls_at.contains(kv.key())) return;
    EXPECT_TRUE(eventually([&] { return calls.lines >= calls_at.at(kv.key()); }));
    put("p/9");  // too late for the revision of the list
    EXPECT_EQ(calls.lines, calls_at.at(kv.key()));
  };
  ASSERT_TRUE(for_each_key(logging, {.range = prefix_range("p/")}, visit));
  EXPECT_EQ(next, 1300);

  std::stop_source stop;
  const auto cancel = [&stop](const auto&) { stop.request_stop(); };
  EXPECT_EQ(
      for_each_key(logging, {.range = prefix_range("p/")}, cancel, {.stop = stop.get_token()}).error().code,
      ErrorCode::kCancelled);
}

}  // namespace
}  // namespace kv::client
