// The benchmark of calls: a closed loop on many streams.
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <random>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "libkv/rpc/client.h"
#include "libraft/base/random.h"
#include "tools/kvctl/bench/bench_driver.h"
#include "tools/kvctl/bench/bench_plan.h"

namespace tools::kvctl {
namespace {

using kv::rpc::Channel;
using kv::rpc::Status;

/// Updates one key again and again, as the API server of Kubernetes does: if the key has the revision that
/// the last response contained.
class UpdateCaller final : public BenchCaller {
 public:
  using BenchCaller::BenchCaller;

  void call(Channel& channel, std::uint64_t key, SteadyTime) override {
    if (request_.compare().empty()) request_.ParseFromString(template_.make(key));
    channel.unary(template_.path(), request_.SerializeAsString(), token_.options(),
                  [this](const kv::rpc::UnaryResult& result) { on_response(result); });
  }

 private:
  void on_response(const kv::rpc::UnaryResult& result) {
    if (!result.status.ok()) return done_(result.status);
    etcdserverpb::TxnResponse response;
    if (!response.ParseFromString(result.response))
      return done_({kv::rpc::Code::kInternal, std::string(kInvalidResponse)});
    std::int64_t revision = response.header().revision();
    if (!response.succeeded()) {
      const bool found =
          !response.responses().empty() && !response.responses(0).response_range().kvs().empty();
      revision = found ? response.responses(0).response_range().kvs(0).mod_revision() : 0;
    }
    request_.mutable_compare(0)->set_mod_revision(revision);
    done_({});
  }

  etcdserverpb::TxnRequest request_;
};

/// Keeps a lease of its own alive on a stream that stays open. The first call also grants the lease and opens
/// the stream.
class KeepAliveCaller final : public BenchCaller {
 public:
  using BenchCaller::BenchCaller;

  void call(Channel& channel, std::uint64_t, SteadyTime) override {
    if (stream_) return send_keep_alive();
    channel.unary(template_.path(), template_.make(0), token_.options(),
                  [this, &channel](const kv::rpc::UnaryResult& result) {
                    if (!result.status.ok()) return done_(result.status);
                    on_granted(channel, result.response);
                  });
  }

 private:
  void on_granted(Channel& channel, const std::string& bytes) {
    etcdserverpb::LeaseGrantResponse response;
    if (!response.ParseFromString(bytes)) return done_({kv::rpc::Code::kInternal, kInvalidResponse});
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(response.id());
    request_ = request.SerializeAsString();
    stream_ = channel.stream(etcdserverpb::Lease::LeaseKeepAlive, token_.options(),
                             {.on_message = [this](const std::string& answer) { on_response(answer); },
                              .on_done = [this](const Status& status) { on_stream_done(status); }});
    send_keep_alive();
  }

  void send_keep_alive() {
    waiting_ = true;
    stream_->send(request_);
  }

  void on_response(const std::string& bytes) {
    etcdserverpb::LeaseKeepAliveResponse response;
    // The call fails when the stream ends, and the next call grants another lease.
    if (!response.ParseFromString(bytes) || response.ttl() <= 0) return stream_->cancel();
    waiting_ = false;
    done_({});
  }

  void on_stream_done(const Status& status) {
    stream_.reset();
    if (std::exchange(waiting_, false)) {
      done_(status.ok() ? Status{kv::rpc::Code::kUnavailable, "the server closed the keep-alive stream"}
                        : status);
    }
  }

  std::string request_;
  std::shared_ptr<kv::rpc::ClientStream> stream_;  // shared with its channel
  bool waiting_ = false;
};

/// Makes a unary call each time or, for the lease-keep-alive benchmark, sends a message on a stream that
/// stays open. `state` must outlive the caller, and the caller must outlive the loop
/// of its channel.
std::unique_ptr<BenchCaller> make_bench_caller(const BenchState& state, BenchCaller::Done done) {
  if (state.plan.operation == BenchOperation::kLeaseKeepAlives) {
    return std::make_unique<KeepAliveCaller>(state, std::move(done));
  }
  if (state.plan.operation == BenchOperation::kUpdates) {
    return std::make_unique<UpdateCaller>(state, std::move(done));
  }
  return std::make_unique<BenchCaller>(state, std::move(done));
}

using Clock = std::chrono::steady_clock;

constexpr std::size_t kFailureTextsMax = 32;

class Bench;

/// Makes one call after the other. Runs on the thread of its event loop, or on the main thread while it is
/// parked after a failure.
class Stream {
 public:
  Stream(Bench& bench, BenchState& state, LoopRecord& record, std::size_t connection, std::uint64_t seed,
         const MakeCaller& make_caller)
      : bench_(bench),
        state_(state),
        record_(record),
        connection_(connection),
        random_(seed),
        caller_(make_caller([this](const Status& status) { finish_call(status); })) {}

  void start(const std::shared_ptr<kv::rpc::Channel>& channel);
  /// Makes the next call, which was due at this time.
  void issue(Clock::time_point due);
  [[nodiscard]] std::size_t connection() const { return connection_; }

 private:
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
  Bench(BenchState& state, const Client& client) : state_(state), driver_(client.settings(), plan_.threads) {}
  ~Bench() { stop_ = true; }

  Outcome<void> connect(const MakeCaller& make_caller);
  Outcome<std::unique_ptr<BenchResult>> run(const BenchStep& step);

  // Called by the streams.
  void park(Stream& stream);
  void issue_next(Stream& stream, Clock::time_point now);
  void finish_stream() { running_.fetch_sub(1, std::memory_order_acq_rel); }
  [[nodiscard]] bool is_stopping() const { return stop_.load(std::memory_order_relaxed); }

 private:
  Outcome<void> dial(std::size_t connection, bool waits);
  Outcome<void> resume_parked();
  void issue_due_calls(const std::stop_token& stop);

  BenchState& state_;
  const BenchPlan& plan_ = state_.plan;
  std::atomic<bool> stop_{false};
  LoopRecords records_{plan_.threads};
  std::vector<std::unique_ptr<Stream>> streams_;
  std::atomic<std::size_t> running_{0};  // number of streams that have not finished

  std::mutex mutex_;  // guards parked_, idle_ and next_due_
  std::vector<Stream*> parked_;
  std::deque<Stream*> idle_;  // with plan.rate: streams without a call
  Clock::time_point next_due_;

  BenchDriver driver_;  // its destructor cancels calls, which use the members above
  std::vector<std::shared_ptr<kv::rpc::Channel>> channels_;  // shared with their calls
};

void Stream::start(const std::shared_ptr<kv::rpc::Channel>& channel) {
  channel_ = channel.get();
  bench_.issue_next(*this, Clock::now());
}

void Stream::issue(Clock::time_point due) {
  if (bench_.is_stopping() || !state_.reserve_call(due)) return bench_.finish_stream();
  issued_ = due;
  caller_->call(*channel_, state_.plan.sequential ? state_.next_key() : random_.below(state_.plan.key_space),
                due);
}

void Stream::record_failure(const kv::rpc::Status& status) {
  ++record_.result.failures;
  auto& texts = record_.result.failure_texts;
  const std::string text = failure_text(status);
  if (texts.size() < kFailureTextsMax || texts.contains(text)) ++texts[text];
}

void Stream::finish_call(const kv::rpc::Status& status) {
  const Clock::time_point now = Clock::now();
  const bool late = state_.plan.total == 0 && now > state_.end;
  // A call that failed because of its token does not count, and is repeated with a new token.
  const bool again = state_.token.mark_if_refused(status);
  if (again && issued_ >= state_.measure_from) state_.calls_left.fetch_add(1, std::memory_order_relaxed);
  if (issued_ >= state_.measure_from && !late && !again && !bench_.is_stopping()) {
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
      const bool over = state_.is_over(now);  // all streams can finish
      for (; (over || next_due_ <= now) && !idle_.empty(); next_due_ += interval) {
        due.emplace_back(idle_.front(), over ? now : next_due_);
        idle_.pop_front();
      }
    }
    for (const auto& [stream, time] : due) stream->issue(time);
    std::this_thread::sleep_for(kPacingStep);
  }
}

Outcome<void> Bench::dial(std::size_t connection, bool waits) {
  TRY_ASSIGN(channels_[connection], driver_.connect(connection, connection % plan_.threads, waits));
  return {};
}

Outcome<void> Bench::connect(const MakeCaller& make_caller) {
  TRY(state_.token.renew());
  channels_.resize(plan_.connections);
  // Neither two streams nor two runs may draw the same keys: the server would find them in its caches.
  raft::Random seeds(std::random_device{}());
  for (std::size_t i = 0; i < plan_.connections; ++i) {
    TRY(dial(i, true));
    for (std::size_t j = 0; j < plan_.streams; ++j)
      streams_.push_back(std::make_unique<Stream>(*this, state_, records_.loops[i % plan_.threads], i,
                                                  seeds.next(), make_caller));
  }
  return {};
}

Outcome<void> Bench::resume_parked() {
  TRY(state_.token.renew());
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
    if (channels_[i]->connected() || state_.is_over(Clock::now())) {
      stream->start(channels_[i]);
    } else {
      park(*stream);
    }
  }
  return {};
}

Outcome<std::unique_ptr<BenchResult>> Bench::run(const BenchStep& step) {
  state_.start();
  running_ = streams_.size();
  next_due_ = Clock::now();
  std::jthread pacer;  // ends after the streams
  if (plan_.rate != 0) pacer = std::jthread([this](const std::stop_token& stop) { issue_due_calls(stop); });
  for (const auto& stream : streams_) stream->start(channels_[stream->connection()]);
  const auto supervise = [&]() -> Outcome<std::uint64_t> {
    TRY_ASSIGN(const std::uint64_t responses, step(records_.done()));
    TRY(resume_parked());
    return responses;
  };
  TRY(driver_.wait_until([this] { return running_.load(std::memory_order_acquire) == 0; }, supervise));
  return records_.sum(state_.measure_from);
}

}  // namespace

Outcome<std::unique_ptr<BenchResult>> run_calls(BenchState& state, const Client& client,
                                                const MakeCaller& make_caller, const BenchStep& step) {
  Bench bench(state, client);
  TRY(bench.connect(make_caller));
  return bench.run(step);
}

Outcome<std::unique_ptr<BenchResult>> run_bench(const BenchPlan& plan, Client& client,
                                                const std::function<void(std::uint64_t)>& progress) {
  BenchState state(plan, client);
  return run_calls(state, client, std::bind_front(make_bench_caller, std::cref(state)),
                   [&](std::uint64_t done) {
                     progress(done);
                     return done;
                   });
}

}  // namespace tools::kvctl
