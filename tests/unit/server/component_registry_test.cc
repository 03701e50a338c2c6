#include "libkv/server/component_registry.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <string>

#include "tests/unit/server/members_fixture.h"

namespace kv {
namespace {

/// Records the notifications that it receives.
class RecordingComponent final : public MemberComponent {
 public:
  RecordingComponent(std::string name, std::string& notifications)
      : name_(std::move(name)), notifications_(notifications) {}

  void on_snapshot_installed() override { notifications_ += name_ + " installed, "; }
  void on_message(raft::NodeId from, const ComponentMessage& message) override {
    notifications_ += name_ + (message.is_response ? " answered " : " told ") + std::string(message.body) +
                      " by " + std::to_string(from.value()) + ", ";
  }
  void fail_requests() override { notifications_ += name_ + " closed, "; }

 private:
  const std::string name_;
  std::string& notifications_;
};

class ComponentRegistryTest : public ::testing::Test {
 protected:
  void receive(const std::string& bytes, bool is_member = true) {
    components_.on_message(raft::NodeId(7), is_member, bytes);
  }

  std::string notifications_;
  RecordingComponent first_{"first", notifications_};
  RecordingComponent second_{"second", notifications_};
  ComponentRegistry components_{
      {first_, {ComponentMessageKind::kVersion, ComponentMessageKind::kStateHashes}},
      {second_, {ComponentMessageKind::kPromotion, ComponentMessageKind::kPeerUrls}}};
};

TEST_F(ComponentRegistryTest, NotifiesComponentsInTheOrderOfRegistration) {
  components_.notify(&MemberComponent::on_snapshot_installed);
  components_.notify(&MemberComponent::fail_requests);
  EXPECT_EQ(notifications_, "first installed, second installed, first closed, second closed, ");
}

TEST_F(ComponentRegistryTest, DeliversAMessageOnlyToTheReceiverOfItsKind) {
  receive("\x01\x04word");
  receive("\x01\x85word");
  receive(std::string("\x01\x03", 2));
  EXPECT_EQ(notifications_, "second told word by 7, first answered word by 7, first told  by 7, ");
}

TEST_F(ComponentRegistryTest, AcceptsOnlyPeerUrlsFromServersThatAreNotMembers) {
  for (char kind = 1; kind < 8; ++kind) receive(std::string("\x01") + kind + "word", false);
  EXPECT_EQ(notifications_, "second told word by 7, ");
}

TEST_F(ComponentRegistryTest, AMemberWithoutAStateAlsoLearnsTheVersionOfItsCluster) {
  for (char kind = 1; kind < 8; ++kind)
    components_.on_message(raft::NodeId(7), false, std::string("\x01") + kind + "word", false);
  EXPECT_EQ(notifications_, "first told word by 7, second told word by 7, ");
}

TEST_F(ComponentRegistryTest, IgnoresUnknownAndMalformedMessages) {
  receive("");
  receive("\x01");
  receive("\x02\x04of another version");
  receive("\x01\x01of a desk that is not there");
  for (int kind = 7; kind < 128; ++kind)
    receive(std::string("\x01") + static_cast<char>(kind) + "of a newer member");
  receive(std::string("\x01\xff", 2));
  receive(std::string("\x01\x00", 2));
  EXPECT_EQ(notifications_, "");
}

/// Returns the revision of the first event that it receives.
class FirstEvent final : public WatchSink {
 public:
  void created(const WatchCreated& /*created*/) override {}
  void events(const WatchEvents& events) override {
    if (!std::exchange(received_, true)) revision.set_value(events.events.front()->revision.main);
  }
  void canceled(const WatchCanceled& /*canceled*/) override {}
  void progress(std::int64_t /*watch_id*/, std::int64_t /*revision*/) override {}
  void ended(WatchEnd /*why*/) override {}
  [[nodiscard]] std::size_t queued_bytes() const override { return 0; }

  std::promise<std::int64_t> revision;

 private:
  bool received_ = false;
};

/// What clients rely on when their write is answered. It depends on the order of the components in
/// libkv/server/replica_server.cc. For tokens, see auth_server_test.cc.
class AnsweredWrite : public testing::Members {
 protected:
  AnsweredWrite() {
    members_.push_back(std::make_unique<testing::TestMember>(network_, 1, 1));
    members_[0]->peers_changed_ = [this](const std::vector<MemberInfo>& peers) {
      peer_count_ = peers.size();
    };
    members_[0]->start();
    leader();
  }
  ~AnsweredWrite() override { members_[0]->stop(); }

  KvServer& server() { return *members_[0]->server; }
  /// Runs `check` on the thread that answers the write, before it does anything else.
  template <class Check>
  void write(Operation operation, Check check) {
    std::promise<void> answered;
    server().write(std::move(operation), [&](const testing::WriteAnswer& answer) {
      EXPECT_TRUE(answer && answer->result);
      check();
      answered.set_value();
    });
    answered.get_future().wait();
  }

  std::atomic<std::size_t> peer_count_ = 0;
};

TEST_F(AnsweredWrite, IsNotAnEventOfAWatchThatIsCreatedAfterwards) {
  const auto sink = std::make_shared<FirstEvent>();
  std::unique_ptr<WatchStream> stream;
  write(PutOp{.key = "k", .value = "revision 2"}, [&] {
    stream = server().watches().open(sink, {});
    EXPECT_TRUE(stream->create({.key = "k"}));
  });
  write(PutOp{.key = "k", .value = "revision 3"}, [] {});
  EXPECT_EQ(sink->revision.get_future().get(), 3);
}

TEST_F(AnsweredWrite, HasAddedItsLeaseToTheListOfTheLeader) {
  write(LeaseGrantOp{.lease = 7, .ttl = 60},
        [this] { EXPECT_EQ(server().lease_ids(), std::vector<std::int64_t>{7}); });
}

TEST_F(AnsweredWrite, HasAddedItsMemberToThePeers) {
  EXPECT_EQ(peer_count_, 1U);
  write(AddMemberOp{.member = {.id = raft::NodeId(2), .peer_urls = {"http://two"}, .learner = true}},
        [this] { EXPECT_EQ(peer_count_, 2U); });
}

}  // namespace
}  // namespace kv
