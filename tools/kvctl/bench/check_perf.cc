// check perf: writes at a fixed rate, and judges the result by the limits of etcdctl.
#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <memory>
#include <mutex>
#include <ostream>
#include <string>
#include <utility>

#include "libraft/disk/open_files.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/common/process/signals.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/bench/bench_driver.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {
namespace {

struct PerfLoad {
  std::string_view letter;
  std::string_view word;
  std::uint64_t writes_per_second;
  std::size_t connections;
};
constexpr auto kPerfLoads = std::to_array<PerfLoad>({{"s", "small", 150, 50},
                                                     {"m", "medium", 1000, 200},
                                                     {"l", "large", 8000, 500},
                                                     {"xl", "xLarge", 15000, 1000}});

constexpr std::size_t kPerfKeyBytes = 256;  // after the prefix
constexpr std::size_t kPerfValueBytes = 1024;
constexpr double kPerfRateShareMin = 0.9;
constexpr double kPerfSlowestSecondsMax = 0.5;
constexpr double kPerfDeviationSecondsMax = 0.1;
/// The default of --timeout here: a stall belongs in the result, and the cleanup deletes many keys.
constexpr std::chrono::seconds kPerfTimeout{30};

constexpr std::array kPerfOptions = {
    text_option("load", "SIZE", "s, m, l or xl: 150, 1000, 8000 or 15000 writes per second", "s"),
    text_option("prefix", "PREFIX", "where to write", "/etcdctl-check-perf/"),
    duration_option("duration", "how long to write", "60s"),
    OptionSpec{.name = "auto-compact", .help = "afterwards, compact the history of all keys"},
    OptionSpec{.name = "auto-defrag", .help = "afterwards, defragment the endpoints"},
};

/// Unlike in a benchmark, a latency begins when the request is sent, and responses after the end count too.
struct PerfRecord {
  std::mutex mutex;  // guards all fields while the load runs
  BenchResult result;
  double squared_seconds = 0;  // the sum over all latencies
  std::size_t pending = 0;
  bool is_stopping = false;
};

class PerfCaller final : public BenchCaller {
 public:
  PerfCaller(BenchState& state, Done done, PerfRecord& record)
      : BenchCaller(state, std::move(done)), state_(state), record_(record) {}

  void call(kv::rpc::Channel& channel, std::uint64_t key, SteadyTime) override {
    {
      const std::lock_guard lock(record_.mutex);
      if (record_.is_stopping) return;
      ++record_.pending;
    }
    channel.unary(template_.path(), template_.make(key), token_.options(),
                  [this, sent = SteadyTime::clock::now()](const kv::rpc::UnaryResult& response) {
                    count(response.status, SteadyTime::clock::now() - sent);
                    done_(response.status);
                  });
  }

 private:
  void count(const kv::rpc::Status& status, std::chrono::nanoseconds took) {
    const std::lock_guard lock(record_.mutex);
    --record_.pending;
    if (status.ok()) {
      record_.result.latency_ns.record(static_cast<std::uint64_t>(took.count()));
      record_.squared_seconds += std::pow(std::chrono::duration<double>(took).count(), 2);
    } else if (!state_.token.mark_if_refused(status)) {
      record_.result.add_failure(status.message);
    }
  }

  BenchState& state_;
  PerfRecord& record_;
};

Outcome<BenchPlan> read_perf_plan(const ParsedOptions& options) {
  const std::string size = options.text("load");
  const auto load = std::ranges::find_if(
      kPerfLoads, [&](const PerfLoad& one) { return size == one.letter || size == one.word; });
  if (load == kPerfLoads.end())
    return refuse_usage("unknown load option " + quote(size) + "; use s, m, l or xl");
  if (options.duration("duration").count() <= 0) return refuse_usage("--duration must be more than 0");
  if (options.text("prefix").empty())
    return refuse_usage("--prefix must not be empty, as all its keys are deleted");
  return BenchPlan{.connections = load->connections,
                   .streams = 1,
                   .key_bytes = options.text("prefix").size() + kPerfKeyBytes,
                   .value_bytes = kPerfValueBytes,
                   .key_space = INT64_MAX,
                   .rate = load->writes_per_second,
                   .prefix = options.text("prefix"),
                   .duration = options.duration("duration")};
}

/// After a signal, waits for the pending writes, which could otherwise come after the cleanup.
Outcome<void> run_perf_load(const Context& context, Client& client, const BenchPlan& plan,
                            PerfRecord& record) {
  Notifier notifier;
  SignalCatcher signals(notifier);
  Progress line(context.progress(), "writing", "keys");
  const auto total =
      static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::seconds>(plan.duration).count()) * plan.rate;
  BenchState state(plan, client);
  const auto ran = run_calls(
      state, client,
      [&](BenchCaller::Done done) { return std::make_unique<PerfCaller>(state, std::move(done), record); },
      [&](std::uint64_t calls) -> Outcome<std::uint64_t> {
        line.update(std::min(calls, total), total);
        const std::lock_guard lock(record.mutex);
        record.is_stopping = signals.interrupted().stop_requested();
        if (record.is_stopping && record.pending == 0) return refuse(kExitTemporary, "interrupted");
        record.result.elapsed = SteadyTime::clock::now() - state.measure_from;
        return calls;
      });
  const std::lock_guard lock(notifier.mutex);
  const auto signal = signals.take();
  while (signals.pending()) signals.take();
  if (signal) return refuse(exit_code_of_signal(*signal), "");
  if (!ran) return refuse(ran.error());
  return {};
}

Outcome<void> release_perf_space(const Context& context, Client& client, std::int64_t revision) {
  std::ostream& out = context.io.out;
  if (context.options.is_on("auto-compact")) {
    out << "Compacting with revision " << revision << std::endl;
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    request.set_physical(true);
    TRY(client.call(request));
    out << "Compacted with revision " << revision << '\n';
  }
  if (!context.options.is_on("auto-defrag")) return {};
  for (const Endpoint& endpoint : context.settings.endpoints) {
    out << "Defragmenting " << quote(endpoint.text) << std::endl;
    TRY(client.at(endpoint).call(etcdserverpb::DefragmentRequest()));
    out << "Defragmented " << quote(endpoint.text) << '\n';
  }
  return {};
}

/// Prints the lines that scripts expect from etcdctl, and returns whether all limits are met.
bool judge_perf(std::ostream& out, const BenchPlan& plan, const PerfRecord& record) {
  const BenchResult& result = record.result;
  if (result.failures > 0) out << "FAIL: too many errors\n";
  for (const auto& [text, count] : result.failure_texts)
    out << "FAIL: ERROR(" << printable(text) << ") -> " << count << '\n';
  const Histogram& latency = result.latency_ns;
  const double slowest = static_cast<double>(latency.maximum()) / 1e9;
  const double mean_square = record.squared_seconds / std::max(1.0, static_cast<double>(latency.count()));
  const double deviation = std::sqrt(std::max(0.0, mean_square - std::pow(latency.mean() / 1e9, 2)));
  const bool keeps_up = result.per_second() > kPerfRateShareMin * static_cast<double>(plan.rate);
  const bool is_prompt = slowest <= kPerfSlowestSecondsMax;
  const bool is_steady = deviation <= kPerfDeviationSecondsMax;
  out << (keeps_up ? "PASS: Throughput is " : "FAIL: Throughput too low: ")
      << format_fixed(result.per_second(), 0) << " writes/s\n";
  out << (is_prompt ? "PASS: Slowest request took " : "Slowest request took too long: ")
      << format_fixed(slowest, 6) << "s\n";
  out << (is_steady ? "PASS: Stddev is " : "Stddev too high: ") << format_fixed(deviation, 6) << "s\n";
  return result.failures == 0 && keeps_up && is_prompt && is_steady;
}

Outcome<ExitCode> run_check_perf(Context& context) {
  TRY_ASSIGN(const BenchPlan plan, read_perf_plan(context.options));
  const KeyRange range = prefix_range(plan.prefix);
  etcdserverpb::RangeRequest any;
  any.set_key(range.key);
  any.set_range_end(range.range_end);
  any.set_count_only(true);
  TRY_ASSIGN(const auto found, context.client.call(any));
  if (found.count() > 0) {
    const Advice advice{"use another --prefix, or delete them",
                        {guarded_command({"del", "--prefix"}, {plan.prefix})}};
    return refuse(kExitConflict,
                  "prefix " + quote(plan.prefix) + " has keys; " +
                      advice_message(advice, {context.cluster_options, found.header().cluster_id()}));
  }
  raft::raise_open_files_limit();
  kv::client::Settings settings = context.client.settings();
  if (!context.options.is_set("timeout")) settings.timeout = kPerfTimeout;
  // A cluster can be checked while a member is down.
  const auto answers = query_all<Result<etcdserverpb::RangeResponse>>(
      context.client, settings.endpoints, [&any](Client& one, const Endpoint&) { return one.call(any); });
  std::vector<Endpoint> responding;
  for (std::size_t i = 0; i < answers.size(); ++i) {
    if (answers[i]) {
      responding.push_back(settings.endpoints[i]);
    } else {
      context.notify("not using " + settings.endpoints[i].text + ": " + printable(answers[i].error().text));
    }
  }
  settings.endpoints = std::move(responding);
  if (settings.endpoints.empty()) return refuse(kExitUnavailable, "no endpoint responds");
  Client client(context.client, settings);
  PerfRecord record;
  const Outcome<void> ran = run_perf_load(context, client, plan, record);

  etcdserverpb::DeleteRangeRequest cleanup;
  cleanup.set_key(range.key);
  cleanup.set_range_end(range.range_end);
  const auto deleted = client.call(cleanup);
  if (!deleted)
    context.io.out << "FAIL: Cleanup failed during key deletion: ERROR(" << printable(deleted.error().text)
                   << ")\n";
  if (!ran) return refuse(ran.error());
  if (deleted) TRY(release_perf_space(context, client, deleted->header().revision()));
  const bool passes = judge_perf(context.io.out, plan, record) && deleted;
  context.io.out << (passes ? "PASS\n" : "FAIL\n");
  return passes ? kExitOk : kExitNo;
}

}  // namespace

extern const CommandList kCheckPerfCommand = {Command(
    run_check_perf, kAnyFormat,
    {.name = "check perf",
     .summary = "Check that the cluster sustains a rate of writes",
     .details = "Writes keys below --prefix, which must have none, and deletes them afterwards. Exits\n"
                "with code 1 if a write fails or takes over 500 ms, if at most 90% of the rate is\n"
                "reached, or if the standard deviation of the latency is over 100 ms.",
     .options = kPerfOptions,
     .examples = "kvctl check perf --load m"})};

}  // namespace tools::kvctl
