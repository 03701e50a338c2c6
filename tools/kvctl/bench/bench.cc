#include "tools/common/output/progress.h"
#include "tools/kvctl/bench/bench_kubernetes.h"
#include "tools/kvctl/bench/bench_load.h"
#include "tools/kvctl/bench/bench_plan.h"
#include "tools/kvctl/bench/bench_report.h"
#include "tools/kvctl/bench/bench_watch.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {
namespace {

Outcome<ExitCode> measure_kubernetes(Context& context, const BenchPlan& plan) {
  std::unique_ptr<ControlPlaneResult> result;
  {
    Progress progress(context.progress(), "measuring", "nodes");
    TRY_ASSIGN(result, run_kubernetes_bench(plan, context.client,
                                            [&](std::uint64_t nodes) { progress.update(nodes, 0); }));
  }
  print(context.io.out, context.settings, *result);
  return result->is_served_well() ? kExitOk : kExitNo;
}

Outcome<ExitCode> measure(Context& context) {
  TRY_ASSIGN(const BenchPlan plan, read_bench_plan(context.options));
  if (plan.operation == BenchOperation::kKubernetes) return measure_kubernetes(context, plan);
  TRY(require_format("kvctl bench", context.settings.format,
                     {Format::kSimple, Format::kJson, Format::kJsonl}));
  std::unique_ptr<BenchResult> result;
  {
    Progress progress(context.progress(), "measuring", std::string(unit_name(plan.operation)));
    // The number of events is not known in advance, so the progress of a watch benchmark has no total.
    const bool watch = plan.operation == BenchOperation::kWatches;
    const std::uint64_t total = watch ? 0 : plan.total;
    const auto run = watch ? run_watch_bench : run_bench;
    TRY_ASSIGN(result, run(plan, context.client, [&](std::uint64_t done) { progress.update(done, total); }));
  }
  print(context.io.out, plan, context.settings, *result);
  return result->failures == 0 ? kExitOk : kExitNo;
}

}  // namespace

Command bench_command() {
  return {
      .spec = {.name = "bench",
               .arguments = "put|get|txn|create|update|range|lease-grant|lease-keep-alive|watch|kubernetes",
               .summary = "Measure throughput and latency",
               .details =
                   "Sends requests of one kind from many connections and prints the results. Keys are\n"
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
                           "kvctl del bench/ --prefix"},
      .run = measure};
}

}  // namespace tools::kvctl
