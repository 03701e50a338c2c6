// Computes the IDs of members and clusters as etcd does (ETCD_API.md#ids).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "libkv/export.h"

namespace kv {

/// The ID of an initial member: the first eight bytes, big-endian, of the SHA-1 hash of the sorted peer URLs
/// and the cluster token. Every initial member computes the same IDs.
KV_EXPORT std::uint64_t member_id(std::vector<std::string> peer_urls, const std::string& token);

/// The ID of a member that is added later. The decimal Unix time takes the place of the token, so that a new
/// member at the same URLs gets another ID.
KV_EXPORT std::uint64_t member_id(std::vector<std::string> peer_urls, std::int64_t unix_seconds);

/// The ID of a cluster: the first eight bytes of the SHA-1 hash of the sorted IDs of its initial members.
KV_EXPORT std::uint64_t cluster_id(std::vector<std::uint64_t> member_ids);

}  // namespace kv
