// The Kubernetes benchmark: the load of the control plane of a cluster with a given number of nodes.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <ostream>
#include <string>
#include <string_view>

#include "tools/kvctl/bench/bench_driver.h"
#include "tools/kvctl/bench/bench_plan.h"

namespace tools::kvctl {

/// What is measured: the calls of the API servers, and how long after a write its event arrives.
enum class ControlPlaneCall : std::uint8_t {
  kRenewLease,  ///< a node renews its lease
  kCreatePod,
  kBindPod,    ///< the scheduler assigns a pod to a node
  kUpdatePod,  ///< a node reports the state of a pod
  kDeletePod,
  kRecordEvent,
  kListPods,  ///< one page of a list of all pods
  kWatch,
  kUpdateNode,  ///< a node reports its state
  kCompact,     ///< only with BenchPlan::compact_every
};
inline constexpr std::array<std::string_view, 10> kControlPlaneCallNames = {
    "renew lease",  "create pod", "bind pod", "update pod",  "delete pod",
    "record event", "list pods",  "watch",    "update node", "compact"};

struct ControlPlaneResult {
  std::uint64_t nodes = 0;
  /// By ControlPlaneCall. Latencies are measured from the time at which a call was due, so they include the
  /// time for which an overloaded server delays the following calls.
  std::array<BenchResult, kControlPlaneCallNames.size()> calls;

  /// Whether no call has failed, and the 99th percentile of each kind is at most 100 ms.
  [[nodiscard]] bool is_served_well() const;
};

using ControlPlaneTrial = std::function<Outcome<std::unique_ptr<ControlPlaneResult>>(std::uint64_t nodes)>;

/// Looks for the largest number of nodes, from `first` on, that is served well, to within 5 %. Returns its
/// result, or that of the first number if not even this is.
Outcome<std::unique_ptr<ControlPlaneResult>> find_most_nodes(std::uint64_t first,
                                                             const ControlPlaneTrial& trial);

/// Plays the control plane of `plan.nodes` nodes for `plan.duration`, or with `plan.find_max`, of those that
/// find_most_nodes() tries. Shows each number of nodes on `progress` before it is tried. The keys of the
/// last trial remain in the store. Fails like run_bench.
Outcome<std::unique_ptr<ControlPlaneResult>> run_kubernetes_bench(const BenchPlan& plan, Client& client,
                                                                  std::ostream* progress);

void print(std::ostream& out, const Settings& settings, const ControlPlaneResult& result);

}  // namespace tools::kvctl
