#include "tools/kvd/log_queue.h"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include "libraft/base/thread_name.h"

namespace tools::kvd {
namespace {

constexpr std::chrono::milliseconds kLogWaitPerSecond{50};
constexpr std::chrono::seconds kLogFlushMax{1};

}  // namespace

struct LogQueue::Shared {
  using Clock = std::chrono::steady_clock;
  struct Line {
    std::size_t bytes;
    std::function<void()> write;
  };

  void run();

  std::size_t bytes_max = 0;
  std::function<void(std::uint64_t)> report_dropped;
  std::mutex mutex;  // guards the following members
  std::condition_variable changed;
  std::deque<Line> lines;  // the first one is being written
  std::size_t bytes = 0;
  std::uint64_t written = 0;
  std::uint64_t dropped = 0;
  bool is_behind = false;  // a caller has given up waiting, and the queue has not been empty since
  bool is_closed = false;
  Clock::time_point second_ends;
  Clock::duration waited{};  // in this second
};

void LogQueue::Shared::run() {
  raft::set_thread_name("log-output");
  std::unique_lock lock(mutex);
  for (;;) {
    changed.wait(lock, [this] { return is_closed || !lines.empty(); });
    if (is_closed) return;
    const std::function<void()> write = std::move(lines.front().write);
    lock.unlock();
    write();
    lock.lock();
    bytes -= lines.front().bytes;
    lines.pop_front();
    ++written;
    if (dropped > 0 && bytes <= bytes_max / 2)
      lines.push_back({0, [this, count = std::exchange(dropped, 0)] { report_dropped(count); }});
    if (lines.empty()) is_behind = false;
    changed.notify_all();
  }
}

LogQueue::LogQueue(std::size_t bytes_max, std::function<void(std::uint64_t)> report_dropped)
    : shared_(std::make_shared<Shared>()) {
  shared_->bytes_max = bytes_max;
  shared_->report_dropped = std::move(report_dropped);
  std::thread([shared = shared_] { shared->run(); }).detach();
}

LogQueue::~LogQueue() {
  flush();
  const std::lock_guard lock(shared_->mutex);
  shared_->is_closed = true;
  shared_->changed.notify_all();
}

void LogQueue::push(std::size_t bytes, std::function<void()> write) {
  Shared& queue = *shared_;
  std::unique_lock lock(queue.mutex);
  if (!queue.lines.empty() && queue.bytes + bytes > queue.bytes_max) {
    ++queue.dropped;
    return;
  }
  queue.bytes += bytes;
  queue.lines.push_back({bytes, std::move(write)});
  queue.changed.notify_all();
  const auto now = Shared::Clock::now();
  if (now >= queue.second_ends) {
    queue.second_ends = now + std::chrono::seconds(1);
    queue.waited = {};
  }
  if (queue.is_behind || queue.waited >= kLogWaitPerSecond) return;
  const std::uint64_t number = queue.written + queue.lines.size();
  if (!queue.changed.wait_for(lock, kLogWaitPerSecond - queue.waited,
                              [&] { return queue.written >= number; }))
    queue.is_behind = true;
  queue.waited += Shared::Clock::now() - now;
}

bool LogQueue::flush() {
  std::unique_lock lock(shared_->mutex);
  return shared_->changed.wait_for(lock, kLogFlushMax, [this] { return shared_->lines.empty(); });
}

}  // namespace tools::kvd
