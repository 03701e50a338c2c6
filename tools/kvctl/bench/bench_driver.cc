#include "tools/kvctl/bench/bench_driver.h"

#include <algorithm>
#include <string>
#include <thread>
#include <utility>

#include "libkv/client/connect_error.h"
#include "libkv/client/error_class.h"
#include "libkv/client/failover.h"

namespace tools::kvctl {

Outcome<void> BenchToken::renew() {
  if (!needed_ || !stale_.load(std::memory_order_relaxed)) return {};
  client_.forget_token(token_);  // needs no lock, because only this thread changes it
  TRY_ASSIGN(std::string token, client_.token());
  const std::lock_guard lock(mutex_);
  token_ = std::move(token);
  stale_ = false;
  return {};
}

kv::rpc::CallOptions BenchToken::options() const {
  kv::rpc::CallOptions options;
  if (!needed_) return options;
  const std::lock_guard lock(mutex_);
  if (!token_.empty()) options.metadata.emplace_back("token", token_);
  return options;
}

bool BenchToken::mark_if_refused(const kv::rpc::Status& status) {
  if (!needed_ || status.ok()) return false;
  const std::lock_guard lock(mutex_);
  if (!is_refused_token(status.message, token_)) return false;
  stale_ = true;
  return true;
}

std::uint64_t LoopRecords::done() const {
  std::uint64_t total = 0;
  for (const LoopRecord& loop : loops) total += loop.done.load(std::memory_order_relaxed);
  return total;
}

std::unique_ptr<BenchResult> LoopRecords::sum(SteadyTime measure_from) const {
  auto total = std::make_unique<BenchResult>();
  for (const LoopRecord& loop : loops) {
    total->latency_ns.merge(loop.result.latency_ns);
    total->failures += loop.result.failures;
    for (const auto& [text, count] : loop.result.failure_texts) total->failure_texts[text] += count;
    total->elapsed = std::max<decltype(total->elapsed)>(total->elapsed, loop.last - measure_from);
  }
  return total;
}

BenchDriver::BenchDriver(const kv::client::Settings& settings, const BenchPlan& plan)
    : settings_(settings), channels_(plan.connections) {
  for (std::size_t i = 0; i < plan.threads; ++i) loops_.push_back(kv::rpc::ClientLoop::create());
}

Outcome<void> BenchDriver::connect() {
  for (std::size_t i = 0; i < channels_.size(); ++i) TRY(dial(i, true));
  return {};
}

Outcome<void> BenchDriver::dial(std::size_t number, bool waits) {
  kv::client::Settings settings = settings_;
  settings.endpoints = {settings_.endpoints[number % settings_.endpoints.size()]};
  const TimeLimit limit = time_limit(settings, SteadyTime::clock::now());
  for (Failover failover(settings, 0);;) {
    auto opened =
        kv::rpc::Channel::connect(*loops_[number % loops_.size()],
                                  channel_options(settings, settings.endpoints[0], settings.dial_timeout));
    if (opened) {
      channels_[number] = std::move(*opened);
      return {};
    }
    failover.record(failure_to_connect(settings, 0, opened.error()));
    const auto pause = failover.end_round();
    if (!waits || failover.gives_up(limit, SteadyTime::clock::now() + pause))
      return refuse(Failure{.exit = kExitUnavailable,
                            .text = failover.summary(),
                            .cause = opened.error().cause,
                            .reason = failover.error(limit, {}).reason});
    pause_for(pause, {});
  }
}

Outcome<void> BenchDriver::wait_until(const std::function<bool()>& done,
                                      const std::function<Outcome<std::uint64_t>()>& step) const {
  using Clock = std::chrono::steady_clock;
  const auto timeout = settings_.timeout.count() == 0 ? std::chrono::hours(24) : settings_.timeout;
  std::uint64_t responses = 0;
  Clock::time_point last_response_at = Clock::now();
  while (!done()) {
    TRY_ASSIGN(const std::uint64_t now_responses, step());
    if (std::exchange(responses, now_responses) != now_responses) last_response_at = Clock::now();
    if (Clock::now() - last_response_at > timeout) {
      return refuse(kExitTimeout, "no response for " + std::to_string(timeout.count()) + " ms");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return {};
}

}  // namespace tools::kvctl
