#include "tools/kvctl/diagnosis/write_sample.h"

#include <algorithm>
#include <chrono>

#include "libkv/client/watcher.h"
#include "tools/kvctl/keys/history.h"

namespace tools::kvctl {
namespace {

constexpr std::chrono::seconds kSampleTimeMax{1};

}  // namespace

Outcome<std::vector<std::string>> sample_written_keys(Client& client, std::int64_t after,
                                                      std::int64_t latest) {
  std::vector<std::string> keys;
  const auto add = [&keys](const mvccpb::Event& event) {
    if (keys.size() < kSampledKeysMax) keys.push_back(event.kv().key());
  };
  TRY(replay_history(
      client, {.range = prefix_range(""), .revision = std::max(after, latest - kSampledRevisionsMax) + 1},
      latest, add, std::chrono::steady_clock::now() + kSampleTimeMax));
  return keys;
}

}  // namespace tools::kvctl
