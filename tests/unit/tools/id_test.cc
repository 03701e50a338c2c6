#include "tools/common/cluster/id.h"

#include <gtest/gtest.h>

#include <random>
#include <string>

namespace tools {
namespace {

TEST(ParseId, ReadsAllPrintedForms) {
  for (unsigned seed = 0; seed < 1000; ++seed) {
    SCOPED_TRACE(seed);
    const std::uint64_t size = std::mt19937_64(seed)() >> (1 + seed % 63);
    EXPECT_EQ(parse_id("-" + raft::format_hex(size, 15)), 0 - size);
    for (const std::uint64_t id : {size, 0 - size}) {
      const std::string decimal = std::to_string(static_cast<std::int64_t>(id));
      EXPECT_EQ(parse_id(raft::format_hex(id, seed % 18)), id);
      EXPECT_EQ(parse_id("0x" + raft::format_hex(id)), id);
      EXPECT_EQ(parse_id("dec:" + decimal), id);
      if (size < 10'000'000'000'000'000) continue;
      EXPECT_EQ(parse_id(decimal), id);
      EXPECT_EQ(parse_id(std::to_string(id)), id);
    }
  }
}

TEST(ParseId, RefusesOtherText) {
  for (const char* text : {"", "-", "0x", "dec:", "dec:a", "--5", " 5", "1ffffffffffffffff",
                           "-8000000000000001", "18446744073709551616", "0x10000000000000000"})
    EXPECT_FALSE(parse_id(text)) << text;
}

}  // namespace
}  // namespace tools
