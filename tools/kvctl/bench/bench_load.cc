#include "tools/kvctl/bench/bench_load.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <mutex>
#include <random>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/rpc/client.h"
#include "libraft/base/random.h"
#include "tools/kvctl/bench/bench_caller.h"
#include "tools/kvctl/bench/bench_driver.h"
#include "tools/kvctl/bench/bench_token.h"

namespace tools::kvctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kFailureTextsMax = 32;

/// State that all streams share. Constant after the first call is made, except for the atomics.
struct BenchState {
  const BenchPlan& plan;
  const RequestTemplate& request_template;
  BenchToken& token;
  Clock::time_point measure_from;  // set before the first call
  Clock::time_point end;           // end of a timed run; set before the first call
  std::atomic<std::int64_t> calls_left;
  std::atomic<std::uint64_t> next_key{0};
  std::atomic<bool> stop{false};
};

/// Results of the streams of one event loop. Written without locks by the loop's thread, and read by others
/// once the loop has ended.
struct LoopRecord {
  BenchResult result;
  Clock::time_point last;
  std::atomic<std::uint64_t> done{0};  // written by the loop's thread, read by any thread
};

class Bench;

/// Makes one call after the other. Runs on the thread of its event loop, or on the main thread while it is
/// parked after a failure.
class Stream {
 public:
  Stream(Bench& bench, BenchState& state, LoopRecord& record, std::size_t connection, std::uint64_t seed)
      : bench_(bench),
        state_(state),
        record_(record),
        connection_(connection),
        random_(seed),
        caller_(make_bench_caller(state.plan, state.request_template, state.token,
                                  [this](const kv::rpc::Status& status) { finish_call(status); })) {}

  void start(const std::shared_ptr<kv::rpc::Channel>& channel);
  /// Makes the next call, which was due at this time.
  void issue(Clock::time_point due);
  [[nodiscard]] std::size_t connection() const { return connection_; }

 private:
  [[nodiscard]] bool reserve_call(Clock::time_point now);
  std::uint64_t pick_key();
  void finish_call(const kv::rpc::Status& status);
  void record_failure(const kv::rpc::Status& status);

  Bench& bench_;
  BenchState& state_;
  LoopRecord& record_;
  const std::size_t connection_;
  raft::Random random_;
  const std::unique_ptr<BenchCaller> caller_;
  kv::rpc::Channel* channel_ = nullptr;
  Clock::time_point issued_;
};

/// Owns the connections and streams. Used by the main thread, except for park() and finish_stream().
class Bench {
 public:
  Bench(const BenchPlan& plan, Client& client, const RequestTemplate& request_template)
      : plan_(plan),
        token_(client),
        state_{.plan = plan,
               .request_template = request_template,
               .token = token_,
               .calls_left = static_cast<std::int64_t>(plan.total)},
        driver_(client.settings(), plan.threads) {}
  ~Bench() { state_.stop = true; }

  Outcome<void> connect();
  Outcome<void> run(const std::function<void(std::uint64_t)>& progress);
  std::unique_ptr<BenchResult> collect();

  // Called by the streams.
  void park(Stream& stream);
  void issue_next(Stream& stream, Clock::time_point now);
  void finish_stream();

 private:
  Outcome<void> dial(std::size_t connection, bool waits);
  [[nodiscard]] std::uint64_t done() const;
  Outcome<void> resume_parked();
  void issue_due_calls(const std::stop_token& stop);

  const BenchPlan& plan_;
  BenchToken token_;
  BenchState state_;
  std::vector<std::unique_ptr<LoopRecord>> records_;  // one per event loop
  std::vector<std::unique_ptr<Stream>> streams_;
  std::atomic<std::size_t> running_{0};  // number of streams that have not finished

  std::mutex mutex_;  // guards parked_, idle_ and next_due_
  std::vector<Stream*> parked_;
  std::deque<Stream*> idle_;  // with plan.rate: streams without a call
  Clock::time_point next_due_;

  BenchDriver driver_;  // its destructor cancels calls, which use the members above
  std::vector<std::shared_ptr<kv::rpc::Channel>> channels_;  // shared with their calls
};

bool Stream::reserve_call(Clock::time_point now) {
  if (state_.stop.load(std::memory_order_relaxed)) return false;
  if (state_.plan.total == 0) return now < state_.end;
  if (now < state_.measure_from) return true;
  return state_.calls_left.fetch_sub(1, std::memory_order_relaxed) > 0;
}

std::uint64_t Stream::pick_key() {
  if (!state_.plan.sequential) return random_.below(state_.plan.key_space);
  return state_.next_key.fetch_add(1, std::memory_order_relaxed) % state_.plan.key_space;
}

void Stream::start(const std::shared_ptr<kv::rpc::Channel>& channel) {
  channel_ = channel.get();
  bench_.issue_next(*this, Clock::now());
}

void Stream::issue(Clock::time_point due) {
  if (!reserve_call(due)) return bench_.finish_stream();
  issued_ = due;
  caller_->call(*channel_, pick_key());
}

void Stream::record_failure(const kv::rpc::Status& status) {
  ++record_.result.failures;
  auto& texts = record_.result.failure_texts;
  const std::string text = std::string(kv::rpc::name(status.code)) + ": " + status.message;
  if (texts.size() < kFailureTextsMax || texts.contains(text)) ++texts[text];
}

void Stream::finish_call(const kv::rpc::Status& status) {
  const Clock::time_point now = Clock::now();
  const bool late = state_.plan.total == 0 && now > state_.end;
  // A call that failed because of its token does not count, and is repeated with a new token.
  const bool again = state_.token.mark_if_refused(status);
  if (again && issued_ >= state_.measure_from) state_.calls_left.fetch_add(1, std::memory_order_relaxed);
  if (issued_ >= state_.measure_from && !late && !again && !state_.stop.load(std::memory_order_relaxed)) {
    record_.last = now;
    if (status.ok()) {
      record_.result.latency_ns.record(static_cast<std::uint64_t>((now - issued_).count()));
    } else {
      record_failure(status);
    }
  }
  record_.done.store(record_.done.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  // After a failure the main thread decides when to continue, so that a broken server is not called in a
  // tight loop.
  if (!status.ok()) return bench_.park(*this);
  bench_.issue_next(*this, now);
}

void Bench::park(Stream& stream) {
  const std::lock_guard lock(mutex_);
  parked_.push_back(&stream);
}

/// Makes the next call of the stream: at once, or when the rate allows it.
void Bench::issue_next(Stream& stream, Clock::time_point now) {
  if (plan_.rate == 0) return stream.issue(now);
  const std::lock_guard lock(mutex_);
  idle_.push_back(&stream);
}

/// Begins calls at the rate of the plan. If no stream is idle, a call begins later, and this delay is part of
/// its latency.
void Bench::issue_due_calls(const std::stop_token& stop) {
  constexpr std::chrono::microseconds kPacingStep{200};
  const auto interval = std::chrono::nanoseconds(std::chrono::seconds(1)) / plan_.rate;
  while (!stop.stop_requested()) {
    std::vector<std::pair<Stream*, Clock::time_point>> due;
    {
      const std::lock_guard lock(mutex_);
      const auto now = Clock::now();
      const bool over = plan_.total == 0 && now >= state_.end;  // all streams can finish
      for (; (over || next_due_ <= now) && !idle_.empty(); next_due_ += interval) {
        due.emplace_back(idle_.front(), over ? now : next_due_);
        idle_.pop_front();
      }
    }
    for (const auto& [stream, time] : due) stream->issue(time);
    std::this_thread::sleep_for(kPacingStep);
  }
}

void Bench::finish_stream() {
  running_.fetch_sub(1, std::memory_order_acq_rel);
}

Outcome<void> Bench::dial(std::size_t connection, bool waits) {
  TRY_ASSIGN(channels_[connection], driver_.connect(connection, connection % plan_.threads, waits));
  return {};
}

Outcome<void> Bench::connect() {
  TRY(token_.renew());
  for (std::size_t i = 0; i < plan_.threads; ++i) records_.push_back(std::make_unique<LoopRecord>());
  channels_.resize(plan_.connections);
  // Neither two streams nor two runs may draw the same keys: the server would find them in its caches.
  raft::Random seeds(std::random_device{}());
  for (std::size_t i = 0; i < plan_.connections; ++i) {
    TRY(dial(i, true));
    for (std::size_t j = 0; j < plan_.streams; ++j)
      streams_.push_back(
          std::make_unique<Stream>(*this, state_, *records_[i % plan_.threads], i, seeds.next()));
  }
  return {};
}

std::uint64_t Bench::done() const {
  std::uint64_t sum = 0;
  for (const auto& record : records_) sum += record->done.load(std::memory_order_relaxed);
  return sum;
}

Outcome<void> Bench::resume_parked() {
  TRY(token_.renew());
  std::vector<Stream*> streams;
  {
    const std::lock_guard lock(mutex_);
    streams.swap(parked_);
  }
  std::vector<bool> tried(channels_.size());
  for (Stream* stream : streams) {
    const std::size_t i = stream->connection();
    if (!channels_[i]->connected() && !tried[i]) {
      tried[i] = true;
      static_cast<void>(dial(i, false));
    }
    if (channels_[i]->connected() || state_.stop || (plan_.total == 0 && Clock::now() >= state_.end)) {
      stream->start(channels_[i]);
    } else {
      park(*stream);
    }
  }
  return {};
}

Outcome<void> Bench::run(const std::function<void(std::uint64_t)>& progress) {
  state_.measure_from = Clock::now() + plan_.warm_up;
  state_.end = state_.measure_from + plan_.duration;
  running_ = streams_.size();
  next_due_ = Clock::now();
  std::jthread pacer;  // ends after the streams
  if (plan_.rate != 0) pacer = std::jthread([this](const std::stop_token& stop) { issue_due_calls(stop); });
  for (const auto& stream : streams_) stream->start(channels_[stream->connection()]);
  return driver_.wait_until([this] { return running_.load(std::memory_order_acquire) == 0; },
                            [&]() -> Outcome<std::uint64_t> {
                              TRY(resume_parked());
                              const std::uint64_t now_done = done();
                              progress(now_done);
                              return now_done;
                            });
}

std::unique_ptr<BenchResult> Bench::collect() {
  auto sum = std::make_unique<BenchResult>();
  Clock::time_point last = state_.measure_from;
  for (const auto& record : records_) {
    sum->latency_ns.merge(record->result.latency_ns);
    sum->failures += record->result.failures;
    for (const auto& [text, count] : record->result.failure_texts) sum->failure_texts[text] += count;
    last = std::max(last, record->last);
  }
  sum->elapsed = last - state_.measure_from;
  return sum;
}

}  // namespace

double BenchResult::per_second() const {
  return elapsed.count() > 0 ? static_cast<double>(latency_ns.count()) / elapsed.count() : 0;
}

Outcome<std::unique_ptr<BenchResult>> run_bench(const BenchPlan& plan, Client& client,
                                                const std::function<void(std::uint64_t)>& progress) {
  const RequestTemplate request_template(plan);
  Bench bench(plan, client, request_template);
  TRY(bench.connect());
  TRY(bench.run(progress));
  return bench.collect();
}

}  // namespace tools::kvctl
