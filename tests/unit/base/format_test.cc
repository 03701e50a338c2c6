#include "libraft/base/format.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace raft {
namespace {

TEST(Formatted, TakesTextsAndNumbers) {
  const std::string file = "log/7";
  EXPECT_EQ(formatted("{} {} {}: {} of {:.1f}{}", "in", file, std::string_view("at"), -3, 2.25F * 2, '%'),
            "in log/7 at: -3 of 4.5%");
  EXPECT_EQ(formatted("nothing to insert"), "nothing to insert");
}

TEST(Formatted, PrintsTheValueOfAStrongType) {
  using Id = Strong<std::uint64_t, struct IdTag>;
  EXPECT_EQ(formatted("{0} is {0:04x}, not {1}", Id(255), Id(UINT64_MAX)),
            "255 is 00ff, not 18446744073709551615");
}

TEST(Formatted, LeavesTheBytesOfAnArgumentAsTheyAre) {
  using namespace std::string_literals;
  EXPECT_EQ(formatted("key {}.", "{}\0\xff{0}"s), "key {}\0\xff{0}."s);
}

}  // namespace
}  // namespace raft
