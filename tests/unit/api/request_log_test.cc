#include "libkv/api/call/request_log.h"

#include <gtest/gtest.h>

#include <vector>

namespace kv::api {
namespace {

using namespace std::chrono_literals;

class RequestLogTest : public ::testing::Test {
 protected:
  void add(std::string_view key, std::chrono::nanoseconds took, std::size_t response_bytes = 10) {
    if (!log_.wants(took, 5 + response_bytes)) return;
    log_.add({.client = "10.0.0.7:4000",
              .user = "app",
              .method = method_,
              .key = key,
              .range_end = "",
              .request_bytes = 5,
              .response_bytes = response_bytes,
              .took = took,
              .outcome = "OK"},
             now_);
  }

  std::vector<std::string> lines_;
  RequestLog log_{
      300ms, raft::event_sink([this](raft::LogLevel, std::string_view event, const raft::LogFields& fields) {
        lines_.push_back(raft::log_line(event, fields));
      })};
  RequestLog::Clock::time_point now_{1h};
  std::string_view method_ = "Range";
};

TEST_F(RequestLogTest, LogsSlowAndLargeRequestsAtALimitedRate) {
  add("fast", 299ms);
  add("large", 1ms, RequestLog::kLargeBytes);
  for (int i = 0; i < 100; ++i) add("a/b", 300ms);
  now_ += 1s;
  add("a/b", 2s);
  ASSERT_EQ(lines_.size(), 21U);
  EXPECT_TRUE(lines_.front().starts_with("event=large-request method=Range key=\"large\"")) << lines_.front();
  EXPECT_EQ(lines_.back(),
            "event=slow-request method=Range key=\"a/b\" took=2s request_bytes=5 response_bytes=10 "
            "client=10.0.0.7:4000 user=\"app\" outcome=OK skipped=81");
}

TEST_F(RequestLogTest, ManySlowWritesDoNotHideASlowRead) {
  method_ = "Txn";
  for (int i = 0; i < 100; ++i) add("written", 300ms);
  method_ = "Range";
  add("read", 300ms);
  ASSERT_EQ(lines_.size(), 21U);
  EXPECT_TRUE(lines_.back().starts_with("event=slow-request method=Range key=\"read\"")) << lines_.back();
  EXPECT_TRUE(lines_.back().ends_with("skipped=80")) << lines_.back();
}

TEST_F(RequestLogTest, KeepsTheLargestSharesAndTheTotal) {
  EXPECT_EQ(log_.take_load(now_).shares_size(), 0);
  add("heavy/1", 100ms);
  for (int i = 0; i < 5000; ++i) add(std::to_string(i), 1us);
  add("heavy/2", 100ms);
  const auto load = log_.take_load(now_ + 2s);
  EXPECT_EQ(load.microseconds(), 2'000'000U);
  EXPECT_LE(static_cast<std::size_t>(load.shares_size()), RequestLog::kSharesMax);
  std::uint64_t requests = 0;
  std::string heavy;
  for (const auto& share : load.shares()) {
    requests += share.requests();
    if (share.prefix() == "heavy/") heavy = share.client() + " " + std::to_string(share.microseconds());
  }
  EXPECT_EQ(requests, 5002U);
  EXPECT_EQ(heavy, "10.0.0.7 200000");
}

TEST_F(RequestLogTest, CountsOnlyWhileSomebodyAsks) {
  EXPECT_FALSE(log_.wants(1ms, 1));
  log_.take_load(now_);
  EXPECT_TRUE(log_.wants(1ms, 1));
  now_ += RequestLog::kCountingTime + 1s;
  add("a", 1ms);
  EXPECT_FALSE(log_.wants(1ms, 1));
}

}  // namespace
}  // namespace kv::api
