// The threads that serve the watches of a member (libkv/server/watch_service.h), in virtual time.
#include <algorithm>
#include <chrono>
#include <utility>

#include "libraft/base/check.h"
#include "tests/sim/cluster/node.h"

namespace sim {
namespace {

constexpr Micros kWatchTick = 50 * kMillisecond;

}  // namespace

/// The smallest possible limits, so that watches fall behind often.
kv::WatchLimits Node::watch_limits() {
  kv::WatchLimits limits;
  limits.stream_bytes_max = limits.stream_bytes_min = watch_random_.between(50, 2000);
  limits.backlog_bytes_max = limits.stream_bytes_max % 2 * 3000;
  limits.recent_bytes_max = watch_random_.below(4000);
  limits.history_bytes_max = limits.recent_bytes_max;
  limits.slice_revisions_max = watch_random_.between(1, 20);
  limits.slice_bytes_max = watch_random_.between(1, 2000);
  return limits;
}

void Node::open_watch(std::uint64_t stream, std::shared_ptr<kv::WatchSink> sink,
                      const kv::WatchStreamOptions& options, kv::WatchRequest watch) {
  streams_[stream] = server_->watches().open(std::move(sink), options);
  const bool is_accepted = streams_[stream]->create(std::move(watch));
  RAFT_CHECK(is_accepted);
  schedule_watches();
}

void Node::request_watch_progress(std::uint64_t stream) {
  if (streams_.at(stream)->request_progress()) schedule_watches();
}

void Node::close_watch(std::uint64_t stream) {
  streams_.erase(stream);
  schedule_watches();
}

void Node::schedule_watches() {
  if (std::exchange(due_.watches, true)) return;
  schedule(watch_random_.long_tailed(kMillisecond), [this] {
    due_.watches = false;
    process_watches();
  });
}

void Node::process_watches() {
  if (stages_.watches->send_events()) schedule_watches();
  if (const auto due = stages_.watches->progress_due_at(); due && !std::exchange(due_.watch_progress, true)) {
    const auto wait = std::chrono::ceil<std::chrono::microseconds>(*due - kv::Hub::Clock::now());
    schedule(static_cast<Micros>(std::max<std::int64_t>(wait.count(), 1)), [this] {
      due_.watch_progress = false;
      process_watches();
    });
  }
  if (stages_.watches->wants_history() && !std::exchange(due_.watch_history, true)) {
    context_.coverage.hit(CoverageEvent::kWatchReadFromDisk);
    schedule(watch_random_.long_tailed(5 * kMillisecond), [this] {
      due_.watch_history = false;
      stages_.watches->read_history();
      if (survives()) schedule_watches();
    });
  }
  if (streams_.empty() || std::exchange(due_.watch_tick, true)) return;
  schedule(kWatchTick, [this] {
    due_.watch_tick = false;
    process_watches();
  });
}

}  // namespace sim
