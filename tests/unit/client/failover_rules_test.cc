// The order of endpoints, the pauses and the moment to give up, in virtual time.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "libkv/client/failover.h"

namespace kv::client::failover_rules {
namespace {

using std::chrono::milliseconds;

const FailedAttempt kRefused{.error_class = {ErrorCode::kUnreachable, Retry::kAnywhere},
                             .message = "refused",
                             .reason = Reason::kNoServer};
const FailedAttempt kWrongTls{
    .error_class = kRefused.error_class, .message = "TLS", .cause = raft::Cause::kTlsMismatch};
const FailedAttempt kNoFile{.error_class = {ErrorCode::kNoPermission}, .message = "no key file"};
const FailedAttempt kNoLeader{.error_class = {ErrorCode::kTemporary, Retry::kAnywhere},
                              .message = "no leader",
                              .reason = Reason::kNoLeader,
                              .sent = true};
const FailedAttempt kUnhealthy{
    .error_class = {ErrorCode::kTemporary, Retry::kLater}, .message = "unhealthy", .sent = true};
const FailedAttempt kLearner{
    .error_class = {ErrorCode::kTemporary, Retry::kElsewhere}, .message = "learner", .sent = true};
const FailedAttempt kRedirect{.error_class = {ErrorCode::kTimeout, Retry::kAnywhere},
                              .message = "behind",
                              .sent = true,
                              .is_redirect = true};

Settings two_endpoints(bool waits_for_servers = false) {
  return {.endpoints = {{.text = "a"}, {.text = "b"}},
          .dial_timeout = milliseconds(100),
          .timeout = milliseconds(1200),
          .waits_for_servers = waits_for_servers};
}

struct Row {
  FailedAttempt at_a;
  FailedAttempt at_b;
  bool waits_for_servers = false;
  std::string attempts;  // the endpoints, and the pauses in milliseconds
  std::string error;
  Reason reason = Reason::kOther;
};

/// Lets the endpoints fail as `row` says until the operation gives up. Returns its attempts and its error.
std::pair<std::string, Error> run(const Row& row) {
  const Settings settings = two_endpoints(row.waits_for_servers);
  SteadyTime now;
  const TimeLimit limit = time_limit(settings, now);
  std::string attempts;
  for (Failover failover(settings, 0);;) {
    while (!failover.candidates().empty()) {
      const std::size_t endpoint = failover.candidates().front();
      std::erase(failover.candidates(), endpoint);
      FailedAttempt attempt = endpoint == 0 ? row.at_a : row.at_b;
      attempt.endpoint = endpoint;
      failover.record(attempt);
      attempts += settings.endpoints[endpoint].text;
    }
    const milliseconds pause = failover.end_round();
    now += pause;
    if (failover.gives_up(limit, now)) return {attempts, failover.error(limit, "no effect")};
    attempts += " " + std::to_string(pause.count()) + " ";
  }
}

TEST(FailoverRules, DecideTheAttemptsAndTheError) {
  const std::string briefly = "ab 25 ab 50 ab";
  const std::string patiently = "ab 25 ab 50 ab 100 ab 200 ab 400 ab 400 ab";
  const std::string unreachable = "no endpoint could be reached: ";
  const std::string gave_up = "gave up after 1.2s (no effect): ";
  const std::vector<Row> rows = {
      {kRefused, kRefused, false, briefly, unreachable + "a: refused; b: refused", Reason::kNoServer},
      {kRefused, kRefused, true, patiently, unreachable + "a: refused; b: refused", Reason::kNoServer},
      {kWrongTls, kRefused, true, patiently, unreachable + "a: TLS; b: refused", Reason::kNoServer},
      {kWrongTls, kWrongTls, true, briefly, unreachable + "a: TLS; b: TLS"},
      {kNoLeader, kRefused, false, patiently, gave_up + "a: no leader; b: refused", Reason::kNoLeader},
      {kLearner, kNoLeader, false, patiently, gave_up + "a: learner; b: no leader", Reason::kNoLeader},
      {kLearner, kLearner, false, "ab", "gave up (no effect): a: learner; b: learner"},
      {kUnhealthy, kRefused, false, "a 25 a 50 a 100 a 200 a 400 a 400 a", gave_up + "a: unhealthy"},
      {kNoFile, kRefused, true, "a", "a: no key file"},
      {kNoLeader, kNoFile, true, "ab", "b: no key file"},
  };
  for (const Row& row : rows) {
    const auto [attempts, error] = run(row);
    EXPECT_EQ(attempts, row.attempts) << row.error;
    EXPECT_EQ(error.text, row.error);
    EXPECT_EQ(error.reason, row.reason) << row.error;
  }
}

TEST(FailoverRules, ThePauseDoesNotGrowWhileMembersRedirect) {
  const auto [attempts, error] = run({kRedirect, kRefused});
  EXPECT_EQ(std::ranges::count(attempts, 'a'), 1200 / 25);
  EXPECT_EQ(error.text, "timed out after 1.2s: a: behind; b: refused");
}

TEST(FailoverRules, AnOperationThatJoinsAnOutageHasNotReachedAServer) {
  const Settings settings = two_endpoints();
  const TimeLimit limit = time_limit(settings, {});
  const SteadyTime later = limit.began + settings.dial_timeout;
  Failover failover(settings, 0);
  failover.record(kNoLeader);
  failover.end_round();
  EXPECT_FALSE(failover.since_last_round().gives_up(limit, later));
  failover.record(kRefused);
  failover.end_round();
  EXPECT_FALSE(failover.gives_up(limit, later));
  EXPECT_TRUE(failover.since_last_round().gives_up(limit, later));
  EXPECT_EQ(failover.since_last_round().error(limit, {}).code, ErrorCode::kUnreachable);
}

TEST(FailoverRules, ARoundBeginsWhereTheCallerSaysAndSkipsSilentEndpoints) {
  const Settings settings = two_endpoints();
  Failover failover(settings, 1);
  EXPECT_EQ(failover.candidates(), (std::vector<std::size_t>{1, 0}));
  failover.record(kNoLeader);
  failover.skip_silent();
  EXPECT_TRUE(failover.candidates().empty());
  EXPECT_EQ(failover.summary(), "a: no leader; b: could not connect: no response");
  failover.end_round();
  EXPECT_EQ(failover.candidates().front(), 1U);
  failover.end_round(0);
  EXPECT_EQ(failover.candidates().front(), 0U);
}

}  // namespace
}  // namespace kv::client::failover_rules
