#include "libraft/base/result.h"

#include <gtest/gtest.h>

#include "libraft/base/check.h"

namespace raft {
namespace {

Result<int> half(int number) {
  if (number % 2 != 0) return fail(ErrorCode::kInvalidArgument, "half", "odd number");
  return number / 2;
}

Result<int> quarter(int number) {
  ASSIGN_OR_RETURN(const int once, half(number));
  return half(once);
}

Result<void> must_be_even(int number) {
  RETURN_IF_ERROR(half(number));
  return {};
}

constexpr bool can_be_compared_and_unpacked() {
  // The texts are long, because libstdc++ 12 has no short strings in constant expressions.
  Error error{ErrorCode::kIo, "/var/lib/kvd/member", "only a part was written"};
  auto& [code, where, what] = error;
  static_assert(noexcept(error == error));
  return error == Error{code, where, what} && error != Error{ErrorCode::kTimeout, where, what};
}
static_assert(can_be_compared_and_unpacked());

TEST(Error, IsUnpackedAndComparedWithoutItsCause) {
  Error error{ErrorCode::kIo, "file", "lacking", Cause::kNoDescriptor};
  EXPECT_EQ(error, (Error{ErrorCode::kIo, "file", "lacking"}));
  auto& [code, where, what] = error;
  what = "changed";
  EXPECT_EQ(error.text(), "file: changed");
  const auto [same_code, same_where, same_what] = error;
  static_assert(std::is_same_v<decltype(same_where), const std::string>);
  EXPECT_EQ(std::tie(same_code, same_where, same_what), std::tie(code, where, what));
  auto [last_code, last_where, last_what] = half(1).error();
  EXPECT_EQ((Error{last_code, last_where, last_what}), half(1).error());
}

TEST(Result, CarriesAValueThrough) {
  EXPECT_EQ(*quarter(8), 2);
}

TEST(Result, CarriesAnErrorThroughWithItsPlace) {
  const auto result = quarter(6);
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(result.error().text(), "half: odd number");
  EXPECT_FALSE(must_be_even(3));
  EXPECT_TRUE(must_be_even(4));
}

TEST(CheckDeathTest, NamesTheConditionAndThePlace) {
  EXPECT_DEATH(RAFT_CHECK(1 + 1 == 3), "result_test.cc:[0-9]+: check failed: 1 \\+ 1 == 3");
}

}  // namespace
}  // namespace raft
