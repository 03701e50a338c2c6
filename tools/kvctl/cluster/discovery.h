// Finds the endpoints of a cluster in DNS SRV records (RFC 2782).
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

struct SrvRecord {
  std::uint16_t priority = 0;
  std::uint16_t weight = 0;
  std::uint16_t port = 0;
  std::string target;  ///< a host name, without the final dot
};

/// Returns the SRV records in a DNS response, without those that are malformed or name no host.
std::vector<SrvRecord> parse_srv_response(std::string_view response);

/// Replaces the endpoints by those of --discovery-srv, and applies --insecure-discovery. Warnings go to
/// `err`. Blocks for as long as resolv.conf(5) allows. Fails with kExitUnavailable.
Outcome<void> discover_endpoints(const ParsedOptions& parsed, std::ostream& err, Settings& settings);

}  // namespace tools::kvctl
