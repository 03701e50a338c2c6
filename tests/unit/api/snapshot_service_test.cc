// Tests the method Snapshot of the Maintenance service, as etcdctl uses it (ETCD_API.md#snapshot).
#include <condition_variable>
#include <mutex>

#include "libkv/api/call/services.h"
#include "libkv/etcd/bbolt/format.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/stream_reader.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/api/auth_fixture.h"
#include "tests/unit/api/services_fixture.h"

namespace kv::api {
namespace {

class Snapshot : public ServicesTest {
 protected:
  struct Received {
    std::vector<etcdserverpb::SnapshotResponse> messages;
    rpc::Status status;
    [[nodiscard]] std::string file() const {
      std::string all;
      for (const auto& message : messages) all += message.blob();
      return all;
    }
  };

  Received receive(int requests = 1, rpc::Metadata metadata = {{"snapshot-format", "kvd"}}) {
    Received received;
    std::mutex mutex;
    std::condition_variable changed;
    bool done = false;
    const auto stream = channel_->stream(
        "/etcdserverpb.Maintenance/Snapshot",
        {.timeout = raft::testing::kWaitLimit, .metadata = std::move(metadata)},
        {.on_message =
             [&](std::string bytes) { EXPECT_TRUE(received.messages.emplace_back().ParseFromString(bytes)); },
         .on_done =
             [&](rpc::Status status) {
               const std::lock_guard lock(mutex);
               received.status = std::move(status);
               done = true;
               changed.notify_all();
             }});
    for (int i = 0; i < requests; ++i) stream->send(etcdserverpb::SnapshotRequest().SerializeAsString());
    stream->half_close();
    std::unique_lock lock(mutex);
    changed.wait(lock, [&] { return done; });
    return received;
  }

  static raft::Result<SnapshotTotals> verify(std::string_view file) {
    StreamReader reader({}, FileChecksum::kAllowed);
    if (auto pushed = reader.push(file); !pushed) return raft::fail(pushed.error());
    return reader.finish();
  }
};

TEST_F(Snapshot, SendsAValidSnapshotInSmallMessages) {
  for (int i = 0; i < 20; ++i) put("key" + std::to_string(i), std::string(10000, static_cast<char>('a' + i)));
  const Received received = receive();
  ASSERT_EQ(received.status, rpc::Status{});
  EXPECT_TRUE(verify(received.file()));
  for (const auto& message : received.messages) {
    EXPECT_LE(message.blob().size(), 32768U);
    EXPECT_EQ(message.version(), "3.7.0");
    EXPECT_FALSE(message.has_header());
  }
}

TEST_F(Snapshot, EndsWithTheDigestThatEtcdctlExpects) {
  put("a", "1");
  const Received received = receive();
  const std::string file = received.file();
  EXPECT_EQ(file.size() % 512, 32U);
  ASSERT_GE(received.messages.size(), 2U);
  EXPECT_EQ(received.messages.back().blob().size(), 32U);
  EXPECT_EQ(received.messages.back().remaining_bytes(), 0U);
  EXPECT_GT(received.messages.front().remaining_bytes(), 0U);
  Digest digest;
  digest.update(std::string_view(file).substr(0, file.size() - 32));
  EXPECT_EQ(received.messages.back().blob(), digest.value());
}

TEST_F(Snapshot, IsADatabaseOfEtcdUnlessTheClientAsksForAnotherFormat) {
  for (int i = 0; i < 20; ++i) put("key" + std::to_string(i), std::string(10000, 'v'));
  const Received received = receive(1, {});
  ASSERT_EQ(received.status, rpc::Status{});
  const std::string file = received.file();
  const std::string database = file.substr(0, file.size() - 32);
  EXPECT_EQ(database.size() % bbolt::kPageBytes, 0U);
  EXPECT_TRUE(bbolt::decode_meta_page(database));
  Digest digest;
  digest.update(database);
  EXPECT_EQ(received.messages.back().blob(), digest.value());
  std::size_t sent = 0;
  for (const auto& message : received.messages) {
    EXPECT_LE(message.blob().size(), 32768U);
    sent += message.blob().size();
    EXPECT_EQ(message.remaining_bytes(), sent < database.size() ? database.size() - sent : 0);
  }
}

TEST_F(Snapshot, AnUnknownFormatIsRejected) {
  EXPECT_EQ(receive(1, {{"snapshot-format", "zip"}}).status.code, rpc::Code::kInvalidArgument);
}

TEST_F(Snapshot, IgnoresFurtherRequests) {
  put("a", "1");
  const Received twice = receive(2);
  EXPECT_EQ(twice.status, rpc::Status{});
  EXPECT_TRUE(verify(twice.file()));
  EXPECT_NE(receive(0).status, rpc::Status{});
}

TEST_F(Snapshot, MoreThanThereIsMemoryForWaitForTheirTurn) {
  put("a", std::string(100000, 'v'));
  std::vector<std::jthread> clients;
  for (std::size_t i = 0; i < 24; ++i)
    clients.emplace_back([this] { EXPECT_TRUE(verify(receive().file())); });
}

TEST_F(Snapshot, IsServedByLearners) {
  member_.learner = true;
  EXPECT_EQ(receive().status, rpc::Status{});
}

using SnapshotAccess = AuthTest;

TEST_F(SnapshotAccess, AMemberCatchesUpBeforeItTrustsATokenButNeedsNoLeader) {
  enable();
  const std::string path = "/etcdserverpb.Maintenance/Snapshot";
  const rpc::Metadata old_token = as("root");
  member_.leader = false;
  EXPECT_EQ(stream_status(path, "", old_token), rpc::Status{});
  member_.leader = true;

  std::promise<ReadDone> held;
  auto read = held.get_future();
  member_.next_read = &held;
  auto status = std::async(std::launch::async, [&] { return stream_status(path, "", old_token); });
  ASSERT_EQ(read.wait_for(raft::testing::kWaitLimit), std::future_status::ready);
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name("root");
  change.set_password("another");
  expect_ok("UserChangePassword", change, old_token);
  member_.read(read.get());
  EXPECT_EQ(status.get().code, rpc::Code::kUnauthenticated);
}

}  // namespace
}  // namespace kv::api
