// What follows from the schemes of peer URLs: whether a member needs TLS options, and whether its own URLs
// are true. Pure code.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "libkv/member/config.h"

namespace kv::member {

/// Returns the options for https peer URLs. A member that listens on http has them too if they are
/// configured, because other members may use https already.
std::optional<raft::TlsOptions> peer_tls_of(const Config& config);

/// Returns those of this member's peer URLs whose scheme it does not listen on. They only work through a
/// proxy that adds or removes TLS.
std::vector<std::string> urls_with_wrong_scheme(const Config& config, std::vector<std::string> urls);

/// Exchanges http and https. Leaves out invalid URLs.
std::vector<std::string> with_other_schemes(const std::vector<std::string>& urls);

}  // namespace kv::member
