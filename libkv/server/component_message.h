// The messages that components of different members exchange: an envelope with the kind, and a body for each
// kind (FORMAT.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/mvcc/state_hash.h"
#include "libkv/server/server.h"
#include "libraft/core/types.h"

namespace kv {

/// The numbers are part of the protocol and never change. Messages of unknown kinds come from newer versions
/// and are ignored.
enum class ComponentMessageKind : std::uint8_t {
  kKeepAlive = 1,
  kTimeToLive = 2,
  kVersion = 3,
  kPromotion = 4,
  kStateHashes = 5,
  kPeerUrls = 6,
  kDiskNearlyFull = 7,  ///< has no body
  kClock = 8,
  kQuota = 9,
};

/// A message with its kind. Refers to the encoded bytes and does not own them.
struct ComponentMessage {
  ComponentMessageKind kind{};
  bool is_response = false;  ///< whether this is the response to a message of the same kind
  std::string_view body;
};

KV_EXPORT std::string encode_component_message(const ComponentMessage& message);
/// Returns nullopt for messages of other versions. The body refers to `bytes` and is not checked.
KV_EXPORT std::optional<ComponentMessage> decode_component_message(std::string_view bytes);

// The bodies. Each encode function returns the body, and each decode function returns nullopt if it is
// malformed. Lease and promotion messages are requests to the leader (forwarded_requests.h); the others have
// no response.

enum class LeaseRequestKind : std::uint8_t {
  kKeepAlive = static_cast<std::uint8_t>(ComponentMessageKind::kKeepAlive),
  kTimeToLive = static_cast<std::uint8_t>(ComponentMessageKind::kTimeToLive),
};

/// Renews a lease or asks for its remaining time.
struct LeaseMessage {
  LeaseRequestKind kind{};
  std::uint64_t ticket = 0;  ///< identifies the request; returned in the response
  std::int64_t lease = 0;
  std::optional<LeaseTtl> answer = {};

  bool operator==(const LeaseMessage&) const = default;
};
KV_EXPORT std::string encode_lease_message(const LeaseMessage& message);
KV_EXPORT std::optional<LeaseMessage> decode_lease_message(const ComponentMessage& received);

/// Reports the command versions that a member supports.
struct VersionMessage {
  std::uint32_t supported = 0;  ///< the newest command version that the member supports
  std::uint32_t cluster = 0;    ///< the version of the cluster, as of the member's last applied entry

  bool operator==(const VersionMessage&) const = default;
};
KV_EXPORT std::string encode_version_message(const VersionMessage& message);
KV_EXPORT std::optional<VersionMessage> decode_version_message(const ComponentMessage& received);

/// The numbers are part of the protocol and never change.
enum class PromotionVerdict : std::uint8_t { kAllowed = 0, kNotInSync = 1, kNotEnoughStarted = 2 };

/// Asks whether a learner can be promoted.
struct PromotionMessage {
  static constexpr ComponentMessageKind kind = ComponentMessageKind::kPromotion;
  std::uint64_t ticket = 0;  ///< identifies the request; returned in the response
  raft::NodeId learner;
  std::optional<PromotionVerdict> answer = {};

  bool operator==(const PromotionMessage&) const = default;
};
KV_EXPORT std::string encode_promotion_message(const PromotionMessage& message);
KV_EXPORT std::optional<PromotionMessage> decode_promotion_message(const ComponentMessage& received);

/// Messages with more hashes are rejected.
inline constexpr std::size_t kMessageStateHashesMax = 64;

/// Reports the hashes of a member's state, so that others can compare them with theirs.
struct StateHashMessage {
  /// Identifies the sender's state. If it changes, hashes that were received earlier are no longer valid.
  std::uint64_t incarnation = 0;
  std::vector<StateHash> state_hashes;
  /// The version of the hash algorithm. Only hashes of the same version can be compared.
  std::uint32_t hash_version = kStateHashVersion;

  bool operator==(const StateHashMessage&) const = default;
};
KV_EXPORT std::string encode_state_hash_message(const StateHashMessage& message);
KV_EXPORT std::optional<StateHashMessage> decode_state_hash_message(const ComponentMessage& received);

inline constexpr std::size_t kPeerUrlsMax = 16;
inline constexpr std::size_t kPeerUrlBytesMax = 512;

/// Reports the peer URLs of a member. Only the first kPeerUrlsMax URLs are included.
KV_EXPORT std::string encode_peer_urls_message(const std::vector<std::string>& urls);
KV_EXPORT std::optional<std::vector<std::string>> decode_peer_urls_message(const ComponentMessage& received);

}  // namespace kv
