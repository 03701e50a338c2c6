#include "libkv/server/authentication/login_attempt_limiter.h"

#include <gtest/gtest.h>

#include <string>

namespace kv {
namespace {

using std::chrono::seconds;

class LoginAttemptLimiterTest : public ::testing::Test {
 protected:
  void fail(std::string_view user, std::string_view source, int times) {
    for (int i = 0; i < times; ++i) limits.failed(user, source, now);
  }

  LoginAttemptLimiter::Clock::time_point now{seconds(1000)};
  LoginAttemptLimiter limits{
      {.burst = 3, .address_burst = 6, .user_burst = 6, .per_second = 1, .entries_max = 4}};
};

TEST_F(LoginAttemptLimiterTest, AllowsAFewFailures) {
  fail("root", "a", 2);
  EXPECT_TRUE(limits.may_try("root", "a", now));
  fail("root", "a", 1);
  EXPECT_FALSE(limits.may_try("root", "a", now));
  EXPECT_EQ(limits.failures_from("a", now), 3);
}

TEST_F(LoginAttemptLimiterTest, ForgivesFailuresOverTime) {
  fail("root", "a", 5);
  EXPECT_FALSE(limits.may_try("root", "a", now + seconds(2)));
  EXPECT_TRUE(limits.may_try("root", "a", now + seconds(3)));
}

TEST_F(LoginAttemptLimiterTest, LimitsEachUserSeparately) {
  fail("root", "a", 5);
  EXPECT_TRUE(limits.may_try("alice", "a", now));
}

TEST_F(LoginAttemptLimiterTest, LimitsAllUsersOfAnAddressTogether) {
  for (const char* const user : {"u", "v", "w"}) fail(user, "a", 2);
  EXPECT_FALSE(limits.may_try("alice", "a", now));
  EXPECT_TRUE(limits.may_try("alice", "b", now));
}

TEST_F(LoginAttemptLimiterTest, FailuresNeverConcernAnAddressWithoutAny) {
  for (int i = 0; i < 1000; ++i) limits.failed("root", std::to_string(i), now);
  EXPECT_TRUE(limits.may_try("root", "a", now));
  fail("root", "a", 1);
  EXPECT_FALSE(limits.may_try("root", "a", now)) << "one attempt, while many addresses guess";
  EXPECT_TRUE(limits.may_try("root", "a", now + seconds(1)));
}

TEST_F(LoginAttemptLimiterTest, KeepsTheEntriesWithTheMostFailures) {
  fail("root", "a", 5);
  for (int i = 0; i < 1000; ++i) limits.failed("user" + std::to_string(i), std::to_string(i), now);
  EXPECT_FALSE(limits.may_try("root", "a", now));
}

}  // namespace
}  // namespace kv
