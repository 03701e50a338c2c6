#include "libkv/server/component_message.h"

#include <algorithm>

#include "libraft/base/bytes.h"
#include "libraft/cluster/peer_url_announcer.h"

namespace kv {
namespace {

constexpr char kComponentMessageVersion = 1;
constexpr std::uint8_t kComponentMessageIsResponse = 0x80;  // a flag in the byte that contains the kind
constexpr std::size_t kComponentMessageHeaderBytes = 2;

/// The version of messages that do not contain one.
constexpr std::uint32_t kFirstHashVersion = 1;
constexpr std::uint64_t kHashVersionMax = 0xffffffff;

static_assert(kPeerUrlsMax == raft::kReportedUrlsMax && kPeerUrlBytesMax == raft::kReportedUrlBytesMax);

}  // namespace

std::string encode_component_message(const ComponentMessage& message) {
  const auto kind = static_cast<std::uint8_t>(message.kind);
  std::string bytes;
  bytes.reserve(kComponentMessageHeaderBytes + message.body.size());
  bytes.push_back(kComponentMessageVersion);
  bytes.push_back(static_cast<char>(message.is_response ? kind | kComponentMessageIsResponse : kind));
  bytes.append(message.body);
  return bytes;
}

std::optional<ComponentMessage> decode_component_message(std::string_view bytes) {
  if (bytes.size() < kComponentMessageHeaderBytes || bytes[0] != kComponentMessageVersion)
    return std::nullopt;
  const auto kind = static_cast<std::uint8_t>(bytes[1]);
  return ComponentMessage{.kind = static_cast<ComponentMessageKind>(
                              kind & static_cast<std::uint8_t>(~kComponentMessageIsResponse)),
                          .is_response = (kind & kComponentMessageIsResponse) != 0,
                          .body = bytes.substr(kComponentMessageHeaderBytes)};
}

std::string encode_lease_message(const LeaseMessage& message) {
  std::string bytes;
  raft::ByteWriter writer(bytes);
  writer.u64(message.ticket);
  writer.i64(message.lease);
  if (message.answer) {
    writer.i64(message.answer->ttl);
    writer.i64(message.answer->granted);
  }
  return bytes;
}

std::optional<LeaseMessage> decode_lease_message(const ComponentMessage& received) {
  raft::ByteReader reader(received.body);
  LeaseMessage message{
      .kind = static_cast<LeaseRequestKind>(received.kind), .ticket = reader.u64(), .lease = reader.i64()};
  if (received.is_response) message.answer = LeaseTtl{.ttl = reader.i64(), .granted = reader.i64()};
  if (!reader.done()) return std::nullopt;
  return message;
}

std::string encode_version_message(const VersionMessage& message) {
  std::string bytes;
  raft::ByteWriter writer(bytes);
  writer.u32(message.supported);
  writer.u32(message.cluster);
  return bytes;
}

std::optional<VersionMessage> decode_version_message(const ComponentMessage& received) {
  if (received.is_response) return std::nullopt;
  raft::ByteReader reader(received.body);
  const VersionMessage message{.supported = reader.u32(), .cluster = reader.u32()};
  if (!reader.done()) return std::nullopt;
  return message;
}

std::string encode_promotion_message(const PromotionMessage& message) {
  std::string bytes;
  raft::ByteWriter writer(bytes);
  writer.u64(message.ticket);
  writer.u64(message.learner.value());
  if (message.answer) writer.u8(static_cast<std::uint8_t>(*message.answer));
  return bytes;
}

std::optional<PromotionMessage> decode_promotion_message(const ComponentMessage& received) {
  raft::ByteReader reader(received.body);
  PromotionMessage message{.ticket = reader.u64(), .learner = raft::NodeId(reader.u64())};
  if (received.is_response) {
    const auto verdict = static_cast<PromotionVerdict>(reader.u8());
    if (verdict > PromotionVerdict::kNotEnoughStarted) return std::nullopt;
    message.answer = verdict;
  }
  if (!reader.done()) return std::nullopt;
  return message;
}

std::string encode_state_hash_message(const StateHashMessage& message) {
  std::string bytes;
  raft::ByteWriter writer(bytes);
  writer.u64(message.incarnation);
  writer.varint(message.state_hashes.size());
  for (const StateHash& state_hash : message.state_hashes) {
    writer.u64(state_hash.index.value());
    writer.u64(state_hash.hash);
  }
  if (message.hash_version != kFirstHashVersion) writer.varint(message.hash_version);
  return bytes;
}

std::optional<StateHashMessage> decode_state_hash_message(const ComponentMessage& received) {
  if (received.is_response) return std::nullopt;
  raft::ByteReader reader(received.body);
  StateHashMessage message;
  message.incarnation = reader.u64();
  const std::uint64_t count = reader.varint();
  if (count > kMessageStateHashesMax) return std::nullopt;
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    const raft::Index index(reader.u64());
    message.state_hashes.push_back({.index = index, .hash = reader.u64()});
  }
  message.hash_version = kFirstHashVersion;
  if (reader.ok() && !reader.rest().empty()) {
    const std::uint64_t version = reader.varint();
    if (version <= kFirstHashVersion || version > kHashVersionMax) return std::nullopt;
    message.hash_version = static_cast<std::uint32_t>(version);
  }
  if (!reader.done()) return std::nullopt;
  return message;
}

std::string encode_peer_urls_message(const std::vector<std::string>& urls) {
  return raft::encode_peer_urls(urls);
}

std::optional<std::vector<std::string>> decode_peer_urls_message(const ComponentMessage& received) {
  return received.is_response ? std::nullopt : raft::decode_peer_urls(received.body);
}

}  // namespace kv
