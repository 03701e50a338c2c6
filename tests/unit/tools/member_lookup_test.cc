#include "tools/kvctl/cluster/member_lookup.h"

#include <gtest/gtest.h>

namespace tools::kvctl {
namespace {

constexpr std::uint64_t kFirst = 0x8211f1d0f64f3269;
constexpr std::uint64_t kSecond = 0x91bc3c398fb3c146;

etcdserverpb::MemberListResponse members(
    const std::vector<std::pair<std::uint64_t, std::string>>& ids_and_names) {
  etcdserverpb::MemberListResponse response;
  for (const auto& [id, name] : ids_and_names) {
    auto& member = *response.add_members();
    member.set_id(id);
    member.set_name(name);
  }
  return response;
}

const etcdserverpb::MemberListResponse kTwo = members({{kFirst, "a"}, {kSecond, "b"}});

TEST(MemberLookup, FindsNamesAndIds) {
  for (const char* text : {"b", "91bc3c398fb3c146", "91BC3C398FB3C146", "10501334649042878790"}) {
    const auto found = find_member(kTwo, text);
    ASSERT_TRUE(found) << found.error().text;
    EXPECT_EQ(found->id(), kSecond) << text;
  }
}

TEST(MemberLookup, FindsAnIdThatWasRoundedToADouble) {
  // As printed by jq 1.6.
  EXPECT_EQ(find_member(kTwo, "10501334649042878000")->id(), kSecond);
}

TEST(MemberLookup, RefusesAnAmbiguousRoundedId) {
  const auto close = members({{kFirst, "a"}, {kFirst + 1, "b"}});
  const auto found = find_member(close, std::to_string(kFirst));
  ASSERT_FALSE(found);
  EXPECT_EQ(found.error().exit, kExitUsage);
}

TEST(MemberLookup, ListsAllMatchesOfAnAmbiguousName) {
  const auto same = members({{kFirst, "a"}, {kSecond, "a"}, {0xc, "c"}, {0xd, "b"}});
  EXPECT_EQ(find_member(same, "a").error(),
            (Failure{kExitUsage,
                     "\"a\" matches 2 members: a (8211f1d0f64f3269), a (91bc3c398fb3c146); use a complete ID "
                     "or another name"}));
  const auto id_as_name = members({{kFirst, "d"}, {0xd, "b"}});
  EXPECT_EQ(find_member(id_as_name, "d").error().exit, kExitUsage);
  EXPECT_EQ(find_member(id_as_name, "b")->id(), 0xdU);
}

TEST(MemberLookup, ListsAllMembersIfNoneMatches) {
  const auto all = members({{kFirst, "a"}, {kSecond, ""}});
  for (const std::string text : {"", "e", "-1", "nan", "8211f1d0f64f32690"}) {
    EXPECT_EQ(
        find_member(all, text).error(),
        (Failure{kExitNo, "there is no member \"" + text +
                              "\"; the members are a (8211f1d0f64f3269), 91bc3c398fb3c146 (not started)"}));
  }
}

}  // namespace
}  // namespace tools::kvctl
