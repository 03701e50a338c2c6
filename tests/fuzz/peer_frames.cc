#include <algorithm>

#include "libkv/server/component_message.h"
#include "libraft/base/check.h"
#include "libraft/net/codec.h"
#include "libraft/net/frame.h"
#include "libraft/net/handshake.h"
#include "tests/fuzz/target.h"
#include "tests/unit/net/sample_messages.h"

namespace fuzz {
namespace {

void parse_peer_body(std::string_view body) {
  static_cast<void>(raft::decode_hello(body));
  static_cast<void>(raft::decode_refusal(body));
  static_cast<void>(raft::decode_ping(body));
  std::vector<raft::Message> messages;
  static_cast<void>(raft::decode_messages(body, messages));
  for (const raft::Message& message : messages) {
    std::string encoded;
    raft::encode(message, encoded);
    RAFT_CHECK(encoded.size() == raft::encoded_size(message));
  }
}

void parse_peer_stream(std::string_view input) {
  raft::FrameReader reader(raft::kFrameBodyBytesMax);
  while (!input.empty()) {
    const auto free = reader.prepare();
    const std::size_t count = std::min(free.size(), input.size());
    std::copy_n(input.data(), count, free.data());
    reader.commit(count);
    input.remove_prefix(count);
    for (;;) {
      const auto frame = reader.next();
      if (!frame) return;
      if (!*frame) break;
      parse_peer_body((*frame)->body);
    }
  }
}

/// The messages that members send to each other within a PeerMessage.
void parse_component_message(std::string_view input) {
  const auto message = kv::decode_component_message(input);
  if (!message) return;
  static_cast<void>(kv::decode_lease_message(*message));
  static_cast<void>(kv::decode_version_message(*message));
  static_cast<void>(kv::decode_promotion_message(*message));
  static_cast<void>(kv::decode_state_hash_message(*message));
  static_cast<void>(kv::decode_peer_urls_message(*message));
}

}  // namespace

/// What members send to each other. Bodies are also parsed without their frames, because most changes are
/// detected by the checksum of the frame.
const Target kPeerFrames{
    .name = "peer_frames",
    .parse =
        [](std::string_view input) {
          parse_peer_stream(input);
          parse_peer_body(input);
          parse_component_message(input);
        },
    .corpus =
        [] {
          std::vector<std::string> corpus{
              raft::hello_frame({.cluster_id = 1, .sender = raft::NodeId(2), .receiver = raft::NodeId(3)}),
              raft::refusal_frame({raft::RefusalCode::kCluster, "another cluster"}),
              kv::encode_component_message(
                  {.kind = kv::ComponentMessageKind::kPeerUrls,
                   .body = kv::encode_peer_urls_message({"http://a:1", "http://b:1"})}),
              kv::encode_component_message(
                  {.kind = kv::ComponentMessageKind::kStateHashes,
                   .body = kv::encode_state_hash_message(
                       {.incarnation = 1, .state_hashes = {{.hash = 1}, {.hash = 2}}})})};
          std::string all;
          for (const raft::Message& message : raft::sample_messages()) {
            std::string body;
            raft::encode(message, body);
            if (body.size() > 1000) continue;
            all += body;
            corpus.push_back(std::move(body));
          }
          std::string frame;
          raft::begin_frame(frame);
          frame += all;
          raft::finish_frame(frame, raft::FrameType::kMessages);
          corpus.push_back(frame);
          return corpus;
        },
};

}  // namespace fuzz
