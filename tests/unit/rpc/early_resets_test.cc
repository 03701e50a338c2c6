#include "libkv/rpc/http2/early_resets.h"

#include <gtest/gtest.h>

#include <random>

#include "tests/unit/rpc/raw_socket.h"
#include "tests/unit/rpc/support.h"

namespace kv::rpc::test::early_resets_test {
namespace {

TEST(EarlyResets, OnlyTheirTypeChangesHoweverTheInputIsDivided) {
  for (unsigned seed = 0; seed < 200; ++seed) {
    std::mt19937 random(seed);
    std::string input = h2_preface();
    std::string expected = input;
    for (std::uint32_t i = 0, opened = 0; i < 50; ++i) {
      const auto type = static_cast<std::uint8_t>(random() % 5);
      const auto stream = static_cast<std::uint32_t>(random() % (opened + 5));
      const std::string payload(random() % 20, static_cast<char>(kReset));
      input += h2_frame(type, 0, stream, payload);
      expected += h2_frame(type == kReset && stream > opened ? 0x7f : type, 0, stream, payload);
      if (type == kHeaders) opened = std::max(opened, stream);
    }
    EarlyResetFilter filter;
    std::string output;
    for (std::size_t at = 0, size = 0; at < input.size(); at += size) {
      size = random() % (2 + seed);
      filter.pass(std::string_view(input).substr(at, size), [&](std::string_view part) { output += part; });
    }
    ASSERT_EQ(output, expected) << "seed " << seed;
  }
}

TEST(EarlyResets, DoNotEndTheConnection) {
  TestServer server;
  RawSocket socket(server.port);
  const std::string message("\0\0\0\0\2ok", 7);
  socket.send(h2_preface() + h2_frame(kReset, 0, 1, std::string("\0\0\0\x08", 4)) +
              h2_call(3, "/test.Echo/Unary") + h2_frame(kData, kEndStream, 3, message));
  EXPECT_TRUE(socket.read_until(message));
}

}  // namespace
}  // namespace kv::rpc::test::early_resets_test
