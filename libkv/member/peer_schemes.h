// What follows from the schemes of peer URLs: which URLs a member dials, whether it needs TLS options, and
// whether its own URLs are true. Pure code.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "libkv/member/config.h"

namespace kv::member {

/// Returns the options for https peer URLs. A member that listens on http has them too if they are
/// configured, because other members may use https already.
KV_EXPORT std::optional<raft::TlsOptions> peer_tls_of(const Config& config);

/// Returns the URLs to try for a member of this cluster, or kInvalidArgument. An https URL is never tried
/// without TLS. A member that listens only on https also tries each http URL with TLS: the others may have
/// changed to https at the same time, and up to 0.2.0, they could do so without changing their URLs.
raft::Result<std::vector<Url>> urls_to_dial(const Config& config, const std::vector<std::string>& peer_urls);

/// For URLs from --initial-cluster, which often still has those from before a change to https. A member that
/// listens only on https uses https there, so that it believes nobody who has no certificate.
std::vector<std::string> without_outdated_http(const Config& config, std::vector<std::string> urls);

/// Returns those of this member's peer URLs whose scheme it does not listen on. They only work through a
/// proxy that adds or removes TLS.
KV_EXPORT std::vector<std::string> urls_with_wrong_scheme(const Config& config,
                                                          std::vector<std::string> urls);

/// Exchanges http and https. Leaves out invalid URLs.
std::vector<std::string> with_other_schemes(const std::vector<std::string>& urls);

}  // namespace kv::member
