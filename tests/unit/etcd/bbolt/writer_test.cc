// What the writer writes can be read, and all pages are in use.
#include <random>

#include "libkv/etcd/bbolt/database.h"
#include "tests/unit/etcd/bbolt/database_fixture.h"

namespace kv::bbolt {
namespace {

void expect_readable(const Buckets& buckets) {
  const auto database = open(write(buckets));
  ASSERT_TRUE(database) << database.error().text();
  const auto found = read_all(*database);
  ASSERT_TRUE(found) << found.error().text();
  EXPECT_EQ(*found, buckets);
  const auto checked = check_pages(*database);
  EXPECT_TRUE(checked) << checked.error().text();
  for (const auto& [name, entries] : buckets) {
    const auto bucket = database->find(name);
    ASSERT_TRUE(bucket && *bucket) << name;
    const auto last = database->last_key(**bucket);
    ASSERT_TRUE(last);
    EXPECT_EQ(*last, entries.empty() ? std::nullopt : std::optional(entries.rbegin()->first));
  }
}

/// Fails if a branch page has fewer than two children, which bbolt does not tolerate.
void expect_two_children(const Database& database, PageId id) {
  const auto page = database.load(id);
  ASSERT_TRUE(page) << page.error().text();
  if (page->is_leaf()) return;
  EXPECT_GE(page->elements().size(), 2U);
  for (std::size_t i = 0; i < page->elements().size(); ++i) {
    const auto child = database.load(page->elements().at(i).child);
    ASSERT_TRUE(child) << child.error().text();
    EXPECT_EQ(child->elements().at(0).key, page->elements().at(i).key)
        << "a branch page has the first key of each child";
    expect_two_children(database, page->elements().at(i).child);
  }
}

TEST(Writer, EmptyDatabasesAndBuckets) {
  expect_readable({});
  expect_readable({{"a", {}}, {"b", {{"k", ""}}}});
}

TEST(Writer, SmallBucketsNeedNoPageOfTheirOwn) {
  const auto database = open(write({{"a", {{"k", "v"}}}, {"b", {}}}));
  ASSERT_TRUE(database);
  EXPECT_EQ(database->meta().pages, 4U) << "two meta pages, the free list and the root bucket";
}

TEST(Writer, BucketsOfAllSizes) {
  for (unsigned seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    const auto below = [&](std::size_t limit) { return random() % limit; };
    Buckets buckets;
    for (std::size_t b = 0; b <= below(4); ++b) {
      Entries& entries = buckets["bucket " + std::to_string(b)];
      const std::size_t key_bytes = 8 + below(seed % 3 == 0 ? 3000 : 40);
      const std::size_t value_bytes = 1 + below(seed % 5 == 0 ? 20000 : 300);
      for (std::size_t i = below(seed % 7 == 0 ? 4000 : 300); i > 0; --i) {
        std::string key = std::to_string(random());
        key.resize(std::max(key.size(), 1 + below(key_bytes)), 'k');
        entries[key] = std::string(below(value_bytes), 'v');
      }
    }
    expect_readable(buckets);
  }
}

TEST(Writer, BranchPagesHaveAtLeastTwoChildren) {
  for (const std::size_t key_bytes : {10U, 900U, 1300U, 2500U, 5000U, 32000U}) {
    for (std::size_t count = 1; count < 40; ++count) {
      SCOPED_TRACE(std::to_string(count) + " keys of " + std::to_string(key_bytes) + " bytes");
      Entries entries;
      for (std::size_t i = 0; i < count; ++i) {
        std::string key = std::to_string(1000 + i);
        key.resize(key_bytes, 'k');
        entries[key] = std::string(3000, 'v');
      }
      const auto database = open(write({{"b", entries}}));
      ASSERT_TRUE(database);
      const auto bucket = database->find("b");
      ASSERT_TRUE(bucket && *bucket);
      if ((*bucket)->root != 0) expect_two_children(*database, (*bucket)->root);
      EXPECT_EQ((*read_all(*database))["b"], entries);
      EXPECT_TRUE(check_pages(*database));
    }
  }
}

TEST(Writer, TheExampleInTheDocumentation) {
  const std::string bytes = write({{"b", {{"k", "v"}}}});
  ASSERT_EQ(bytes.size(), 4 * kPageBytes);
  const auto hex = [&](std::size_t offset, std::size_t count) {
    std::string text;
    for (std::size_t i = 0; i < count; ++i) {
      char digits[4];
      std::snprintf(digits, sizeof digits, "%02x ", static_cast<unsigned char>(bytes[offset + i]));
      text += digits;
    }
    return text.substr(0, text.size() - 1);
  };
  EXPECT_EQ(hex(0, 80),
            "00 00 00 00 00 00 00 00 04 00 00 00 00 00 00 00 "
            "ed da 0c ed 02 00 00 00 00 10 00 00 00 00 00 00 "
            "03 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 "
            "02 00 00 00 00 00 00 00 04 00 00 00 00 00 00 00 "
            "02 00 00 00 00 00 00 00 ac 69 ab 30 ff df 5b c9");
  EXPECT_EQ(hex(2 * kPageBytes, 16), "02 00 00 00 00 00 00 00 10 00 00 00 00 00 00 00");
  EXPECT_EQ(hex(3 * kPageBytes, 83),
            "03 00 00 00 00 00 00 00 02 00 01 00 00 00 00 00 "
            "01 00 00 00 10 00 00 00 01 00 00 00 32 00 00 00 62 "
            "00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 "
            "00 00 00 00 00 00 00 00 02 00 01 00 00 00 00 00 "
            "00 00 00 00 10 00 00 00 01 00 00 00 01 00 00 00 6b 76");
}

}  // namespace
}  // namespace kv::bbolt
