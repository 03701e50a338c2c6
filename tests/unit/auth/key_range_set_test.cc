#include "libkv/auth/key_range_set.h"

#include <gtest/gtest.h>

namespace kv::key_range_set_test {
namespace {

using namespace std::string_literals;

constexpr auto kRead = PermissionType::kRead;
constexpr auto kWrite = PermissionType::kWrite;
constexpr auto kBoth = PermissionType::kReadWrite;

/// Returns the end of the range that contains `key`, "endless" if it has no end, or "nowhere" if there is no
/// such range.
std::string reached(const KeyRangeSet& ranges, std::string_view key) {
  KeyEnd end;
  if (!ranges.find_end(key, end)) return "nowhere";
  return end ? std::string(*end) : "endless";
}

TEST(KeyRangeSet, IsEmptyWithoutPermissions) {
  EXPECT_EQ(reached(KeyRangeSet(), "a"), "nowhere");
  EXPECT_EQ(reached(KeyRangeSet({}, kRead), ""), "nowhere");
}

TEST(KeyRangeSet, ASingleKeyDoesNotIncludeOtherKeys) {
  const KeyRangeSet ranges({{kRead, "b", ""}}, kRead);
  EXPECT_EQ(reached(ranges, "b"), "b\0"s);
  for (const auto& other : {"a"s, "b\0"s, "ba"s, "c"s, ""s}) EXPECT_EQ(reached(ranges, other), "nowhere");
}

TEST(KeyRangeSet, ARangeDoesNotIncludeItsEnd) {
  const KeyRangeSet ranges({{kRead, "b", "d"}}, kRead);
  for (const auto& inside : {"b"s, "b\0"s, "c"s, "czzz"s}) EXPECT_EQ(reached(ranges, inside), "d");
  for (const auto& outside : {"a"s, "azzz"s, "d"s, "e"s}) EXPECT_EQ(reached(ranges, outside), "nowhere");
}

TEST(KeyRangeSet, AnOpenRangeHasNoEnd) {
  const KeyRangeSet ranges({{kRead, "b", "\0"s}}, kRead);
  EXPECT_EQ(reached(ranges, "b"), "endless");
  EXPECT_EQ(reached(ranges, "\xff\xff"), "endless");
  EXPECT_EQ(reached(ranges, "a"), "nowhere");
}

TEST(KeyRangeSet, AdjacentAndOverlappingRangesAreMerged) {
  const KeyRangeSet ranges({{kRead, "a", "c"}, {kRead, "b", "d"}, {kRead, "d", "f"}, {kRead, "g", "h"}},
                           kRead);
  EXPECT_EQ(reached(ranges, "a"), "f");
  EXPECT_EQ(reached(ranges, "f"), "nowhere");
  EXPECT_EQ(reached(ranges, "g"), "h");
}

TEST(KeyRangeSet, AKeyAndTheRangeAfterItAreMerged) {
  const KeyRangeSet ranges({{kRead, "a", ""}, {kRead, "a\0"s, "c"}}, kRead);
  EXPECT_EQ(reached(ranges, "a"), "c");
}

TEST(KeyRangeSet, ARangeInsideAnotherHasNoEffect) {
  const KeyRangeSet ranges({{kRead, "a", "z"}, {kRead, "b", "c"}, {kRead, "c", ""}}, kRead);
  EXPECT_EQ(reached(ranges, "y"), "z");
  const KeyRangeSet unbounded({{kRead, "a", "\0"s}, {kRead, "b", "c"}}, kRead);
  EXPECT_EQ(reached(unbounded, "d"), "endless");
}

TEST(KeyRangeSet, UsesOnlyPermissionsOfTheGivenType) {
  const std::vector<Permission> mixed{{kRead, "a", "b"}, {kWrite, "b", "c"}, {kBoth, "c", "d"}};
  const KeyRangeSet readable(mixed, kRead);
  const KeyRangeSet writable(mixed, kWrite);
  EXPECT_EQ(reached(readable, "a"), "b");
  EXPECT_EQ(reached(readable, "b"), "nowhere");
  EXPECT_EQ(reached(readable, "c"), "d");
  EXPECT_EQ(reached(writable, "a"), "nowhere");
  EXPECT_EQ(reached(writable, "b"), "d");
}

TEST(KeyRangeSet, AnEmptyRangeIncludesNoKeys) {
  EXPECT_EQ(reached(KeyRangeSet({{kRead, "b", "a"}}, kRead), "b"), "nowhere");
  EXPECT_EQ(reached(KeyRangeSet({{kRead, "b", "b"}}, kRead), "b"), "nowhere");
}

}  // namespace
}  // namespace kv::key_range_set_test
