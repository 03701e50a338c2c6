// The benchmarks of calls and of watches, and what all benchmarks use: their result, the token for their
// calls, their connections and their event loops.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "libkv/client/client.h"
#include "libkv/client/settings.h"
#include "libkv/rpc/client.h"
#include "tools/common/output/histogram.h"
#include "tools/common/output/progress.h"
#include "tools/kvctl/bench/bench_plan.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

struct BenchResult {
  Histogram latency_ns;  ///< of successful calls, or of received events
  std::uint64_t failures = 0;
  std::map<std::string, std::uint64_t> failure_texts;
  std::chrono::duration<double> elapsed{};  ///< without the warm-up

  void add_failure(const std::string& text) {
    constexpr std::size_t kFailureTextsMax = 32;
    ++failures;
    if (failure_texts.size() < kFailureTextsMax || failure_texts.contains(text)) ++failure_texts[text];
  }
  [[nodiscard]] double per_second() const {
    return elapsed.count() > 0 ? static_cast<double>(latency_ns.count()) / elapsed.count() : 0;
  }
};

/// Runs the benchmark on its own connections, with the endpoints, TLS settings and user of `client`. Shows
/// the number of calls made so far on `progress`, unless that is null. Fails if a connection cannot be
/// established, or if no response arrives within the timeout of `client`.
Outcome<std::unique_ptr<BenchResult>> run_bench(const BenchPlan& plan, Client& client,
                                                std::ostream* progress);

/// Opens `streams` watches of the whole prefix on each connection, each on a gRPC stream of its own, and
/// keeps `writers` puts in progress. The latency of an event is the time from the start of its put until a
/// watcher receives it. Events that a watcher did not receive, or received more than once, count as failures.
/// Shows the number of events received so far on `progress`. Fails like run_bench, and if a watch is refused.
Outcome<std::unique_ptr<BenchResult>> run_watch_bench(const BenchPlan& plan, Client& client,
                                                      std::ostream* progress);

/// One token for all calls. Does nothing if no user is set. Thread-safe, except for renew().
class BenchToken {
 public:
  /// `client` must outlive this object.
  explicit BenchToken(Client& client) : client_(client) {}

  /// Requests the first token, or a new one if the current token was refused. May block; called by the main
  /// thread only.
  Outcome<void> renew();
  /// Returns call options with the current token.
  [[nodiscard]] kv::rpc::CallOptions options() const;
  /// Returns whether a call failed because of its token. It can then be repeated after the next renew().
  bool mark_if_refused(const kv::rpc::Status& status);

 private:
  Client& client_;
  const bool needed_ = !client_.settings().user.empty();
  std::atomic<bool> stale_{true};
  mutable std::mutex mutex_;  // guards token_
  std::string token_;
};

/// State that all clients of a benchmark share. Constant after start(), except for the token and the atomics.
struct BenchState {
  const BenchPlan& plan;
  BenchToken token;
  const RequestTemplate requests{plan};
  SteadyTime measure_from;
  SteadyTime end;  ///< of a timed run
  std::atomic<std::int64_t> calls_left{static_cast<std::int64_t>(plan.total)};
  std::atomic<std::uint64_t> keys_used{0};

  BenchState(const BenchPlan& bench_plan, Client& client) : plan(bench_plan), token(client) {}

  void start() {
    measure_from = SteadyTime::clock::now() + plan.warm_up;
    end = measure_from + plan.duration;
  }
  [[nodiscard]] bool is_over(SteadyTime now) const { return plan.total == 0 && now >= end; }
  /// Returns whether a call that is due at this time is to be made, and counts it.
  bool reserve_call(SteadyTime due) {
    if (plan.total == 0) return due < end;
    return due < measure_from || calls_left.fetch_sub(1, std::memory_order_relaxed) > 0;
  }
  std::uint64_t next_key() { return keys_used.fetch_add(1, std::memory_order_relaxed) % plan.key_space; }
};

/// What one event loop has measured. Written without locks by the loop's thread, and read by others once the
/// loop has ended.
struct LoopRecord {
  BenchResult result;
  SteadyTime last;
  std::atomic<std::uint64_t> done{0};  ///< calls or events; can be read by any thread
};

struct LoopRecords {
  explicit LoopRecords(std::size_t threads) : loops(threads) {}

  [[nodiscard]] std::uint64_t done() const;
  [[nodiscard]] std::unique_ptr<BenchResult> sum(SteadyTime measure_from) const;

  std::vector<LoopRecord> loops;
};

/// Makes the calls of one stream, one after the other.
/// call() may be called from any thread while no other call is in progress. `done` is called on the thread of
/// the channel's loop.
class BenchCaller {
 public:
  using Done = std::function<void(const kv::rpc::Status&)>;

  BenchCaller(const BenchState& state, Done done)
      : template_(state.requests), token_(state.token), done_(std::move(done)) {}
  virtual ~BenchCaller() = default;
  /// `key` is the index of the key in the key space. Calls without a key ignore it. The latency counts from
  /// `due`.
  virtual void call(kv::rpc::Channel& channel, std::uint64_t key, [[maybe_unused]] SteadyTime due) {
    channel.unary(template_.path(), template_.make(key), token_.options(),
                  [this](const kv::rpc::UnaryResult& result) { done_(result.status); });
  }

 protected:
  const RequestTemplate& template_;
  const BenchToken& token_;
  const Done done_;
};

using MakeCaller = std::function<std::unique_ptr<BenchCaller>(BenchCaller::Done done)>;
/// The `step` of BenchDriver::wait_until(), which is told the number of calls made so far.
using BenchStep = std::function<Outcome<std::uint64_t>(std::uint64_t calls)>;

/// Starts `state`, and makes the calls of its plan, with one caller for each stream. Fails like run_bench.
Outcome<std::unique_ptr<BenchResult>> run_calls(BenchState& state, const Client& client,
                                                const MakeCaller& make_caller, const BenchStep& step);

inline std::string failure_text(const kv::rpc::Status& status) {
  return std::string(kv::rpc::name(status.code)) + ": " + status.message;
}

/// The main thread of a benchmark. It connects the clients, and waits while event loops make their calls.
class BenchDriver {
 public:
  /// `settings` must outlive this object.
  BenchDriver(const kv::client::Settings& settings, const BenchPlan& plan);

  /// Opens all connections of the plan. They use the endpoints and the event loops in turn.
  Outcome<void> connect();
  /// Opens or replaces one connection. `waits`: for a server that is restarting, if the settings say so.
  Outcome<void> dial(std::size_t number, bool waits);
  /// After the last connection, the numbers continue with the first one.
  [[nodiscard]] kv::rpc::Channel& channel(std::size_t number) {
    return *channels_[number % channels_.size()];
  }
  /// Calls `step` every 10 ms until `done` returns true. `step` returns a number that changes with each
  /// response. Fails if `step` fails, or if no response arrives within settings.timeout.
  Outcome<void> wait_until(const std::function<bool()>& done,
                           const std::function<Outcome<std::uint64_t>()>& step) const;
  /// Cancels all calls and ends the event loops.
  void stop() {
    channels_.clear();
    loops_.clear();
  }

 private:
  const kv::client::Settings& settings_;
  std::vector<std::unique_ptr<kv::rpc::ClientLoop>> loops_;
  std::vector<std::shared_ptr<kv::rpc::Channel>> channels_;  // shared with their calls
};

}  // namespace tools::kvctl
