// The benchmark of calls: a closed loop on many streams.
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <random>
#include <thread>
#include <tuple>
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
    if (request_.compare().empty()) std::ignore = request_.ParseFromString(template_.make(key));
    channel.unary(template_.path(), request_.SerializeAsString(), token_.options(),
                  [this](const kv::rpc::UnaryResult& result) { on_response(result); });
  }

 private:
  void on_response(const kv::rpc::UnaryResult& result) {
    if (!result.status.ok()) return done_(result.status);
    etcdserverpb::TxnResponse response;
    if (!response.ParseFromString(result.response))
      return done_({kv::rpc::Code::kInternal, std::string(kInvalidResponse)});
    request_.mutable_compare(0)->set_mod_revision(revision_after(response));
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

/// Makes one call after the other. Used by the thread of its event loop, or by the main thread while it is
/// parked after a failure.
struct Stream {
  std::size_t connection;
  LoopRecord& record;
  raft::Random keys;
  std::unique_ptr<BenchCaller> caller;
  Channel* channel = nullptr;
  Clock::time_point issued;
};

/// Owns the connections and streams. The main thread calls its public methods.
class Bench {
 public:
  Bench(BenchState& state, const Client& client) : state_(state), driver_(client.settings(), plan_) {}
  ~Bench() { stop_ = true; }

  Outcome<void> connect(const MakeCaller& make_caller) {
    TRY(state_.token.renew());
    // Neither two streams nor two runs may draw the same keys: the server would find them in its caches.
    raft::Random seeds(std::random_device{}());
    for (std::size_t i = 0; i < plan_.connections; ++i) {
      for (std::size_t j = 0; j < plan_.streams; ++j) {
        Stream& stream =
            streams_.emplace_back(Stream{i, records_.loops[i % plan_.threads], raft::Random(seeds.next())});
        stream.caller = make_caller([this, &stream](const Status& status) { finish_call(stream, status); });
      }
    }
    return driver_.connect();
  }

  Outcome<std::unique_ptr<BenchResult>> run(const BenchStep& step) {
    state_.start();
    running_ = streams_.size();
    next_due_ = Clock::now();
    std::jthread pacer;  // ends after the streams
    if (plan_.rate != 0) pacer = std::jthread([this](const std::stop_token& stop) { issue_due_calls(stop); });
    for (Stream& stream : streams_) start(stream);
    const auto supervise = [&]() -> Outcome<std::uint64_t> {
      TRY_ASSIGN(const std::uint64_t responses, step(records_.done()));
      TRY(resume_parked());
      return responses;
    };
    TRY(driver_.wait_until([this] { return running_.load(std::memory_order_acquire) == 0; }, supervise));
    return records_.sum(state_.measure_from);
  }

 private:
  void start(Stream& stream) {
    stream.channel = &driver_.channel(stream.connection);
    issue_next(stream, Clock::now());
  }

  /// Makes the next call of the stream: at once, or when the rate allows it.
  void issue_next(Stream& stream, Clock::time_point now) {
    if (plan_.rate == 0) return issue(stream, now);
    const std::lock_guard lock(mutex_);
    idle_.push_back(&stream);
  }

  /// Makes the next call, which was due at this time, or ends the stream.
  void issue(Stream& stream, Clock::time_point due) {
    if (stop_ || !state_.reserve_call(due)) {
      running_.fetch_sub(1, std::memory_order_acq_rel);
      return;
    }
    stream.issued = due;
    const std::uint64_t key = plan_.sequential ? state_.next_key() : stream.keys.below(plan_.key_space);
    stream.caller->call(*stream.channel, key, due);
  }

  void finish_call(Stream& stream, const Status& status) {
    LoopRecord& record = stream.record;
    const Clock::time_point now = Clock::now();
    const bool late = plan_.total == 0 && now > state_.end;
    // A call that failed because of its token does not count, and is repeated with a new token.
    const bool again = state_.token.mark_if_refused(status);
    if (again && stream.issued >= state_.measure_from)
      state_.calls_left.fetch_add(1, std::memory_order_relaxed);
    if (stream.issued >= state_.measure_from && !late && !again && !stop_) {
      record.last = now;
      if (status.ok()) {
        record.result.latency_ns.record(static_cast<std::uint64_t>((now - stream.issued).count()));
      } else {
        record.result.add_failure(failure_text(status));
      }
    }
    record.done.store(record.done.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
    // After a failure the main thread decides when to continue, so that a broken server is not called in a
    // tight loop.
    if (!status.ok()) return park(stream);
    issue_next(stream, now);
  }

  void park(Stream& stream) {
    const std::lock_guard lock(mutex_);
    parked_.push_back(&stream);
  }

  Outcome<void> resume_parked() {
    TRY(state_.token.renew());
    std::vector<Stream*> streams;
    {
      const std::lock_guard lock(mutex_);
      streams.swap(parked_);
    }
    std::vector<bool> tried(plan_.connections);
    for (Stream* stream : streams) {
      const std::size_t i = stream->connection;
      if (!driver_.channel(i).connected() && !tried[i]) {
        tried[i] = true;
        static_cast<void>(driver_.dial(i, false));
      }
      if (driver_.channel(i).connected() || state_.is_over(Clock::now())) {
        start(*stream);
      } else {
        park(*stream);
      }
    }
    return {};
  }

  /// Begins calls at the rate of the plan. If no stream is idle, a call begins later, and this delay is part
  /// of its latency.
  void issue_due_calls(const std::stop_token& stop) {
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
      for (const auto& [stream, time] : due) issue(*stream, time);
      std::this_thread::sleep_for(kPacingStep);
    }
  }

  BenchState& state_;
  const BenchPlan& plan_ = state_.plan;
  std::atomic<bool> stop_{false};
  LoopRecords records_{plan_.threads};
  std::deque<Stream> streams_;
  std::atomic<std::size_t> running_{0};  // number of streams that have not finished

  std::mutex mutex_;  // guards parked_, idle_ and next_due_
  std::vector<Stream*> parked_;
  std::deque<Stream*> idle_;  // with plan.rate: streams without a call
  Clock::time_point next_due_;

  BenchDriver driver_;  // its destructor cancels calls, which use the members above
};

}  // namespace

Outcome<std::unique_ptr<BenchResult>> run_calls(BenchState& state, const Client& client,
                                                const MakeCaller& make_caller, const BenchStep& step) {
  Bench bench(state, client);
  TRY(bench.connect(make_caller));
  return bench.run(step);
}

Outcome<std::unique_ptr<BenchResult>> run_bench(const BenchPlan& plan, Client& client,
                                                std::ostream* progress) {
  Progress line(progress, "measuring", "calls");
  BenchState state(plan, client);
  return run_calls(state, client, std::bind_front(make_bench_caller, std::cref(state)),
                   [&](std::uint64_t done) {
                     line.update(done, plan.total);
                     return done;
                   });
}

}  // namespace tools::kvctl
