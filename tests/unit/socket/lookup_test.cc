#include "libraft/socket/lookup.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>

#include "libraft/base/detached.h"
#include "tests/support/wait_limit.h"

namespace raft {
namespace {

/// A name server that answers for "slow" only when it is told to.
class SlowLookupTest : public ::testing::Test {
 protected:
  static auto soon() { return std::chrono::steady_clock::now() + testing::kWaitLimit; }

  std::promise<void> answer_;
  std::shared_ptr<std::atomic<int>> slow_calls_ = std::make_shared<std::atomic<int>>(0);
  Lookups lookups_{[answer = answer_.get_future().share(), calls = slow_calls_](const Endpoint& endpoint) {
    if (endpoint.host == "slow") {
      ++*calls;
      answer.wait();
    }
    return LookupResult{.addresses = {{boost::asio::ip::address_v4::loopback(), endpoint.port}}, .error = {}};
  }};
};

TEST_F(SlowLookupTest, DelaysNoOtherName) {
  const Lookup slow = lookups_.begin({"slow", 1});
  EXPECT_EQ(lookups_.resolve({"fast", 2}, soon()).value().front().port(), 2);
  EXPECT_TRUE(is_ready(lookups_.begin({"127.0.0.1", 3})));
  EXPECT_FALSE(is_ready(slow));
  answer_.set_value();
  EXPECT_EQ(slow.get().addresses.size(), 1U);
}

TEST_F(SlowLookupTest, TheZoneOfAnAddressMayBeEscaped) {
  const auto zone = [this](const char* host) {
    return lookups_.resolve({host, 1}, soon()).value().front().address().to_v6().scope_id();
  };
  EXPECT_NE(zone("fe80::1%lo"), 0U);
  EXPECT_EQ(zone("fe80::1%25lo"), zone("fe80::1%lo"));
  EXPECT_EQ(zone("fe80::1%25"), 25U);
}

TEST_F(SlowLookupTest, EndsForTheCallerAtItsLimitAndIsNotBegunTwice) {
  for (int i = 0; i < 3; ++i) {
    const auto found = lookups_.resolve({"slow", 1}, std::chrono::steady_clock::now());
    ASSERT_FALSE(found);
    EXPECT_EQ(found.error().text(), "slow:1: cannot resolve the host name: the name server does not respond");
  }
  const Lookup same = lookups_.begin({"slow", 1});
  answer_.set_value();
  same.wait();
  EXPECT_EQ(*slow_calls_, 1);
  EXPECT_TRUE(lookups_.resolve({"slow", 1}, soon()));
  EXPECT_EQ(*slow_calls_, 2) << "answers are not cached";
}

}  // namespace
}  // namespace raft
