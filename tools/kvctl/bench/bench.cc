// bench: runs a benchmark, and prints its result as text or as JSON.
#include <array>
#include <ostream>

#include "tools/common/output/format.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/bench/bench_driver.h"
#include "tools/kvctl/bench/bench_kubernetes.h"
#include "tools/kvctl/bench/bench_plan.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/hints.h"

namespace tools::kvctl {
namespace {

struct Quantile {
  std::string_view name;
  double fraction;
};
constexpr std::array kQuantiles = {Quantile{"p50", 0.5}, Quantile{"p90", 0.9}, Quantile{"p99", 0.99},
                                   Quantile{"p99.9", 0.999}};

double in_milliseconds(std::uint64_t nanoseconds) {
  return static_cast<double>(nanoseconds) / 1e6;
}

void print_simple(std::ostream& out, const BenchPlan& plan, const BenchResult& result) {
  const Histogram& latency = result.latency_ns;
  const std::string_view what = unit_name(plan.operation);
  out << name(plan.operation) << ": " << latency.count() << ' ' << what << " in "
      << format_fixed(result.elapsed.count(), 3) << " s, " << format_fixed(result.per_second(), 0) << ' '
      << what << "/s, " << result.failures << " failed\n";
  out << "latency ms: mean " << format_fixed(latency.mean() / 1e6, 3);
  for (const auto& [quantile_name, fraction] : kQuantiles) {
    out << ", " << quantile_name << ' ' << format_fixed(in_milliseconds(latency.quantile(fraction)), 3);
  }
  out << ", max " << format_fixed(in_milliseconds(latency.maximum()), 3) << '\n';
  for (const auto& [text, count] : result.failure_texts)
    out << "failed " << count << " times: " << text << '\n';
}

void print_json(std::ostream& out, const BenchPlan& plan, const Settings& settings,
                const BenchResult& result) {
  JsonWriter json;
  json.begin_object().key("operation").string(name(plan.operation)).key("endpoints").begin_array();
  for (const Endpoint& endpoint : settings.endpoints) json.string(endpoint.text);
  json.end_array();
  json.key("connections").unsigned_number(plan.connections).key("streams").unsigned_number(plan.streams);
  json.key("threads").unsigned_number(plan.threads).key("key_size").unsigned_number(plan.key_bytes);
  json.key("val_size").unsigned_number(plan.value_bytes).key("key_space").unsigned_number(plan.key_space);
  json.key("sequential").boolean(plan.sequential).key("serializable").boolean(plan.serializable);
  if (plan.operation == BenchOperation::kWatches) json.key("writers").unsigned_number(plan.writers);
  const std::string what(unit_name(plan.operation));
  json.key(what).unsigned_number(result.latency_ns.count());
  json.key("failures").unsigned_number(result.failures).key("seconds").real(result.elapsed.count(), 6);
  json.key(what + "_per_second").real(result.per_second(), 1);
  json.key("latency_ms").begin_object().key("mean").real(result.latency_ns.mean() / 1e6, 6);
  for (const auto& [quantile_name, fraction] : kQuantiles) {
    json.key(quantile_name).real(in_milliseconds(result.latency_ns.quantile(fraction)), 6);
  }
  json.key("max").real(in_milliseconds(result.latency_ns.maximum()), 6).end_object();
  json.key("errors").begin_object();
  for (const auto& [text, count] : result.failure_texts) json.key(text).unsigned_number(count);
  out << json.end_object().end_object().text() << '\n';
}

/// Calls that were due during the warm-up are not counted, so an overloaded server may leave none.
bool has_missed_rate(const BenchPlan& plan, const BenchResult& result) {
  if (plan.rate == 0 || result.failures > 0) return false;
  constexpr double kShareMin = 0.9;
  const bool counts_calls = plan.operation != BenchOperation::kWatches;
  return result.latency_ns.count() == 0 ||
         (counts_calls && result.per_second() < kShareMin * static_cast<double>(plan.rate));
}

Outcome<ExitCode> measure(Context& context) {
  TRY_ASSIGN(const BenchPlan plan, read_bench_plan(context.options));
  if (plan.operation == BenchOperation::kKubernetes) {
    // Its objects would mix with those of a real control plane, which --find-max would then delete.
    if (context.options.is_set("prefix")) {
      TRY_ASSIGN(const std::int64_t keys, count_keys(context, prefix_range(plan.prefix), 0));
      if (keys > 0)
        return refuse(kExitConflict, "prefix " + quote(plan.prefix) + " has keys; use another --prefix");
    }
    TRY_ASSIGN(const auto served, run_kubernetes_bench(plan, context.client, context.progress()));
    print(context.io.out, context.settings, *served);
    return served->is_served_well() ? kExitOk : kExitNo;
  }
  TRY(require_format("kvctl bench", context.settings.format,
                     {Format::kSimple, Format::kJson, Format::kJsonl}));
  for (const std::string_view name : {"nodes", "find-max", "compact-every"}) {
    if (context.options.is_set(name))
      return refuse_usage("--" + std::string(name) + " is only for: kvctl bench kubernetes");
  }
  const auto benchmark = plan.operation == BenchOperation::kWatches ? run_watch_bench : run_bench;
  TRY_ASSIGN(const auto result, benchmark(plan, context.client, context.progress()));
  if (context.settings.format == Format::kSimple) {
    print_simple(context.io.out, plan, *result);
  } else {
    print_json(context.io.out, plan, context.settings, *result);
  }
  if (has_missed_rate(plan, *result))
    context.io.err << "warning: --rate " << plan.rate
                   << " was not reached; lower it, or use more --streams\n";
  return result->failures == 0 ? kExitOk : kExitNo;
}

}  // namespace

extern const CommandList kBenchCommand = {Command(
    measure, kTableFormats,
    {.name = "bench",
     .arguments = "put|get|txn|create|update|range|lease-grant|lease-keep-alive|watch|kubernetes",
     .summary = "Measure throughput and latency",
     .details = "Sends requests of one kind from many connections and prints the results. Keys are\n"
                "written below --prefix and are not deleted afterwards. To read existing keys, first\n"
                "run put --sequential. Requests are spread over all --endpoints.\n"
                "\n"
                "create and update are the transactions with which the API server of Kubernetes\n"
                "writes: a put that depends on the revision of the key. Each stream updates a key of\n"
                "its own.\n"
                "\n"
                "The watch benchmark opens a watch of --prefix on each stream, and writes keys with\n"
                "--writers clients. It measures the time from the start of a put until a watch\n"
                "receives the event.\n"
                "\n"
                "The kubernetes benchmark plays the control plane of a Kubernetes cluster with\n"
                "--nodes nodes, and prints the latency of each kind of call.\n"
                "\n"
                "Exits with code 1 if requests failed, if events were missing or repeated, or\n"
                "if a p99 of the kubernetes benchmark is over 100 ms.",
     .options = bench_options(),
     .examples = "kvctl bench put --sequential --total 100000\n"
                 "kvctl bench get --consistency s --duration 30s -w json\n"
                 "kvctl bench watch --connections 100 --streams 10 --writers 4\n"
                 "kvctl bench kubernetes --nodes 1000\n"
                 "kvctl del bench/ --prefix"})};

}  // namespace tools::kvctl
