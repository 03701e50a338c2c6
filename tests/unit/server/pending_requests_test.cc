#include "libkv/server/requests/pending_requests.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

namespace kv::pending_requests_test {
namespace {

using namespace std::chrono_literals;
using IntRequests = PendingRequests<int>;
using Answer = std::expected<int, RequestFailure>;

ServerError timeout(IntRequests::Clock::time_point /*since*/) {
  return ServerError::kTimeout;
}

TEST(PendingRequests, CompletesEachRequestWithItsOwnResult) {
  IntRequests requests(1s, 100);
  std::vector<int> got;
  const auto first = requests.add([&](Answer answer) { got.push_back(*answer); });
  const auto second = requests.add([&](Answer answer) { got.push_back(*answer + 1000); });
  requests.answer({{*second, 2}, {*first, 1}});
  EXPECT_EQ(*first, 100U);
  EXPECT_EQ(got, (std::vector<int>{1002, 1}));
  EXPECT_EQ(requests.size(), 0U);
}

TEST(PendingRequests, IgnoresResultsOfUnknownRequests) {
  IntRequests requests(1s, 100);
  int calls = 0;
  ASSERT_TRUE(requests.add([&](const Answer&) { ++calls; }));
  requests.answer({{7, 1}, {99, 1}, {101, 1}});
  EXPECT_EQ(calls, 0);
  EXPECT_EQ(requests.size(), 1U);
}

TEST(PendingRequests, AnExpiredRequestMayHaveBeenProposed) {
  IntRequests requests(1s, 1);
  std::optional<Answer> got;
  const auto ticket = requests.add([&](Answer answer) { got = answer; });
  requests.expire(IntRequests::Clock::now(), timeout);
  EXPECT_FALSE(got);
  requests.expire(IntRequests::Clock::now() + 2s, timeout);
  ASSERT_TRUE(got && !*got);
  EXPECT_EQ(got->error().error, ServerError::kTimeout);
  EXPECT_EQ(got->error().stage, Stage::kProposed);
  requests.answer({{*ticket, 1}});
  EXPECT_FALSE(*got) << "an answer that comes too late is dropped";
}

TEST(PendingRequests, ARefusedRequestWasNotProposed) {
  IntRequests requests(1s, 1);
  std::optional<Answer> got;
  const auto ticket = requests.add([&](Answer answer) { got = answer; });
  requests.refuse(*ticket, ServerError::kTooLarge);
  ASSERT_TRUE(got && !*got);
  EXPECT_EQ(got->error().error, ServerError::kTooLarge);
  EXPECT_EQ(got->error().stage, Stage::kQueued);
}

TEST(PendingRequests, RequestsFailImmediatelyAfterFailAll) {
  IntRequests requests(1s, 1);
  int stopped = 0;
  const auto count = [&](const Answer& answer) {
    if (!answer && answer.error().error == ServerError::kStopped) ++stopped;
  };
  ASSERT_TRUE(requests.add(count));
  requests.fail_all(ServerError::kStopped);
  EXPECT_EQ(stopped, 1);
  EXPECT_FALSE(requests.add(count));
  EXPECT_EQ(stopped, 2);
}

TEST(PendingRequests, EveryRequestIsCompletedOnceDespiteRaces) {
  IntRequests requests(0s, 1);
  std::atomic<int> answered = 0;
  constexpr int kRequests = 2000;
  std::vector<std::uint64_t> tickets;
  for (int i = 0; i < kRequests; ++i) tickets.push_back(*requests.add([&](const Answer&) { ++answered; }));
  std::thread expiring([&] { requests.expire(IntRequests::Clock::now() + 1s, timeout); });
  for (std::uint64_t ticket : tickets) requests.answer({{ticket, 1}});
  expiring.join();
  EXPECT_EQ(answered, kRequests);
}

}  // namespace
}  // namespace kv::pending_requests_test
