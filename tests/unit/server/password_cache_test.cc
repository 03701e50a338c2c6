#include "libkv/server/authentication/password_cache.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

namespace kv {
namespace {

class PasswordCacheTest : public ::testing::Test {
 protected:
  static constexpr PasswordCache::Login kLogin{"alice", "wonder", "hash"};

  PasswordCacheTest() { cache_.add(kLogin, now_); }

  PasswordCache::Clock::time_point now_;
  PasswordCache cache_;
};

TEST_F(PasswordCacheTest, MatchesOnlyTheSameUserPasswordAndStoredHash) {
  EXPECT_FALSE(cache_.contains({"bob", "wonder", "hash"}, now_));
  EXPECT_FALSE(cache_.contains({"alice", "", "hash"}, now_));
  EXPECT_FALSE(cache_.contains({"alice", std::string("wonder") + '\0', "hash"}, now_));
  EXPECT_FALSE(cache_.contains({"alice", "wonder", "other"}, now_));
  EXPECT_FALSE(cache_.contains({"alice", "onder", "hashw"}, now_));
  EXPECT_TRUE(cache_.contains(kLogin, now_));
}

TEST_F(PasswordCacheTest, AnEntryExpiresAlthoughItIsUsed) {
  const auto end = now_ + PasswordCache::kLifetime;
  cache_.expire(end - std::chrono::seconds(1));
  EXPECT_TRUE(cache_.contains(kLogin, end - std::chrono::seconds(1)));
  EXPECT_FALSE(cache_.contains(kLogin, end));
  cache_.expire(end);
  EXPECT_EQ(cache_.size(), 0U);
}

TEST_F(PasswordCacheTest, AFullCacheDropsItsOldestEntry) {
  now_ += std::chrono::seconds(1);
  for (std::size_t i = 0; i < PasswordCache::kUsersMax; ++i) cache_.add({std::to_string(i), "a", "b"}, now_);
  EXPECT_EQ(cache_.size(), PasswordCache::kUsersMax);
  EXPECT_FALSE(cache_.contains(kLogin, now_));
  EXPECT_TRUE(cache_.contains({"0", "a", "b"}, now_));
}

}  // namespace
}  // namespace kv
