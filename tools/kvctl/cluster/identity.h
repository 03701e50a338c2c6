// Finds out which cluster the endpoints belong to, and enforces --expect-cluster.
#pragma once

#include <cstdint>

#include "libkv/client/client.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// Asks a server for the ID of its cluster. The request needs no quorum, although a login does.
Result<std::uint64_t> cluster_id_of(Client& client);

/// Fails with kExitConfig if the server that responds belongs to another cluster than `expected`.
Outcome<void> require_cluster(Client& client, std::uint64_t expected);

/// Fails unless all endpoints that respond belong to Settings::expected_cluster. Moves the others to
/// Settings::unconfirmed_endpoints, so that a client cannot fail over to them.
Outcome<void> confirm_endpoints(Settings& settings);

}  // namespace tools::kvctl
