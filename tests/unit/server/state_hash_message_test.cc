#include <gtest/gtest.h>

#include "libkv/server/component_message.h"
#include "libraft/base/bytes.h"

namespace kv {
namespace {

std::string whole_message(const StateHashMessage& message) {
  return encode_component_message(
      {.kind = ComponentMessageKind::kStateHashes, .body = encode_state_hash_message(message)});
}
std::optional<StateHashMessage> read_message(const std::string& bytes) {
  return decode_state_hash_message(*decode_component_message(bytes));
}

/// Decodes the message as the first release does, which does not know the hash version.
bool first_release_accepts(const std::string& bytes) {
  raft::ByteReader reader(bytes);
  if (reader.u8() != 1 || reader.u8() != 5) return false;
  reader.u64();
  const std::uint64_t count = reader.varint();
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    reader.u64();
    reader.u64();
  }
  return count <= 64 && reader.done();
}

const std::string kMessageOfFirstRelease("\x01\x05\x07\0\0\0\0\0\0\0\x01\x20\0\0\0\0\0\0\0\x11\0\0\0\0\0\0\0",
                                         27);
const StateHashMessage kNote{
    .incarnation = 7, .state_hashes = {{.index = raft::Index(32), .hash = 0x11}}, .hash_version = 1};

TEST(StateHashMessage, EncodesTheExamplesInFormatMdAndRejectsOtherBytes) {
  EXPECT_EQ(whole_message(kNote), kMessageOfFirstRelease);
  StateHashMessage message = kNote;
  message.hash_version = 2;
  const std::string bytes = whole_message(message);
  EXPECT_EQ(bytes, kMessageOfFirstRelease + "\x02");
  EXPECT_EQ(read_message(bytes), message);
  for (std::size_t size = 2; size < kMessageOfFirstRelease.size(); ++size) {
    EXPECT_FALSE(read_message(bytes.substr(0, size))) << size;
  }
  EXPECT_FALSE(read_message(bytes + "x"));
  EXPECT_FALSE(read_message(kMessageOfFirstRelease + "\x01")) << "the first version is not named";
  EXPECT_FALSE(read_message(kMessageOfFirstRelease + std::string("\0", 1)));
  EXPECT_FALSE(read_message(kMessageOfFirstRelease + "\xff\xff\xff\xff\x1f")) << "above 32 bits";
  EXPECT_FALSE(read_message("\x01\x85" + kMessageOfFirstRelease.substr(2)))
      << "an answer to what nobody asks";
  message.state_hashes.resize(kMessageStateHashesMax + 1);
  EXPECT_FALSE(read_message(whole_message(message)));
}

TEST(StateHashMessage, TheDefaultHashVersionIs1) {
  EXPECT_EQ(read_message(kMessageOfFirstRelease), kNote);
}

TEST(StateHashMessage, TheFirstReleaseOnlyAcceptsHashVersion1) {
  EXPECT_TRUE(first_release_accepts(whole_message(kNote)));
  StateHashMessage message = kNote;
  message.hash_version = 2;
  EXPECT_FALSE(first_release_accepts(whole_message(message)));
}

TEST(PeerUrlsMessage, EncodesTheUrlsExampleInFormatMdAndRejectsOtherBytes) {
  using Urls = std::vector<std::string>;
  const std::string bytes = encode_component_message(
      {.kind = ComponentMessageKind::kPeerUrls, .body = encode_peer_urls_message({"http://b:1"})});
  EXPECT_EQ(bytes, std::string("\x01\x06\x01\x0ahttp://b:1"));
  const auto decoded = [](const std::string& body) {
    return decode_peer_urls_message({.kind = ComponentMessageKind::kPeerUrls, .body = body});
  };
  EXPECT_EQ(decoded(bytes.substr(2)), Urls{"http://b:1"});
  for (std::size_t size = 2; size < bytes.size(); ++size) EXPECT_FALSE(decoded(bytes.substr(2, size - 2)));
  EXPECT_FALSE(decoded(bytes.substr(2) + "x"));
  EXPECT_FALSE(decoded(std::string(1, '\0')));
  EXPECT_FALSE(decoded(encode_peer_urls_message({std::string(kPeerUrlBytesMax + 1, 'a')})));
  EXPECT_FALSE(decoded(encode_peer_urls_message({"http://b:1\nevent=forged"})));
  EXPECT_EQ(decoded(encode_peer_urls_message(Urls(100, "u")))->size(), kPeerUrlsMax);
}

}  // namespace
}  // namespace kv
