// Compares URLs whose hosts may be spelled differently: [::1] and [0::01], or in upper and lower case. No
// name is looked up. URLs are stored as they were written, because the IDs of members are hashes of them.
#pragma once

#include <string>
#include <vector>

#include "libraft/base/url.h"
#include "libraft/export.h"

namespace raft {

/// Returns the one spelling that all equal URLs have in common.
RAFT_EXPORT Url canonical_url(Url url);
/// The same for a peer URL as text. One that is invalid remains as it is.
RAFT_EXPORT std::string canonical_text(const std::string& url);

/// Whether the lists have the same peer URLs, in any order.
RAFT_EXPORT bool same_urls(const std::vector<std::string>& left, const std::vector<std::string>& right);
/// Whether they have at least one in common.
RAFT_EXPORT bool share_url(const std::vector<std::string>& left, const std::vector<std::string>& right);

/// Whether only this machine can connect to the URL.
RAFT_EXPORT bool is_local_url(const Url& url);

}  // namespace raft
