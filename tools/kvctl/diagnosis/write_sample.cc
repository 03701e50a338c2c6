#include "tools/kvctl/diagnosis/write_sample.h"

#include <algorithm>
#include <chrono>

#include "libkv/client/watcher.h"

namespace tools::kvctl {
namespace {

constexpr std::chrono::seconds kSampleTimeMax{1};

}  // namespace

Outcome<std::vector<std::string>> sample_written_keys(Client& client, std::int64_t after,
                                                      std::int64_t latest) {
  std::vector<std::string> keys;
  if (latest <= after) return keys;
  Watcher watcher(
      client, {.range = prefix_range(""), .revision = std::max(after, latest - kSampledRevisionsMax) + 1});
  const SteadyTime deadline = std::chrono::steady_clock::now() + kSampleTimeMax;
  while (watcher.next_revision() <= latest && keys.size() < kSampledKeysMax) {
    TRY_ASSIGN(const auto response, watcher.next({deadline}));
    if (!response) break;
    for (const auto& event : response->events()) keys.push_back(event.kv().key());
  }
  return keys;
}

}  // namespace tools::kvctl
