// Values that are compressed with the dictionary.
#include "libkv/mvcc/rows/dictionary.h"

#include <gtest/gtest.h>

#include <optional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "libkv/mvcc/rows/compressed_value.h"
#include "libkv/mvcc/rows/record.h"
#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"

namespace kv {
namespace {

using namespace std::string_literals;

const std::string kExampleObject =
    "k8s\0/var/run/secrets/kubernetes.io/serviceaccount"s + std::string(975, '.');
const std::string kExampleFrame =
    "\x28\xb5\x2f\xfd\x60\x00\x03\xb5\x00\x00"
    "\x28\x6b\x38\x73\x00\x2e\x04\xfc\xcb\xb1\x9f\x61\xa1\xb9\xe6\x07\x94\x7f\xd2\x40\xb8\xa8"s;

std::string around_frame(std::size_t size, const std::string& frame) {
  std::string compressed = "\x01";
  raft::ByteWriter(compressed).varint(size);
  raft::ByteWriter(compressed).bytes(frame);
  if (compressed.size() < size / 8) compressed.resize(size / 8, '\xff');
  return compressed;
}

std::optional<std::string> expanded(std::string_view compressed) {
  std::string value(decompressed_size(compressed), '\0');
  return decompress_value(compressed, value) ? std::optional(value) : std::nullopt;
}

/// Consists of pieces of the dictionary and random bytes.
std::string drawn_object(std::mt19937_64& random, std::size_t bytes, std::uint64_t percent_random) {
  std::string value = "k8s\0"s;
  while (value.size() < bytes) {
    std::string piece(dictionary_bytes().substr(random() % 64000, 20 + random() % 200));
    if (random() % 100 < percent_random) {
      for (char& byte : piece) byte = static_cast<char>(random());
    }
    value += piece;
  }
  return value.substr(0, bytes);
}

// Stored values need exactly these bytes. Another dictionary must be added as a new encoding.
TEST(Dictionary, NeverChanges) {
  EXPECT_EQ(dictionary_bytes().size(), 65000U);
  EXPECT_EQ(raft::checksum(dictionary_bytes()), 0x2933ee1643bbe0a6U);
}

TEST(Dictionary, TheExampleInTheDocumentation) {
  EXPECT_EQ(expanded("\x01\x80\x08\x20" + kExampleFrame + std::string(92, '\xff')), kExampleObject);
  EXPECT_EQ(compress_value(kExampleObject, ValueEncoding::kDictionary).size(), 128U);
}

TEST(Dictionary, KeepsTheValueAndAnEighthOfTheSizeOnSeveralThreads) {
  const auto check = [](std::uint64_t first_seed) {
    for (std::uint64_t seed = first_seed; seed < first_seed + 100; ++seed) {
      std::mt19937_64 random(seed);
      const std::size_t bytes = 1024 + random() % (seed % 4 == 0 ? 64513 : 4000);
      // An attempt that fails must leave nothing behind.
      EXPECT_EQ(compress_value(drawn_object(random, 2000, 100), ValueEncoding::kDictionary), "") << seed;
      const std::string value = drawn_object(random, bytes, random() % 25);
      const std::string compressed = compress_value(value, ValueEncoding::kDictionary);
      EXPECT_EQ(encoding_of(compressed), ValueEncoding::kDictionary) << seed;
      EXPECT_GE(compressed.size(), bytes / 8) << seed;
      EXPECT_TRUE(expanded(compressed) == value) << seed;
    }
  };
  const std::jthread other(check, 100);
  check(0);
}

TEST(Dictionary, WorksInDestructorsThatRunAtTheEndOfAThread) {
  struct User {
    static void use() {
      EXPECT_EQ(expanded(compress_value(kExampleObject, ValueEncoding::kDictionary)), kExampleObject);
    }
    ~User() { use(); }
  };
  const std::jthread thread([] {
    thread_local const User destroyed_last;
    User::use();
  });
}

TEST(Dictionary, IsOnlyUsedForObjectsOfKubernetes) {
  const std::string rest(2000, 'v');
  for (const std::string& head :
       {"k8s\0"s, R"({"apiVersion":")"s, R"({"kind":"CustomResourceDefinition","apiVersion":")"s})
    EXPECT_EQ(encoding_of(compress_value(head + rest, ValueEncoding::kDictionary)),
              ValueEncoding::kDictionary)
        << head;
  for (const char* const head : {"", "\x01", "k8s:enc:", R"({"kind":"tree"})", "apiVersion: v1"})
    EXPECT_EQ(compress_value(head + rest, ValueEncoding::kDictionary),
              compress_value(head + rest, ValueEncoding::kLz4))
        << head;
}

TEST(Dictionary, IsOnlyUsedFrom1To64KiB) {
  std::mt19937_64 random(1);
  for (const std::size_t bytes : {1023U, 1024U, 65536U, 65537U}) {
    const std::string value = drawn_object(random, bytes, 0);
    EXPECT_EQ(expanded(compress_value(value, ValueEncoding::kDictionary)) == value, bytes % 1024 == 0)
        << bytes;
  }
}

TEST(Dictionary, RejectsAllButOneFrameOfTheStatedSize) {
  const std::string valid = around_frame(1024, kExampleFrame);
  const std::string skippable = "\x50\x2a\x4d\x18\0\0\0\0"s;
  std::string too_large(100, '\0');
  too_large.resize(compress_with_dictionary(std::string(65537, 'v'), too_large));
  ASSERT_NE(too_large, "");
  std::vector<std::string> wrong{valid + '\xff',
                                 '\x02' + valid.substr(1),
                                 around_frame(1023, kExampleFrame),
                                 around_frame(1025, kExampleFrame),
                                 around_frame(2048, kExampleFrame + kExampleFrame),
                                 around_frame(1024, skippable + kExampleFrame),
                                 around_frame(1024, kExampleFrame + skippable),
                                 around_frame(65536, too_large),
                                 around_frame(65537, too_large)};
  for (std::size_t size = 0; size < valid.size(); ++size) {
    wrong.push_back(valid.substr(0, size));
    if (size < kExampleFrame.size()) wrong.push_back(around_frame(1024, kExampleFrame.substr(0, size)));
  }
  for (std::size_t i = 0; i < wrong.size(); ++i) {
    EXPECT_FALSE(expanded(wrong[i])) << i;
    EXPECT_EQ(expanded(valid), kExampleObject) << i;
  }
}

// Members whose versions of zstd differ therefore have the same hash chain.
TEST(Dictionary, ARecordHasItsOwnVersionAndTheBytesOfTheProposer) {
  // A valid frame that kvd would not make: one block that repeats "v" 1,024 times.
  const std::string compressed = around_frame(1024, "\x28\xb5\x2f\xfd\x60\x00\x03\x03\x20\x00v"s);
  std::string row;
  encode_record({2, 0}, {.key = "key", .value = {}, .compressed = compressed}, row);
  EXPECT_EQ(row[0], 4);
  EXPECT_EQ(plain_row_bytes(row), row.size() - 128 + 1024);
  const DecodedRecord decoded = decode_record({2, 0}, row).value();
  EXPECT_EQ(decoded.record.value, std::string(1024, 'v'));
  std::string again;
  encode_record({2, 0}, decoded.record, again);
  EXPECT_EQ(again, row);
}

}  // namespace
}  // namespace kv
