// The watch benchmark: many watchers of the same keys, and a few writers.
#include <atomic>
#include <cstring>
#include <mutex>
#include <random>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "libkv/rpc/client.h"
#include "tools/kvctl/bench/bench_driver.h"

namespace tools::kvctl {
namespace {

using WatchClock = std::chrono::steady_clock;

/// Stored at the beginning of every value: the run that wrote it, and the time at which the put was due, by
/// the clock of this process.
struct Stamp {
  std::uint64_t run = 0;
  std::int64_t sent = 0;
};

/// Events that the watchers of one event loop received. Written without locks by the loop's thread, and read
/// by others once the loop has ended.
struct ReceivedEvents {
  Histogram latency_ns;
  WatchClock::time_point last;
  std::atomic<std::uint64_t> events{0};   // can be read by any thread, like `created`
  std::atomic<std::uint64_t> created{0};  // number of watches created
};

/// Keeps the first permanent error of the benchmark. Thread-safe.
class FirstError {
 public:
  void set(std::string text) {
    const std::lock_guard lock(mutex_);
    if (text_.empty()) text_ = std::move(text);
  }
  [[nodiscard]] std::string text() const {
    const std::lock_guard lock(mutex_);
    return text_;
  }

 private:
  mutable std::mutex mutex_;  // guards text_
  std::string text_;
};

/// State that all watchers and writers share. Constant while calls are in progress, except for the atomics
/// and the error.
struct WatchBenchState : BenchState {
  using BenchState::BenchState;

  const std::uint64_t run = std::random_device()() | 1U;
  std::atomic<std::uint64_t> acknowledged_puts{0};  // number of acknowledged puts
  std::atomic<std::size_t> active_writers{0};       // number of writers that have not finished
  FirstError first_error;
};

/// One watch of the prefix. Runs on the thread of its event loop after open().
class BenchWatcher {
 public:
  BenchWatcher(WatchBenchState& shared, ReceivedEvents& received) : shared_(shared), received_(received) {}

  void open(kv::rpc::Channel& channel) {
    channel_ = &channel;
    // Callbacks of earlier calls are ignored.
    const int call = call_.fetch_add(1) + 1;
    stream_ = channel.stream(etcdserverpb::Watch::Watch, shared_.token.options(),
                             {.on_message =
                                  [this, call](const std::string& bytes) {
                                    if (call == call_) on_message(bytes);
                                  },
                              .on_done =
                                  [this, call](const kv::rpc::Status& status) {
                                    if (call == call_) on_done(status);
                                  }});
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(shared_.plan.prefix);
    request.mutable_create_request()->set_range_end(prefix_range(shared_.plan.prefix).range_end);
    stream_->send(request.SerializeAsString());
  }
  /// Creates the watch again if its token was refused and has been replaced. Called by the main thread.
  void resume() {
    if (!parked_.exchange(false)) return;
    const auto refused = std::move(stream_);
    open(*channel_);
    refused->cancel();
  }

 private:
  void on_done(const kv::rpc::Status& status) {
    if (shared_.token.mark_if_refused(status)) return parked_.store(true);
    shared_.first_error.set("a watch ended: " + failure_text(status));
  }

  void on_message(const std::string& bytes) {
    response_.Clear();
    if (!response_.ParseFromString(bytes)) return shared_.first_error.set(kInvalidResponse);
    if (response_.canceled() &&
        shared_.token.mark_if_refused({kv::rpc::Code::kUnknown, response_.cancel_reason()}))
      return parked_.store(true);
    if (response_.canceled())
      return shared_.first_error.set("a watch was cancelled: " + response_.cancel_reason());
    if (response_.created()) received_.created.fetch_add(1, std::memory_order_relaxed);
    const auto now = WatchClock::now();
    std::uint64_t own_events = 0;
    for (const auto& event : response_.events()) own_events += count(event.kv().value(), now) ? 1 : 0;
    if (own_events > 0) received_.events.fetch_add(own_events, std::memory_order_relaxed);
  }

  bool count(const std::string& value, WatchClock::time_point now) {
    Stamp stamp;
    if (value.size() < sizeof(stamp)) return false;
    std::memcpy(&stamp, value.data(), sizeof(stamp));
    if (stamp.run != shared_.run) return false;
    const auto sent = WatchClock::time_point(WatchClock::duration(stamp.sent));
    if (sent < shared_.measure_from) return true;
    received_.latency_ns.record(static_cast<std::uint64_t>((now - sent).count()));
    received_.last = now;
    return true;
  }

  WatchBenchState& shared_;
  ReceivedEvents& received_;
  etcdserverpb::WatchResponse response_;
  kv::rpc::Channel* channel_ = nullptr;
  std::shared_ptr<kv::rpc::ClientStream> stream_;  // shared with its channel; used by the main thread only
  std::atomic<int> call_ = 0;                      // number of the current call
  std::atomic<bool> parked_ = false;
};

/// Writes one key after the other. Runs on the thread of the writers' event loop after start().
class BenchWriter {
 public:
  BenchWriter(WatchBenchState& shared, kv::rpc::Channel& channel) : shared_(shared), channel_(channel) {}

  void start() { put_next(); }
  /// With plan.rate: begins the put that is due. Returns false if the last one has not ended.
  bool put_if_idle(WatchClock::time_point due) {
    if (!idle_.exchange(false, std::memory_order_acquire)) return false;
    put(due);
    return true;
  }
  /// Continues if the last put failed because of its token, which has been replaced. Called by the main
  /// thread.
  void resume() {
    if (parked_.exchange(false, std::memory_order_acquire)) put(WatchClock::now());
  }

 private:
  void put_next() {
    if (shared_.plan.rate == 0) return put(WatchClock::now());
    idle_.store(true, std::memory_order_release);
  }

  void put(WatchClock::time_point due) {
    if (!shared_.first_error.text().empty() || !shared_.reserve_call(due)) {
      shared_.active_writers.fetch_sub(1, std::memory_order_release);
      return;
    }
    const Stamp stamp{.run = shared_.run, .sent = due.time_since_epoch().count()};
    etcdserverpb::PutRequest request;
    request.set_key(shared_.requests.key(shared_.next_key()));
    request.mutable_value()->resize(shared_.plan.value_bytes);
    std::memcpy(request.mutable_value()->data(), &stamp, sizeof(stamp));
    channel_.unary(etcdserverpb::KV::Put.path, request.SerializeAsString(), shared_.token.options(),
                   [this](const kv::rpc::UnaryResult& result) { on_response(result.status); });
  }

  void on_response(const kv::rpc::Status& status) {
    if (status.ok()) {
      shared_.acknowledged_puts.fetch_add(1, std::memory_order_relaxed);
      return put_next();
    }
    if (shared_.token.mark_if_refused(status)) {
      if (WatchClock::now() >= shared_.measure_from)
        shared_.calls_left.fetch_add(1, std::memory_order_relaxed);
      return parked_.store(true, std::memory_order_release);
    }
    shared_.first_error.set("a put failed: " + failure_text(status));
    shared_.active_writers.fetch_sub(1, std::memory_order_release);
  }

  WatchBenchState& shared_;
  kv::rpc::Channel& channel_;
  std::atomic<bool> parked_{false};
  std::atomic<bool> idle_{false};  // waits until the next put is due
};

/// Runs the watch benchmark. Used by the main thread only.
class WatchBench {
 public:
  WatchBench(const BenchPlan& plan, Client& client)
      : plan_(plan), shared_(plan, client), driver_(client.settings(), plan.threads + 1) {}

  Outcome<void> connect();
  Outcome<void> run(const std::function<void(std::uint64_t)>& progress);
  std::unique_ptr<BenchResult> collect();

 private:
  /// Waits until `done` returns true. Fails if a call has failed, and like BenchDriver::wait_until.
  Outcome<void> await(const std::function<bool()>& done,
                      const std::function<std::uint64_t()>& progress_count);
  void begin_due_puts(const std::stop_token& stop);
  [[nodiscard]] std::uint64_t sum(std::atomic<std::uint64_t> ReceivedEvents::* what) const;
  [[nodiscard]] std::uint64_t watchers() const { return plan_.connections * plan_.streams; }

  const BenchPlan& plan_;
  WatchBenchState shared_;
  std::vector<std::unique_ptr<ReceivedEvents>> received_;  // one per event loop of the watchers
  std::vector<std::unique_ptr<BenchWatcher>> watchers_;
  std::vector<std::unique_ptr<BenchWriter>> writers_;
  BenchDriver driver_;  // its last event loop is for the writers; calls use the members above
  std::vector<std::shared_ptr<kv::rpc::Channel>> channels_;  // shared with their calls
};

Outcome<void> WatchBench::connect() {
  TRY(shared_.token.renew());
  for (std::size_t i = 0; i < plan_.threads; ++i) received_.push_back(std::make_unique<ReceivedEvents>());
  for (std::size_t i = 0; i < plan_.connections; ++i) {
    TRY_ASSIGN(channels_.emplace_back(), driver_.connect(i, i % plan_.threads));
    for (std::size_t j = 0; j < plan_.streams; ++j) {
      watchers_.push_back(std::make_unique<BenchWatcher>(shared_, *received_[i % plan_.threads]));
      watchers_.back()->open(*channels_[i]);
    }
  }
  TRY(await([this] { return sum(&ReceivedEvents::created) == watchers(); },
            [this] { return sum(&ReceivedEvents::created); }));
  TRY_ASSIGN(channels_.emplace_back(), driver_.connect(0, plan_.threads));
  for (std::size_t i = 0; i < plan_.writers; ++i) {
    writers_.push_back(std::make_unique<BenchWriter>(shared_, *channels_.back()));
  }
  return {};
}

std::uint64_t WatchBench::sum(std::atomic<std::uint64_t> ReceivedEvents::* what) const {
  std::uint64_t total = 0;
  for (const auto& received : received_) total += (*received.*what).load(std::memory_order_relaxed);
  return total;
}

Outcome<void> WatchBench::await(const std::function<bool()>& done,
                                const std::function<std::uint64_t()>& progress_count) {
  const auto check_calls = [this]() -> Outcome<void> {
    if (std::string text = shared_.first_error.text(); !text.empty()) return refuse(kExitNo, std::move(text));
    return {};
  };
  const auto step = [&]() -> Outcome<std::uint64_t> {
    TRY(check_calls());
    TRY(shared_.token.renew());
    for (const auto& watcher : watchers_) watcher->resume();
    for (const auto& writer : writers_) writer->resume();
    return progress_count();
  };
  TRY(driver_.wait_until(done, step));
  return check_calls();  // a failure also ends the writers, so it can be the reason for `done`
}

/// Begins puts at the rate of the plan, or later if no writer is idle.
void WatchBench::begin_due_puts(const std::stop_token& stop) {
  constexpr std::chrono::microseconds kPacingStep{200};
  const auto interval = std::chrono::nanoseconds(std::chrono::seconds(1)) / plan_.rate;
  auto due = WatchClock::now();
  while (!stop.stop_requested()) {
    const auto now = WatchClock::now();
    const bool over = shared_.is_over(now);  // all writers can finish
    for (const auto& writer : writers_) {
      if ((over || due <= now) && writer->put_if_idle(over ? now : due)) due += interval;
    }
    std::this_thread::sleep_for(kPacingStep);
  }
}

Outcome<void> WatchBench::run(const std::function<void(std::uint64_t)>& progress) {
  shared_.start();
  shared_.active_writers = writers_.size();
  for (const auto& writer : writers_) writer->start();
  std::jthread pacer;
  if (plan_.rate != 0) pacer = std::jthread([this](const std::stop_token& stop) { begin_due_puts(stop); });
  const auto events = [this, &progress] {
    const std::uint64_t received = sum(&ReceivedEvents::events);
    progress(received);
    return received;
  };
  TRY(await([this] { return shared_.active_writers.load(std::memory_order_acquire) == 0; }, events));
  const std::uint64_t expected = shared_.acknowledged_puts.load(std::memory_order_relaxed) * watchers();
  // collect() counts the missing events.
  static_cast<void>(await([&] { return sum(&ReceivedEvents::events) >= expected; }, events));
  return {};
}

std::unique_ptr<BenchResult> WatchBench::collect() {
  const std::uint64_t expected = shared_.acknowledged_puts.load(std::memory_order_relaxed) * watchers();
  const std::uint64_t received_count = sum(&ReceivedEvents::events);
  channels_.clear();
  driver_.stop();
  auto result = std::make_unique<BenchResult>();
  WatchClock::time_point last = shared_.measure_from;
  for (const auto& received : received_) {
    result->latency_ns.merge(received->latency_ns);
    last = std::max(last, received->last);
  }
  result->elapsed = last - shared_.measure_from;
  if (received_count < expected)
    result->failure_texts["events that were not received"] = expected - received_count;
  if (received_count > expected)
    result->failure_texts["events that were received more than once"] = received_count - expected;
  for (const auto& [text, count] : result->failure_texts) result->failures += count;
  return result;
}

}  // namespace

Outcome<std::unique_ptr<BenchResult>> run_watch_bench(const BenchPlan& plan, Client& client,
                                                      const std::function<void(std::uint64_t)>& progress) {
  if (plan.value_bytes < sizeof(Stamp)) {
    return refuse_usage("invalid value " + std::to_string(plan.value_bytes) +
                        " for --val-size: must be at least " + std::to_string(sizeof(Stamp)) +
                        " for the watch benchmark");
  }
  WatchBench bench(plan, client);
  TRY(bench.connect());
  TRY(bench.run(progress));
  return bench.collect();
}

}  // namespace tools::kvctl
