// The sides of a comparison by kvctl diff. They return keys without their prefix.
#pragma once

#include <memory>
#include <string>

#include "libkv/client/pages.h"
#include "tools/common/keys/key_diff.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// The keys below `prefix` in a cluster. `client` must outlive the result.
std::unique_ptr<KeySequence> cluster_side(Client& client, std::string prefix, PagesOptions options);

/// The keys below `prefix` in a snapshot file, which is read completely. Fails with kExitNoInput or
/// kExitData.
Outcome<std::unique_ptr<KeySequence>> snapshot_side(const std::string& path, const std::string& prefix);

}  // namespace tools::kvctl
