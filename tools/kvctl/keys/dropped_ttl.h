// Tells the user when a write has made an expiring key permanent.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

inline bool leaves_no_lease(const etcdserverpb::PutRequest& request) {
  return request.lease() == 0 && !request.ignore_lease();
}

/// `keys` were written without a lease at `revision`. Prints a notice for each that had one before.
///
/// It reads the history afterwards, because a write with prev_kv needs the permission to read, and its
/// response may be too large for a retry.
inline void report_dropped_ttls(const Context& context, const std::vector<std::string>& keys,
                                std::int64_t revision) {
  constexpr std::chrono::seconds kLookUpTimeout{5};
  if (context.notices() == nullptr || context.io.follows_etcd) return;
  context.io.out.flush();
  const Until until{SteadyTime::clock::now() + kLookUpTimeout};
  etcdserverpb::RangeRequest request;
  request.set_revision(revision - 1);
  request.set_serializable(true);
  request.set_keys_only(true);
  request.set_sort_target(etcdserverpb::RangeRequest::VALUE);  // otherwise etcd 3.7 omits the lease too
  for (const std::string& key : keys) {
    request.set_key(key);
    const auto before = context.client.call(request, until);
    if (before && !before->kvs().empty() && before->kvs(0).lease() != 0)
      context.notify(quote(key) + " had a TTL and no longer expires; put --ignore-lease keeps a TTL");
  }
}

}  // namespace tools::kvctl
