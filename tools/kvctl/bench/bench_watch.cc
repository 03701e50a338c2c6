// The watch benchmark: many watchers of the same keys, and a few writers.
#include <atomic>
#include <cstring>
#include <deque>
#include <mutex>
#include <random>
#include <utility>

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

/// Keeps the first permanent error of the benchmark. Thread-safe.
class FirstError {
 public:
  void set(std::string text) {
    const std::lock_guard lock(mutex_);
    if (text_.empty()) text_ = std::move(text);
  }
  Outcome<void> check() const {
    const std::lock_guard lock(mutex_);
    return text_.empty() ? Outcome<void>() : refuse(kExitNo, text_);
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
  std::atomic<std::uint64_t> created_watches{0};
  FirstError first_error;
};

/// One watch of the prefix. Runs on the thread of its event loop after open().
class BenchWatcher {
 public:
  BenchWatcher(WatchBenchState& shared, LoopRecord& received) : shared_(shared), received_(received) {}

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
    if (response_.created()) shared_.created_watches.fetch_add(1, std::memory_order_relaxed);
    const auto now = WatchClock::now();
    std::uint64_t own_events = 0;
    for (const auto& event : response_.events()) own_events += count(event.kv().value(), now) ? 1 : 0;
    if (own_events > 0) received_.done.fetch_add(own_events, std::memory_order_relaxed);
  }

  bool count(const std::string& value, WatchClock::time_point now) {
    Stamp stamp;
    if (value.size() < sizeof(stamp)) return false;
    std::memcpy(&stamp, value.data(), sizeof(stamp));
    if (stamp.run != shared_.run) return false;
    const auto sent = WatchClock::time_point(WatchClock::duration(stamp.sent));
    if (sent < shared_.measure_from) return true;
    received_.result.latency_ns.record(static_cast<std::uint64_t>((now - sent).count()));
    received_.last = now;
    return true;
  }

  WatchBenchState& shared_;
  LoopRecord& received_;
  etcdserverpb::WatchResponse response_;
  kv::rpc::Channel* channel_ = nullptr;
  std::shared_ptr<kv::rpc::ClientStream> stream_;  // shared with its channel; used by the main thread only
  std::atomic<int> call_ = 0;                      // number of the current call
  std::atomic<bool> parked_ = false;
};

/// Writes values that begin with a Stamp. A put that fails ends the benchmark, unless its token was refused.
class BenchWriter final : public BenchCaller {
 public:
  BenchWriter(WatchBenchState& shared, Done done) : BenchCaller(shared, std::move(done)), shared_(shared) {}

  void call(kv::rpc::Channel& channel, std::uint64_t key, SteadyTime due) override {
    const Stamp stamp{.run = shared_.run, .sent = due.time_since_epoch().count()};
    etcdserverpb::PutRequest request;
    request.set_key(template_.key(key));
    request.mutable_value()->resize(shared_.plan.value_bytes);
    std::memcpy(request.mutable_value()->data(), &stamp, sizeof(stamp));
    channel.unary(template_.path(), request.SerializeAsString(), token_.options(),
                  [this](const kv::rpc::UnaryResult& result) { on_response(result.status); });
  }

 private:
  void on_response(const kv::rpc::Status& status) {
    if (status.ok()) {
      shared_.acknowledged_puts.fetch_add(1, std::memory_order_relaxed);
    } else if (!shared_.token.mark_if_refused(status)) {
      shared_.first_error.set("a put failed: " + failure_text(status));
    }
    done_(status);
  }

  WatchBenchState& shared_;
};

/// The writers are a benchmark of calls, with a connection and an event loop of their own.
BenchPlan plan_of_writers(BenchPlan plan) {
  plan.connections = plan.threads = 1;
  plan.streams = plan.writers;
  plan.sequential = true;
  return plan;
}

/// Runs the watch benchmark. Used by the main thread only.
class WatchBench {
 public:
  WatchBench(const BenchPlan& plan, Client& client) : plan_(plan), client_(client) {}

  Outcome<void> open_watches() {
    TRY(shared_.token.renew());
    TRY(driver_.connect());
    for (std::size_t i = 0; i < plan_.connections; ++i) {
      for (std::size_t j = 0; j < plan_.streams; ++j)
        watchers_.emplace_back(shared_, received_.loops[i % plan_.threads]).open(driver_.channel(i));
    }
    TRY(driver_.wait_until([this] { return shared_.created_watches == watchers_.size(); },
                           [this] { return supervise(shared_.created_watches); }));
    return shared_.first_error.check();
  }

  Outcome<std::unique_ptr<BenchResult>> run(Progress& progress) {
    const auto step = [&] {
      progress.update(received_.done(), 0);  // the number of events is not known in advance
      return supervise(received_.done());
    };
    const auto make_writer = [this](auto done) {
      return std::make_unique<BenchWriter>(shared_, std::move(done));
    };
    TRY(run_calls(shared_, client_, make_writer, [&](std::uint64_t) { return step(); }));
    TRY(shared_.first_error.check());  // of the last puts
    const std::uint64_t expected = shared_.acknowledged_puts * watchers_.size();
    // collect() counts the missing events.
    static_cast<void>(driver_.wait_until([&] { return received_.done() >= expected; }, step));
    return collect(expected);
  }

 private:
  /// A step of BenchDriver::wait_until(). Fails if a call has failed, and otherwise returns `responses`.
  Outcome<std::uint64_t> supervise(std::uint64_t responses) {
    TRY(shared_.first_error.check());
    TRY(shared_.token.renew());
    for (BenchWatcher& watcher : watchers_) watcher.resume();
    return responses;
  }

  std::unique_ptr<BenchResult> collect(std::uint64_t expected) {
    const std::uint64_t received = received_.done();
    driver_.stop();
    auto result = received_.sum(shared_.measure_from);
    if (received < expected) result->failure_texts["events that were not received"] = expected - received;
    if (received > expected)
      result->failure_texts["events that were received more than once"] = received - expected;
    for (const auto& [text, count] : result->failure_texts) result->failures += count;
    return result;
  }

  const BenchPlan& plan_;
  Client& client_;
  const BenchPlan writes_ = plan_of_writers(plan_);
  WatchBenchState shared_{writes_, client_};
  LoopRecords received_{plan_.threads};
  std::deque<BenchWatcher> watchers_;
  BenchDriver driver_{client_.settings(), plan_};  // its calls use the members above
};

}  // namespace

Outcome<std::unique_ptr<BenchResult>> run_watch_bench(const BenchPlan& plan, Client& client,
                                                      std::ostream* progress) {
  if (plan.value_bytes < sizeof(Stamp)) {
    return refuse_usage("invalid value " + std::to_string(plan.value_bytes) +
                        " for --val-size: must be at least " + std::to_string(sizeof(Stamp)) +
                        " for the watch benchmark");
  }
  Progress line(progress, "measuring", "events");
  WatchBench bench(plan, client);
  TRY(bench.open_watches());
  return bench.run(line);
}

}  // namespace tools::kvctl
