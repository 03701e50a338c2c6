// Which users may send requests, and which keys they may access.
#include <gtest/gtest.h>

#include "libkv/auth/auth_table.h"

namespace kv::permissions_test {
namespace {

using namespace std::string_literals;

constexpr auto kRead = PermissionType::kRead;
constexpr auto kWrite = PermissionType::kWrite;

class Permissions : public ::testing::Test {
 protected:
  Permissions() {
    for (const auto* user : {"root", "alice"}) EXPECT_TRUE(table_.add_user({.name = user}));
    EXPECT_TRUE(table_.grant_role("root", "root"));
    for (const auto* role : {"one", "two"}) {
      EXPECT_TRUE(table_.add_role(role));
      EXPECT_TRUE(table_.grant_role("alice", role));
    }
    EXPECT_TRUE(table_.enable());
  }
  void grant(const std::string& role, PermissionType type, const std::string& key,
             const std::string& range_end = "") {
    EXPECT_TRUE(table_.grant_permission(role, {type, key, range_end}));
  }
  bool reads(const std::string& key, const std::string& range_end = "", const std::string& user = "alice") {
    return !table_.check_permission({.user = user, .revision = table_.revision()}, kRead, key, range_end);
  }
  bool writes(const std::string& key, const std::string& range_end = "") {
    return !table_.check_permission({.user = "alice", .revision = table_.revision()}, kWrite, key, range_end);
  }

  AuthTable table_;
};

TEST_F(Permissions, NothingIsAllowedWithoutAPermission) {
  EXPECT_FALSE(reads("a"));
  EXPECT_EQ(table_.check_permission({.user = "alice", .revision = 1}, kRead, "a", ""),
            KvError::kPermissionDenied);
}

TEST_F(Permissions, APermissionForAKeyDoesNotAllowARange) {
  grant("one", kRead, "b");
  EXPECT_TRUE(reads("b"));
  EXPECT_TRUE(reads("b", "b\0"s));
  EXPECT_FALSE(reads("b", "c"));
  EXPECT_FALSE(reads("b", "\0"s))
      << "permission for a key does not allow an open range (GHSA-xg4h-6gfc-h4m8)";
  EXPECT_FALSE(reads("ba"));
  EXPECT_FALSE(reads("a"));
}

TEST_F(Permissions, ARangeIsAllowedOnlyIfAllOfItIsCovered) {
  grant("one", kRead, "b", "d");
  for (const auto& [key, end] :
       {std::pair{"b"s, "d"s}, {"b"s, "c"s}, {"c"s, "d"s}, {"c"s, ""s}, {"bz"s, "c"s}}) {
    EXPECT_TRUE(reads(key, end)) << key << " " << end;
  }
  for (const auto& [key, end] :
       {std::pair{"a"s, "c"s}, {"b"s, "d\0"s}, {"c"s, "e"s}, {"d"s, ""s}, {"e"s, "f"s}}) {
    EXPECT_FALSE(reads(key, end)) << key << " " << end;
  }
}

TEST_F(Permissions, OnlyAnOpenPermissionCoversAnOpenRange) {
  grant("one", kRead, "b", "\xff\xff\xff");
  EXPECT_FALSE(reads("b", "\0"s));
  grant("one", kRead, "b", "\0"s);
  EXPECT_TRUE(reads("b", "\0"s));
  EXPECT_TRUE(reads("\xff\xff\xff\xff"));
  EXPECT_FALSE(reads("a", "\0"s));
}

TEST_F(Permissions, AdjacentRangesOfSeveralRolesAreCombined) {
  grant("one", kRead, "a", "c");
  grant("two", kRead, "c", "e");
  grant("one", kRead, "e", "g");
  EXPECT_TRUE(reads("a", "g"));
  EXPECT_FALSE(reads("a", "g\0"s));
  EXPECT_TRUE(table_.revoke_permission("two", "c", "e").has_value());
  EXPECT_FALSE(reads("a", "g")) << "the ranges are not adjacent";
  grant("two", kRead, "g", "\0"s);
  EXPECT_TRUE(reads("e", "\0"s));
}

TEST_F(Permissions, OverlappingRangesOfSeveralRolesAreCombined) {
  grant("one", kRead, "a", "d");
  grant("two", kRead, "b", "z");
  EXPECT_TRUE(reads("a", "z"));
}

TEST_F(Permissions, OnlyTheRolesOfTheUserCountWhereverTheyAreAmongTheOthers) {
  for (const auto* role : {"a", "b", "c", "d", "e", "f", "z"}) {
    ASSERT_TRUE(table_.add_role(role));
    grant(role, kRead, role);
  }
  for (const auto* role : {"a", "b", "d", "z"}) ASSERT_TRUE(table_.grant_role("alice", role));
  for (const auto* key : {"a", "b", "d", "z"}) EXPECT_TRUE(reads(key)) << key;
  for (const auto* key : {"c", "e", "f"}) EXPECT_FALSE(reads(key)) << key;
}

TEST_F(Permissions, PermissionToReadDoesNotAllowWriting) {
  grant("one", kRead, "r");
  grant("one", kWrite, "w");
  grant("two", PermissionType::kReadWrite, "b");
  EXPECT_TRUE(reads("r"));
  EXPECT_FALSE(writes("r"));
  EXPECT_TRUE(writes("w"));
  EXPECT_FALSE(reads("w"));
  EXPECT_TRUE(reads("b") && writes("b"));
}

TEST_F(Permissions, AnEmptyRangeNeedsPermissionForItsKey) {
  grant("one", kRead, "b", "d");
  EXPECT_TRUE(reads("c", "b"));
  EXPECT_FALSE(reads("z", "b"));
}

TEST_F(Permissions, RootMayDoEverythingAndAnUnknownUserNothing) {
  EXPECT_TRUE(reads("anything", "\0"s, "root"));
  EXPECT_FALSE(reads("anything", "", "nobody"));
  EXPECT_TRUE(table_.grant_role("alice", "root").has_value());
  EXPECT_TRUE(reads("anything", "\0"s));
}

TEST_F(Permissions, EverythingIsAllowedWhileAuthenticationIsOff) {
  table_.disable();
  EXPECT_TRUE(reads("anything", "\0"s, "nobody"));
  EXPECT_EQ(table_.check_principal(std::nullopt), std::nullopt);
  EXPECT_EQ(table_.check_admin(std::nullopt), std::nullopt);
}

TEST_F(Permissions, ARequestNeedsAUserAndTheCurrentAuthRevision) {
  EXPECT_EQ(table_.check_principal(std::nullopt), KvError::kUserEmpty);
  EXPECT_EQ(table_.check_principal(Principal{}), KvError::kUserEmpty);
  EXPECT_EQ(table_.check_principal(Principal{"alice", table_.revision()}), std::nullopt);
  EXPECT_EQ(table_.check_principal(Principal{"alice", table_.revision() - 1}), KvError::kAuthOldRevision);
  grant("one", kRead, "k");
  EXPECT_EQ(table_.check_principal(Principal{"alice", table_.revision() - 1}), KvError::kAuthOldRevision);
}

TEST_F(Permissions, OnlyUsersWithTheRoleRootAreAdministrators) {
  EXPECT_EQ(table_.check_admin(std::nullopt), KvError::kUserEmpty);
  EXPECT_EQ(table_.check_admin(Principal{"root", 1}), std::nullopt) << "the auth revision is not checked";
  EXPECT_EQ(table_.check_admin(Principal{"alice", table_.revision()}), KvError::kPermissionDenied);
  EXPECT_EQ(table_.check_admin(Principal{"gone", table_.revision()}), KvError::kUserNotFound);
}

}  // namespace
}  // namespace kv::permissions_test
