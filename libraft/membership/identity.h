// Which member a data directory belongs to, and the IDs of members (libraft/cluster/FORMAT.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/export.h"

namespace raft {

RAFT_EXPORT std::string encode_identity(const Identity& identity);
/// Returns kMismatch if `found`, the content of the file `path`, has another format.
RAFT_EXPORT Result<Identity> decode_identity(const std::string& path, const std::string& found);

/// Whether a text that decode_identity() refuses is that of a later release, and not damaged.
RAFT_EXPORT bool names_later_format(std::string_view text);

/// The first eight bytes, big-endian, of the SHA-1 hash of `text`.
RAFT_EXPORT std::uint64_t hashed_id(const std::string& text);
/// The hashed_id() of the sorted URLs, followed by `salt`.
RAFT_EXPORT std::uint64_t id_at(std::vector<std::string> peer_urls, const std::string& salt);
/// The ID of a member that replaces one at the same URLs whose data was lost. `nonce` is the random number of
/// its new data directory.
RAFT_EXPORT std::uint64_t successor_id(std::vector<std::string> peer_urls, std::uint64_t nonce);

}  // namespace raft
