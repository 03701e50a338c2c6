#include "libraft/disk/manifest.h"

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
        skip_varints(reader, 2);
        break;
      case kNewFile:
        skip_varints(reader, 3);
        (void)reader.bytes();
        (void)reader.bytes();
        break;
      default:
        return false;
    }
  }
  return reader.ok();
}

}  // namespace raft
