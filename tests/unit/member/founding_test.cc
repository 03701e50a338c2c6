// The file and the messages with which the initial members found a cluster (libraft/cluster/FORMAT.md).
#include <gtest/gtest.h>

#include <fstream>
#include <iterator>

#include "libkv/directory/member_files.h"
#include "libkv/member/cluster_config.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "libraft/lifecycle/bootstrap_messages.h"
#include "tests/support/temporary_directory.h"

namespace kv::member {
namespace {

using raft::BootstrapFile;
using raft::BootstrapRequest;
using raft::BootstrapResponse;
using raft::NodeId;
using raft::testing::TemporaryDirectory;

const raft::Bootstrapper kFirst{.member = NodeId(0xa), .nonce = 0x11};
const raft::Bootstrapper kSecond{.member = NodeId(0xb), .nonce = 0x22};

/// The example in libraft/cluster/FORMAT.md.
BootstrapFile sample_file() {
  return {.options = 0x33,
          .members = {{.id = kFirst.member, .peer_urls = {"http://a:1"}}},
          .state = {.self = kFirst, .bootstrappers = {kFirst}}};
}

std::string content(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

TEST(Formats, PrecedeTheListOfMembers) {
  const std::string list = raft::encode_member_list(member_codec(), 0xc1, sample_file().members);
  const std::string bytes = encode_formats(9) + list;
  EXPECT_EQ(bytes.substr(0, 6), std::string("\x04\x09\0\0\0\0", 6));
  const auto decoded = decode_formats(bytes, 0xc1);
  ASSERT_TRUE(decoded);
  EXPECT_EQ(*decoded, 9U);
  EXPECT_FALSE(decode_formats(bytes, 0xc2));
  EXPECT_FALSE(decode_formats(list, 0xc1));
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(decode_formats(bytes.substr(0, size), 0xc1)) << size;
}

TEST(BootstrapFile, IsReadAsItWasWritten) {
  const TemporaryDirectory directory;
  ASSERT_TRUE(MemberFiles(DataDirectory(directory.path())).prepare());
  EXPECT_FALSE(read_bootstrap_file(MemberFiles(directory.path())).value());
  ASSERT_TRUE(write_bootstrap_file(MemberFiles(directory.path()), sample_file()));
  EXPECT_EQ(read_bootstrap_file(MemberFiles(directory.path())).value(), sample_file());
  EXPECT_EQ(content(directory.path() + "/member/snap/db/founding"),
            "kvd founding, format 1\n"
            "options 0000000000000033\n"
            "self 000000000000000a 0000000000000011\n"
            "member 000000000000000a http://a:1\n"
            "founder 000000000000000a 0000000000000011\n"
            "checksum dbc5b73c2e668733\n");
  BootstrapFile two = sample_file();
  two.members.push_back({.id = kSecond.member, .peer_urls = {"http://b:1", "http://b:2"}});
  two.state.bootstrappers.push_back(kSecond);
  ASSERT_TRUE(write_bootstrap_file(MemberFiles(directory.path()), two));
  EXPECT_EQ(read_bootstrap_file(MemberFiles(directory.path())).value(), two);
}

TEST(BootstrapFile, IsIgnoredIfItIsDamaged) {
  const TemporaryDirectory directory;
  ASSERT_TRUE(MemberFiles(DataDirectory(directory.path())).prepare());
  const std::string path = directory.path() + "/member/snap/db/founding";
  ASSERT_TRUE(write_bootstrap_file(MemberFiles(directory.path()), sample_file()));
  const std::string whole = content(path);
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::ofstream(path, std::ios::binary) << whole.substr(0, at);
    ASSERT_FALSE(read_bootstrap_file(MemberFiles(directory.path())).value()) << at;
    std::string changed = whole;
    changed[at] = static_cast<char>(changed[at] ^ 1);
    std::ofstream(path, std::ios::binary) << changed;
    ASSERT_FALSE(read_bootstrap_file(MemberFiles(directory.path())).value()) << at;
  }
}

TEST(FoundingMessage, ARequestIsEncodedAsDocumented) {
  BootstrapRequest request{.sender = kFirst, .ready = 5, .replaces = NodeId(7)};
  const std::string bytes = raft::encode_bootstrap_request(request);
  EXPECT_EQ(bytes, std::string("\x01"
                               "\x0a\0\0\0\0\0\0\0\x11\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0",
                               33));
  EXPECT_EQ(raft::decode_bootstrap_request(bytes), request);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(raft::decode_bootstrap_request(bytes.substr(0, size)));
  EXPECT_FALSE(raft::decode_bootstrap_request(bytes + "x"));
  EXPECT_FALSE(raft::decode_bootstrap_request("\x02" + bytes.substr(1)));
  request.replaces.reset();
  EXPECT_EQ(raft::decode_bootstrap_request(raft::encode_bootstrap_request(request)), request);
}

TEST(FoundingMessage, AResponseIsEncodedAsDocumented) {
  const BootstrapResponse waiting{.report = {.sender = kFirst, .bootstrappers = {kFirst}},
                                  .token = "t",
                                  .initial_cluster = "a=http://a:1"};
  const std::string bytes = raft::encode_bootstrap_response(waiting);
  EXPECT_EQ(bytes, std::string("\x02\0\0\0\0\0\0\0\0\x0a\0\0\0\0\0\0\0\x11\0\0\0\0\0\0\0"
                               "\x01\x0a\0\0\0\0\0\0\0\x11\0\0\0\0\0\0\0",
                               42) +
                       std::string("\x01t\x0c"
                                   "a=http://a:1\0\0",
                                   17));
  EXPECT_EQ(raft::decode_bootstrap_response(bytes), waiting);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(raft::decode_bootstrap_response(bytes.substr(0, size))) << size;
  EXPECT_FALSE(raft::decode_bootstrap_response(bytes + "x"));
  const BootstrapResponse founded{
      .report = {.cluster = 9, .sender = kSecond, .bootstrappers = {kFirst, kSecond}},
      .member_list = "members",
      .replacement = "in progress"};
  EXPECT_EQ(raft::decode_bootstrap_response(raft::encode_bootstrap_response(founded)), founded);
}

TEST(FoundingMessage, AnotherFormatIsRejected) {
  for (const char format : {'\x01', '\x03'}) {
    const auto response = raft::decode_bootstrap_response(format + std::string("\x09\0\0\0\0\0\0\0\0", 9));
    ASSERT_FALSE(response);
    EXPECT_EQ(response.error().code, raft::ErrorCode::kMismatch);
  }
}

}  // namespace
}  // namespace kv::member
