#include "tools/backups/version_check.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "libraft/base/random.h"

namespace tools {
namespace {

constexpr std::int64_t kLastRevision = 120'000;

/// Checks random puts and deletions of 5,000 keys. The first put from the revision `wrong` on skips a
/// version. Returns the findings, and sets those that are expected.
VersionCheck::Findings check(VersionCheck versions, std::int64_t wrong, VersionCheck::Findings& expected) {
  raft::Random random(1);
  std::map<std::string, kv::Record> live;
  for (std::int64_t main = 2; main <= kLastRevision; ++main) {
    const std::string key = std::to_string(random.next() % 5000);
    kv::Record record{.key = key, .deleted = true};
    if (live.contains(key) && random.next() % 4 == 0) {
      live.erase(key);
    } else {
      kv::Record& newest = live.try_emplace(key, kv::Record{.create = main}).first->second;
      ++newest.version;
      if (main >= wrong && !expected.first_wrong) {
        ++newest.version;
        expected.first_wrong = kv::Revision{.main = main, .sub = 0};
      }
      record = {.key = key, .create = newest.create, .version = newest.version};
    }
    versions.add({.main = main, .sub = 0}, record);
  }
  expected.live_keys = live.size();
  return versions.finish().value();
}

TEST(VersionCheck, FindsTheSameHoweverFewKeysFitIntoMemory) {
  for (const std::size_t keys_max : {VersionCheck::kKeysMax, std::size_t{10}}) {
    for (const std::int64_t wrong : {std::int64_t{2}, kLastRevision / 2, kLastRevision + 1}) {
      VersionCheck::Findings expected;
      const VersionCheck::Findings found =
          check(VersionCheck(kv::kNeverCompacted, keys_max), wrong, expected);
      EXPECT_EQ(found.live_keys, expected.live_keys) << keys_max << " keys, revision " << wrong;
      EXPECT_TRUE(found.first_wrong == expected.first_wrong) << keys_max << " keys, revision " << wrong;
    }
  }
}

TEST(VersionCheck, CompactedVersionsMayBeMissing) {
  VersionCheck::Findings expected;
  const VersionCheck::Findings found = check(VersionCheck(1000, 10), 500, expected);
  EXPECT_EQ(found.live_keys, expected.live_keys);
  EXPECT_FALSE(found.first_wrong);
}

}  // namespace
}  // namespace tools
