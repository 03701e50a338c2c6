#include "libkv/api/kv/key_spans.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

namespace kv::api {
namespace {

const std::string kZero(1, '\0');

TEST(KeySpans, ASingleKeyContainsNoOtherKeys) {
  KeySpans spans;
  spans.add("b", "");
  EXPECT_TRUE(spans.contains("b"));
  EXPECT_FALSE(spans.contains("a"));
  EXPECT_FALSE(spans.contains(std::string_view("b\0", 2)));
}

TEST(KeySpans, RangesIncludeTheirFirstKeyButNotTheirEnd) {
  KeySpans spans;
  spans.add("b", "d");
  EXPECT_TRUE(spans.contains("b"));
  EXPECT_TRUE(spans.contains("c\xff"));
  EXPECT_FALSE(spans.contains("d"));
}

TEST(KeySpans, RangesThatEndBeforeTheirBeginningAreEmpty) {
  KeySpans spans;
  spans.add("d", "b");
  spans.add("d", "d");
  for (const char* key : {"a", "b", "c", "d", "e"}) EXPECT_FALSE(spans.contains(key));
}

TEST(KeySpans, AnEndOfOneZeroByteHasNoSpecialMeaning) {
  KeySpans spans;
  spans.add("c", kZero);
  spans.add(kZero, kZero);
  for (const std::string& key : {std::string("c"), std::string("d"), kZero})
    EXPECT_FALSE(spans.contains(key));
}

/// A simple implementation to compare the results with.
class ReferenceSpans {
 public:
  void add(const std::string& key, const std::string& range_end) { ranges_.emplace_back(key, range_end); }
  bool contains(const std::string& key) const {
    for (const auto& [first, last] : ranges_) {
      if (last.empty() ? key == first : key >= first && (key < last)) return true;
    }
    return false;
  }

 private:
  std::vector<std::pair<std::string, std::string>> ranges_;
};

TEST(KeySpans, GiveTheSameResultsAsALinearSearch) {
  std::mt19937 random(20261123);  // fixed seed, so that failures are reproducible
  std::vector<std::string> keys{kZero, "a"};
  for (char c = 'a'; c <= 'h'; ++c) {
    keys.push_back(std::string(1, c) + kZero);
    keys.push_back(std::string(1, c) + "m");
    keys.push_back(std::string(1, static_cast<char>(c + 1)));
  }
  const auto any = [&] { return keys[random() % keys.size()]; };
  for (int round = 0; round < 2000; ++round) {
    std::vector<std::pair<std::string, std::string>> ranges;  // must outlive the spans
    for (std::size_t i = 0; i < 1 + random() % 8; ++i)
      ranges.emplace_back(any(), random() % 3 == 0 ? std::string() : any());
    ReferenceSpans plain;
    KeySpans all;
    KeySpans half;
    for (std::size_t i = 0; i < ranges.size(); ++i) {
      plain.add(ranges[i].first, ranges[i].second);
      (i % 2 == 0 ? all : half).add(ranges[i].first, ranges[i].second);
    }
    all.add(half);
    for (const std::string& key : keys)
      ASSERT_EQ(all.contains(key), plain.contains(key)) << "round " << round;
  }
}

}  // namespace
}  // namespace kv::api
