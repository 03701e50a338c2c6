// The client of embed() and a client on a socket get the same from one member.
#include "libkv/member/embed.h"

#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <mutex>
#include <optional>
#include <thread>

#include "libkv/client/snapshot.h"
#include "libkv/client/txn.h"
#include "libkv/client/watcher.h"
#include "tests/support/fault_env.h"
#include "tests/support/reserved_port.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"

namespace kv::member {
namespace {

using client::Client;
using client::ErrorCode;
using raft::testing::FaultEnv;
using raft::testing::kWaitLimit;

/// A disk in memory, whose reads of tables can hang.
class HangingDisk final : public FaultEnv {
 public:
  HangingDisk() : FaultEnv(Background::kThread) {}

  leveldb::Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override {
    leveldb::Status status = FaultEnv::NewRandomAccessFile(path, file);
    if (status.ok()) *file = std::make_unique<Table>(*file, hangs_).release();
    return status;
  }
  void set_hanging(bool hangs) {
    hangs_ = hangs;
    hangs_.notify_all();
  }

 private:
  struct Table final : leveldb::RandomAccessFile {
    Table(leveldb::RandomAccessFile* opened, const std::atomic<bool>& flag) : file(opened), hangs(flag) {}
    leveldb::Status Read(std::uint64_t offset, std::size_t count, leveldb::Slice* out,
                         char* scratch) const override {
      hangs.wait(true);
      return file->Read(offset, count, out, scratch);
    }

    std::unique_ptr<leveldb::RandomAccessFile> file;
    const std::atomic<bool>& hangs;
  };

  std::atomic<bool> hangs_ = false;
};

/// "OK", or the code and the text of the error.
template <class T>
std::string outcome(const client::Result<T>& result) {
  return result ? "OK" : std::to_string(static_cast<int>(result.error().code)) + " " + result.error().text;
}

std::string refusal(ErrorCode code, const std::string& text) {
  return outcome(client::Result<void>(client::fail(code, text)));
}

class Embed : public ::testing::Test {
 protected:
  Embed() {
    config_.heartbeat_interval = std::chrono::milliseconds(10);
    config_.environment.disk = &disk_;
    config_.bcrypt_cost = 4;
  }

  void start() {
    store_.reset();
    const auto log = [this](raft::LogLevel /*level*/, std::string_view line) {
      const std::lock_guard lock(mutex_);
      lines_.emplace_back(line);
    };
    auto started = embed(config_, log, {.dial_timeout = kWaitLimit, .timeout = kWaitLimit});
    ASSERT_TRUE(started) << started.error().text();
    store_ = std::move(*started);
  }

  /// Runs `check` with a client in this process, and with one on the socket.
  void in_both_ways(const std::string& user, const std::function<void(Client&)>& check) const {
    for (const bool is_local : {true, false}) {
      SCOPED_TRACE(is_local ? "in this process" : "on the socket");
      client::Settings settings{.dial_timeout = kWaitLimit, .timeout = kWaitLimit};
      if (is_local) settings = store_->settings();
      if (!is_local) settings.endpoints = client::parse_endpoints(url_).value();
      settings.user = settings.password = user;
      Client one(settings);
      check(one);
    }
  }

  /// The user "app" may read and write the key "own".
  void enable_authentication() const {
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name("app");
    etcdserverpb::AuthRoleGrantPermissionRequest permission;
    permission.set_name("app");
    permission.mutable_perm()->set_key("own");
    permission.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
    ASSERT_TRUE(store_->call(role) && store_->call(permission));
    for (const char* name : {"root", "app"}) {
      etcdserverpb::AuthUserAddRequest user;
      user.set_name(name);
      user.set_password(name);
      etcdserverpb::AuthUserGrantRoleRequest grant;
      grant.set_user(name);
      grant.set_role(name);
      ASSERT_TRUE(store_->call(user) && store_->call(grant));
    }
    ASSERT_TRUE(store_->call(etcdserverpb::AuthEnableRequest()));
  }

  std::ptrdiff_t logged(const std::vector<std::string>& words) {
    const std::lock_guard lock(mutex_);
    return std::ranges::count_if(lines_, [&](const std::string& line) {
      return std::ranges::all_of(words, [&](const std::string& word) { return line.contains(word); });
    });
  }

  const raft::testing::ReservedPort peer_port_;
  const raft::testing::ReservedPort client_port_;
  const std::string url_ = "http://127.0.0.1:" + std::to_string(client_port_.number());
  HangingDisk disk_;
  Config config_{.data_dir = "only-in-memory",
                 .listen_client_urls = raft::parse_urls(url_).value(),
                 .listen_peer_urls =
                     raft::parse_urls("http://127.0.0.1:" + std::to_string(peer_port_.number())).value()};
  std::mutex mutex_;  // guards lines_
  std::vector<std::string> lines_;
  std::unique_ptr<Client> store_;
};

TEST_F(Embed, GrantsTheSamePermissionsAndAuditsBothWays) {
  config_.audit_log = api::AuditScope::kKeys;
  ASSERT_NO_FATAL_FAILURE(start());
  ASSERT_TRUE(store_->put("secret", "cached"));
  ASSERT_NO_FATAL_FAILURE(enable_authentication());
  in_both_ways("", [](Client& anybody) {
    const std::string anonymous = refusal(ErrorCode::kNoPermission, "etcdserver: user name is empty");
    EXPECT_EQ(outcome(anybody.get("secret")), anonymous);
    EXPECT_EQ(outcome(anybody.put("secret", "x")), anonymous);
    client::Settings forged = anybody.settings();
    forged.token = "forged";
    EXPECT_EQ(outcome(Client(forged).get("secret")),
              refusal(ErrorCode::kNoPermission, "etcdserver: invalid auth token"));
  });
  in_both_ways("app", [](Client& app) {
    const std::string denied = refusal(ErrorCode::kNoPermission, "etcdserver: permission denied");
    const std::int64_t revision = app.put("own", "1").value();
    EXPECT_EQ(app.get("own").value().value().mod_revision(), revision);
    client::Watcher own(app, {.range = {"own"}, .revision = revision});
    EXPECT_EQ(own.next().value().value().events(0).kv().value(), "1");
    EXPECT_EQ(outcome(app.get("secret")), denied);
    EXPECT_EQ(outcome(app.get("missing")), denied);
    EXPECT_EQ(outcome(app.list(client::prefix_range(""))), denied);
    EXPECT_EQ(outcome(app.put("secret", "x")), denied);
    EXPECT_EQ(outcome(app.remove({"secret"})), denied);
    EXPECT_EQ(outcome(client::Txn().then(client::get_op({"secret"})).commit(app)), denied);
    EXPECT_EQ(outcome(app.call(etcdserverpb::AuthDisableRequest())), denied);
    EXPECT_EQ(client::Watcher(app, {.range = {"secret"}}).open().error().code, ErrorCode::kNoPermission);
    EXPECT_EQ(client::SnapshotDownload(app).next().error().code, ErrorCode::kNoPermission);
  });
  in_both_ways("root", [](Client& root) {
    EXPECT_EQ(root.get("secret").value().value().value(), "cached");
    client::SnapshotDownload snapshot(root);
    std::size_t bytes = 0;
    while (const auto part = snapshot.next().value()) bytes += part->blob().size();
    EXPECT_GT(bytes, 0U);
  });
  for (const char* result : {"OK", "permission denied"}) {
    const auto local = logged({"audit", "unix:embedded", "user=\"app\"", result});
    EXPECT_GT(local, 0) << result;
    EXPECT_EQ(local, logged({"audit", "127.0.0.1", "user=\"app\"", result})) << result;
  }
}

TEST_F(Embed, HasTheSameLimits) {
  config_.max_request_bytes = 2000;
  config_.max_txn_ops = 2;
  ASSERT_NO_FATAL_FAILURE(start());
  in_both_ways("", [](Client& one) {
    EXPECT_EQ(outcome(one.put("a", std::string(1000, 'v'))), "OK");
    EXPECT_EQ(outcome(one.put("a", std::string(3000, 'v'))),
              refusal(ErrorCode::kLimit, "etcdserver: request is too large"));
    EXPECT_EQ(outcome(one.get(std::string(600000, 'k'))),
              refusal(ErrorCode::kLimit, "grpc: received message larger than max (600004 vs. 526288)"));
    client::Txn txn;
    for (const char* key : {"x", "y", "z"}) txn.then(client::put_op(key, ""));
    EXPECT_EQ(outcome(txn.commit(one)),
              refusal(ErrorCode::kLimit, "etcdserver: too many operations in txn request"));
    client::Settings modest = one.settings();
    modest.response_bytes_max = 500;
    EXPECT_EQ(Client(modest).get("a").error().code, ErrorCode::kLimit);
  });
}

TEST_F(Embed, KeepsTheDeadlineOfAReadFromAHungDisk) {
  ASSERT_NO_FATAL_FAILURE(start());
  for (const char* key : {"a", "b", "c"}) ASSERT_TRUE(store_->put(key, key + std::string(100000, '.')));
  ASSERT_NO_FATAL_FAILURE(start());
  ASSERT_TRUE(store_->get("a"));
  disk_.set_hanging(true);
  const auto late = store_->get("b", {std::chrono::steady_clock::now() + std::chrono::milliseconds(50)});
  const auto cached = store_->get("a");
  disk_.set_hanging(false);
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code, ErrorCode::kTimeout);
  EXPECT_EQ(outcome(cached), "OK");
  EXPECT_EQ(store_->get("b").value().value().value().front(), 'b');
}

TEST_F(Embed, ServesTheDestructorOfAStaticObject) {
  struct Program {
    ~Program() {
      bool is_served = store != nullptr;
      // So much that the log fills further space with zeros.
      for (int i = 0; is_served && i < 100; ++i)
        is_served = store->put(std::string(3000, 'k'), "v").has_value();
      store.reset();
      directory.reset();
      std::_Exit(is_served ? 0 : 1);
    }

    std::optional<raft::testing::TemporaryDirectory> directory;
    std::unique_ptr<Client> store;
  };
  const auto run = [this] {
    static Program program;
    config_.data_dir = program.directory.emplace().path() + "/data";
    config_.environment.disk = nullptr;
    start();
    if (store_ != nullptr && store_->put("a", "v").has_value()) program.store = std::move(store_);
    std::exit(2);
  };
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(run(), ::testing::ExitedWithCode(0), "");
}

TEST_F(Embed, ServesManyThreadsUntilTheMemberFails) {
  ASSERT_NO_FATAL_FAILURE(start());
  std::stop_source stop;
  std::atomic<int> rounds = 0;
  const auto work = [&](const std::string& key) {
    const client::Until until{.stop = stop.get_token()};
    client::Watcher watcher(*store_, {.range = {key}, .revision = 1});
    while (const auto revision = store_->put(key, "v", until)) {
      const auto found = store_->get(key, until);
      const auto event = watcher.next(until);
      if (!found || !event || !*event) break;
      EXPECT_EQ(found->value().mod_revision(), *revision);
      EXPECT_EQ(event->value().events(0).kv().mod_revision(), *revision);
      ++rounds;
      rounds.notify_one();
    }
  };
  std::vector<std::jthread> threads;
  for (const char* key : {"a", "b", "c", "d"}) threads.emplace_back(work, key);
  for (int seen = 0; seen < 100; seen = rounds) rounds.wait(seen);
  disk_.fail_step(0, "broken", FaultEnv::StepKind::kSync);
  client::Settings impatient = store_->settings();
  impatient.dial_timeout = std::chrono::milliseconds(1);
  while (
      !outcome(Client(impatient).put("e", "v", {std::chrono::steady_clock::now() + std::chrono::seconds(1)}))
           .contains("could not connect"))
    continue;
  stop.request_stop();
  threads.clear();
  store_.reset();
  EXPECT_EQ(logged({"member-failed", "broken"}), 1);
}

}  // namespace
}  // namespace kv::member
