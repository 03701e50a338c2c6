#include "libraft/disk/manifest.h"

#include <algorithm>

#include "libraft/base/bytes.h"

namespace raft {
namespace {

/// The tags in LevelDB's version_edit.cc. Tag 8 is no longer used.
enum Tag : std::uint64_t {
  kComparator = 1,
  kLogNumber = 2,
  kNextFileNumber = 3,
  kLastSequence = 4,
  kCompactPointer = 5,
  kDeletedFile = 6,
  kNewFile = 7,
  kPrevLogNumber = 9,
};

void skip_varints(ByteReader& reader, int count) {
  for (int i = 0; i < count; ++i) (void)reader.varint();
}

/// Leaves out the sequence number and the type that follow a key in a table.
std::string read_key(ByteReader& reader) {
  constexpr std::size_t kSuffixBytes = 8;
  const std::string_view key = reader.bytes();
  return std::string(key.substr(0, key.size() - std::min(key.size(), kSuffixBytes)));
}

void read_deleted_file(ByteReader& reader, Manifest& manifest) {
  skip_varints(reader, 1);
  const std::uint64_t number = reader.varint();
  manifest.tables.erase(number);
  manifest.replaced.insert(number);
}

/// A table that moves to another level is deleted and added again in the same record.
void read_new_file(ByteReader& reader, Manifest& manifest) {
  const std::uint64_t level = reader.varint();
  const std::uint64_t number = reader.varint();
  manifest.tables[number] = {
      .level = level, .bytes = reader.varint(), .first_key = read_key(reader), .last_key = read_key(reader)};
  manifest.replaced.erase(number);
}

}  // namespace

bool apply_manifest_record(std::string_view record, Manifest& manifest) {
  ByteReader reader(record);
  while (reader.ok() && !reader.rest().empty()) {
    switch (reader.varint()) {
      case kComparator:
        (void)reader.bytes();
        break;
      case kLogNumber:
        manifest.oldest_log = reader.varint();
        break;
      case kNextFileNumber:
        skip_varints(reader, 1);
        break;
      case kLastSequence:
        manifest.last_sequence = reader.varint();
        break;
      case kPrevLogNumber:
        manifest.newest_log = reader.varint();
        break;
      case kCompactPointer:
        skip_varints(reader, 1);
        (void)reader.bytes();
        break;
      case kDeletedFile:
        read_deleted_file(reader, manifest);
        break;
      case kNewFile:
        read_new_file(reader, manifest);
        break;
      default:
        return false;
    }
  }
  return reader.ok();
}

}  // namespace raft
