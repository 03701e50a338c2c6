// Damaged and malicious databases lead to errors, never to a crash, an endless loop or reads outside of the
// file.
#include "libkv/etcd/bbolt/database.h"
#include "libraft/base/bytes.h"
#include "tests/unit/etcd/bbolt/database_fixture.h"

namespace kv::bbolt {
namespace {

/// Reads everything. The result does not matter, only that the functions return.
bool read_everything(const std::string& bytes) {
  const auto database = open(bytes);
  if (!database) return false;
  const bool is_readable = read_all(*database).has_value();
  return check_pages(*database).has_value() && is_readable;
}

std::string sample() {
  Entries entries;
  for (int i = 1000; i < 1060; ++i) entries["key " + std::to_string(i)] = std::string(100, 'v');
  entries["long"] = std::string(5000, 'l');
  return write({{"big", entries}, {"small", {{"k", "v"}}}});
}

/// Replaces bytes of a page, at an offset within the page.
std::string with(std::string bytes, PageId page, std::size_t offset, std::string_view replacement) {
  return bytes.replace(page * kPageBytes + offset, replacement.size(), replacement);
}
std::string number(std::uint64_t value) {
  std::string out;
  raft::ByteWriter(out).u64(value);
  return out;
}

raft::Error error_of(const std::string& bytes) {
  const auto database = open(bytes);
  if (!database) return database.error();
  const auto found = read_all(*database);
  EXPECT_FALSE(found);
  return found ? raft::Error{} : found.error();
}

TEST(Damage, FlippedBits) {
  std::string bytes = sample();
  ASSERT_TRUE(read_everything(bytes));
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    if (at % kPageBytes > 700 && at % 37 != 0) continue;  // mostly values, and the unused rest of pages
    const char before = bytes[at];
    bytes[at] = static_cast<char>(bytes[at] ^ (1U << (at % 8)));
    read_everything(bytes);
    bytes[at] = before;
  }
}

TEST(Damage, TruncatedFiles) {
  const std::string bytes = sample();
  for (std::size_t size = 0; size < bytes.size(); size += 97) {
    const auto database = open(bytes.substr(0, size));
    ASSERT_FALSE(database) << size;
    EXPECT_EQ(database.error().code, raft::ErrorCode::kCorruption);
  }
}

TEST(Damage, OneDamagedMetaPageIsReplacedByTheOther) {
  const std::string bytes = sample();
  const auto expected = read_all(*open(bytes));
  for (const PageId page : {0U, 1U}) {
    const auto database = open(with(bytes, page, 40, "damaged"));
    ASSERT_TRUE(database) << database.error().text();
    EXPECT_EQ(database->meta().transaction, page == 0 ? 1U : 2U);
    EXPECT_EQ(*read_all(*database), *expected);
  }
  EXPECT_FALSE(open(with(with(bytes, 0, 40, "damaged"), 1, 40, "damaged")));
}

TEST(Damage, PagesThatReferToThemselves) {
  const std::string bytes = sample();
  const auto database = open(bytes);
  ASSERT_TRUE(database);
  const PageId root = (*database->find("big"))->root;
  ASSERT_FALSE(database->load(root)->is_leaf());
  const std::string circle = with(bytes, root, kPageHeaderBytes + 8, number(root));
  EXPECT_EQ(error_of(circle).code, raft::ErrorCode::kCorruption);
  EXPECT_FALSE(check_pages(*open(circle)));
}

TEST(Damage, ACircleBelowABucketWithoutAPageIsReportedWithOneOfItsPages) {
  const auto whole = open(sample());
  const PageId root = (*whole->find("big"))->root;
  const std::size_t last_child = kPageHeaderBytes + 16 * whole->load(root)->elements().size() - 8;
  const std::string circle = with(sample(), root, last_child, number(root));
  const auto last = open(circle)->last_key({.inline_page = circle.substr(root * kPageBytes, kPageBytes)});
  ASSERT_FALSE(last);
  const std::string text = last.error().text();
  EXPECT_TRUE(text.contains("circle") && text.contains("page " + std::to_string(root))) << text;
}

TEST(Damage, KeysOutOfOrder) {
  const std::string bytes = sample();
  const std::size_t at = bytes.find("key 1050");
  ASSERT_NE(at, std::string::npos);
  std::string other = bytes;
  other[at] = 'a';
  EXPECT_NE(error_of(other).what.find("ascending"), std::string::npos);
}

TEST(Damage, KeysOutOfOrderInABucketWithoutAPage) {
  std::string bytes = write({{"small", {{"key 1", "v"}, {"key 2", "v"}}}});
  bytes.at(bytes.find("key 2")) = 'a';
  const std::string text = error_of(bytes).text();
  EXPECT_TRUE(text.contains("ascending") && !text.contains("page 0")) << text;
}

TEST(Damage, PagesThatAreUsedTwiceOrNotAtAll) {
  const std::string bytes = sample();
  // The list of free pages contains a page that is in use, and one that does not exist.
  for (const std::uint64_t free : {3U, 100000U}) {
    const std::string listed = with(with(bytes, 2, 10, std::string("\x01\0", 2)), 2, 16, number(free));
    EXPECT_TRUE(read_all(*open(listed)));
    EXPECT_FALSE(check_pages(*open(listed)));
  }
  std::string more = bytes + std::string(kPageBytes, '\0');
  Meta meta = open(bytes)->meta();
  ++meta.pages;
  ++meta.transaction;
  more.replace(0, kPageBytes, encode_meta_page(0, meta));
  const auto checked = check_pages(*open(more));
  ASSERT_FALSE(checked);
  EXPECT_NE(checked.error().what.find("neither used nor free"), std::string::npos);
}

TEST(Damage, OtherFilesAreNotDatabases) {
  for (const std::string& bytes : {std::string(), std::string("text"), std::string(100000, 'x')}) {
    EXPECT_EQ(error_of(bytes).code, raft::ErrorCode::kCorruption);
  }
}

}  // namespace
}  // namespace kv::bbolt
