// The content of kvctl top, computed from two reports of the cluster.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "libkv/api/proto/load.pb.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/format.h"
#include "tools/kvctl/diagnosis/cluster_report.h"

namespace tools::kvctl {

/// How many of the sampled writes were to keys with this prefix.
struct PrefixShare {
  std::string prefix;  ///< up to and including the last slash of the keys; empty: keys without a slash
  double share = 0;    ///< from 0 to 1

  bool operator==(const PrefixShare&) const = default;
};

/// Returns the prefixes of `keys`, the most frequent first, but at most `count_max`.
std::vector<PrefixShare> busiest_prefixes(std::span<const std::string> keys, std::size_t count_max);

// The following functions also write what their lines show to `json`, as members of an open object.

/// Returns the lines to show: the cluster, its members, and the most frequent requests. Rates and durations
/// are those between the reports; if both have the same time, they are omitted.
std::vector<std::string> top_lines(const ClusterReport& before, const ClusterReport& now, JsonWriter& json);

/// Returns the lines for --clients: the requests that have taken most time at all members together.
std::vector<std::string> client_lines(const std::vector<kvd::RecentLoadResponse>& members, JsonWriter& json);

/// Returns the lines for --prefixes: a heading, and the prefixes or why they are not known.
std::vector<std::string> prefix_lines(const Outcome<std::vector<PrefixShare>>& prefixes, JsonWriter& json);

}  // namespace tools::kvctl
