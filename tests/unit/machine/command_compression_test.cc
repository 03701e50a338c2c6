#include "libkv/machine/encoding/command_compression.h"

#include <gtest/gtest.h>

#include <random>

#include "libkv/machine/command.h"

namespace kv {
namespace {

std::string partly_random_put(std::size_t bytes, std::size_t random_bytes) {
  std::mt19937_64 random(bytes);
  std::string value(bytes, 'v');
  for (std::size_t i = 0; i < random_bytes; ++i) value[i] = static_cast<char>(random());
  const SessionTag session{.session = {.opened_index = 5, .nonce = 6}, .sequence = 3, .acknowledged = 2};
  return encode_command(raft::NodeId(1), 2, PutOp{.key = "key", .value = value}, session,
                        Principal{.user = "user", .revision = 3}, raft::Term(4));
}

std::string after_compression(std::string command) {
  compress_command(command);
  return command;
}

TEST(CommandCompression, KeepsTheMeaningAndAQuarterOfTheSize) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    const std::size_t bytes = 1 + random() % (seed % 2 == 0 ? 2000 : 70000);
    std::string plain = partly_random_put(bytes, random() % bytes);
    std::string compressed = after_compression(plain);
    EXPECT_LE(compressed.size(), plain.size());
    EXPECT_GE(compressed.size(), plain.size() / 4);
    set_term(plain, raft::Term(9));
    set_term(compressed, raft::Term(9));
    EXPECT_TRUE(decode_command(compressed).value() == decode_command(plain).value());
  }
}

TEST(CommandCompression, IsOnlyUsedWhereItPays) {
  EXPECT_LT(after_compression(partly_random_put(4096, 2048)).size(), 2300U);
  for (const auto& plain :
       {partly_random_put(900, 0), partly_random_put(4096, 4000), partly_random_put(66000, 0)})
    EXPECT_EQ(after_compression(plain), plain);
}

TEST(CommandCompression, RejectsMissingAndTrailingBytes) {
  for (const std::size_t random_bytes : {0U, 600U}) {
    const std::string command = after_compression(partly_random_put(1200, random_bytes));
    for (std::size_t size = 0; size < command.size(); ++size)
      EXPECT_FALSE(decode_command(command.substr(0, size))) << size;
    EXPECT_FALSE(decode_command(command + '\xff'));
  }
}

TEST(CommandCompression, RejectsAWrongSize) {
  const std::string body = compress_body(partly_random_put(1200, 600)).value_or("");
  ASSERT_TRUE(decompress_body(body));
  for (const int error : {-1, 1}) {
    std::string wrong = body;
    wrong[1] = static_cast<char>(wrong[1] + error);
    EXPECT_FALSE(decompress_body(wrong));
  }
  EXPECT_FALSE(decompress_body("\xff\xff\xff\xff\x7f" + body.substr(2)));
}

}  // namespace
}  // namespace kv
