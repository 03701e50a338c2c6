// Finds out which keys are being written.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "libkv/client/client.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// The most revisions of which the keys are read at once, and the most keys.
inline constexpr std::int64_t kSampledRevisionsMax = 256;
inline constexpr std::size_t kSampledKeysMax = 1024;

/// Returns the keys that were changed in the last revisions after `after`, up to `latest`. Reads them with a
/// short watch of all keys, which needs permission to read them. So the server does no work for this at other
/// times.
Outcome<std::vector<std::string>> sample_written_keys(Client& client, std::int64_t after,
                                                      std::int64_t latest);

}  // namespace tools::kvctl
