#include "libkv/client/dialer.h"

#include <algorithm>
#include <utility>

#include "libkv/rpc/client/connect.h"
#include "libraft/base/thread.h"
#include "libraft/base/waiting.h"

namespace kv::client {

std::size_t PreferredEndpoint::of(Client& client) {
  return client.preferred_;
}

void PreferredEndpoint::set(Client& client, std::size_t endpoint) {
  client.preferred_ = endpoint;
}

std::optional<Dialer::Dialed> Dialer::next(std::vector<std::size_t>& candidates, IfSilent if_silent,
                                           const Until& until) {
  while (!candidates.empty()) {
    std::optional<Dialed> dialed = take_result(candidates, until.stop);
    std::optional<SteadyTime> head_start_end;  // of the first candidate that still has its head start
    for (std::size_t i = 0; i < candidates.size() && !dialed && !head_start_end; ++i) {
      if (!threads_.contains(candidates[i])) dialed = start(candidates[i], until.stop);
      if (dialed) break;
      const std::lock_guard lock(mutex_);
      const SteadyTime end = progress_[candidates[i]].head_start_end;
      if (SteadyTime::clock::now() < end) head_start_end = end;
    }
    if (dialed) {
      std::erase(candidates, dialed->endpoint);
      return dialed;
    }
    if (until.is_over() || (!head_start_end && if_silent == IfSilent::kReturn)) break;
    std::unique_lock lock(mutex_);
    changed_.wait_until(lock, until.stop,
                        raft::waitable(std::min(until.deadline, head_start_end.value_or(until.deadline))),
                        [this] { return has_changed_; });
  }
  return std::nullopt;
}

std::optional<Dialer::Dialed> Dialer::next(Failover& failover, const Until& until) {
  auto dialed =
      next(failover.candidates(), failover.has_reached() ? IfSilent::kReturn : IfSilent::kWait, until);
  if (!dialed) failover.skip_silent();
  return dialed;
}

std::optional<Dialer::Dialed> Dialer::take_result(const std::vector<std::size_t>& candidates,
                                                  const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  has_changed_ = false;
  for (const std::size_t endpoint : candidates) {
    auto& result = progress_[endpoint].result;
    if (!result) continue;
    // Wrong settings end the call, so they wait for their turn: an earlier endpoint may not need them.
    const bool is_final = !*result && result->error().code != raft::ErrorCode::kUnavailable;
    if (is_final && endpoint != candidates.front()) continue;
    Dialed dialed{endpoint, std::move(*result)};
    progress_.erase(endpoint);
    lock.unlock();
    threads_.erase(endpoint);
    // The attempt itself may have taken the last thread, which the event loop needs.
    if (!dialed.channel && dialed.channel.error().cause == raft::Cause::kNoThread)
      dialed.channel = connect(endpoint, stop);
    return dialed;
  }
  return std::nullopt;
}

std::optional<Dialer::Dialed> Dialer::start(std::size_t endpoint, const std::stop_token& stop) {
  if (options_.is_connected && options_.is_connected(endpoint)) return Dialed{endpoint, nullptr};
  if (options_.hook || settings_.endpoints.size() == 1) return Dialed{endpoint, connect(endpoint, stop)};
  const auto report = [this, endpoint](Progress progress) {
    const std::lock_guard lock(mutex_);
    progress_[endpoint] = std::move(progress);
    has_changed_ = true;
    changed_.notify_all();
  };
  auto thread = raft::start_thread("kv-dial", [this, endpoint, report](const std::stop_token& cancelled) {
    const auto on_step = [&report] { report({.head_start_end = SteadyTime::clock::now() + kHeadStart}); };
    auto channel = rpc::connect_channel(loop_, options_for(endpoint), {cancelled, on_step});
    report({.head_start_end = SteadyTime::min(), .result = std::move(channel)});
  });
  if (!thread) return Dialed{endpoint, connect(endpoint, stop)};
  threads_[endpoint] = std::move(*thread);
  return std::nullopt;
}

raft::Result<std::shared_ptr<rpc::Channel>> Dialer::connect(std::size_t endpoint,
                                                            const std::stop_token& stop) {
  if (options_.hook) return options_.hook(settings_.endpoints[endpoint]);
  return rpc::connect_channel(loop_, options_for(endpoint), {.stop = stop});
}

rpc::ChannelOptions Dialer::options_for(std::size_t endpoint) const {
  using std::chrono::milliseconds;
  const auto left = std::chrono::ceil<milliseconds>(options_.deadline - SteadyTime::clock::now());
  return channel_options(
      settings_, settings_.endpoints[endpoint],
      std::min({std::max(left, milliseconds(1)), options_.timeout, settings_.dial_timeout}));
}

}  // namespace kv::client
