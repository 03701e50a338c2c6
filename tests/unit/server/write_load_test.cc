#include "libkv/server/space/write_load.h"

#include <gtest/gtest.h>

namespace kv {
namespace {

class WriteLoadTest : public ::testing::Test {
 protected:
  /// Lets one interval pass, in which the member writes at this rate.
  bool is_high_after(std::uint64_t bytes_per_second) {
    now_ += WriteLoad::kInterval;
    written_ += bytes_per_second / 4;
    return load_.is_high(now_, written_);
  }

  WriteLoad load_{{.bytes = 3'000, .bytes_per_second = 4'000}};
  WriteLoad::Clock::time_point now_;
  std::uint64_t written_ = 0;
};

TEST_F(WriteLoadTest, IsHighAfterEnoughBytesAtTheRateWithoutAPause) {
  for (int i = 0; i < 100; ++i) EXPECT_FALSE(is_high_after(i % 3 == 2 ? 3'900 : 4'000));
  EXPECT_FALSE(is_high_after(4'000));
  EXPECT_TRUE(is_high_after(4'000));
}

TEST_F(WriteLoadTest, EndsBelowHalfOfTheRate) {
  EXPECT_TRUE(is_high_after(12'000));
  EXPECT_TRUE(is_high_after(2'000));
  EXPECT_TRUE(load_.is_high(now_ + WriteLoad::kInterval / 2, written_)) << "the interval has not ended";
  EXPECT_FALSE(is_high_after(1'900));
  EXPECT_FALSE(is_high_after(4'000));
}

TEST_F(WriteLoadTest, TheCountOfANewStateBeginsAtZero) {
  EXPECT_TRUE(is_high_after(12'000));
  written_ = 0;
  EXPECT_FALSE(is_high_after(100));
}

}  // namespace
}  // namespace kv
