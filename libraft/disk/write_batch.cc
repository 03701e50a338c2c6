#include "libraft/disk/write_batch.h"

#include "libraft/base/bytes.h"

namespace raft {
namespace {

/// The tags in LevelDB's dbformat.h.
enum ChangeTag : std::uint8_t { kDeletion = 0, kValue = 1 };

}  // namespace

bool read_write_batch(std::string_view record, const ChangeVisitor& visit) {
  ByteReader reader(record);
  (void)reader.u64();  // the sequence number of the first change
  const std::uint32_t count = reader.u32();
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::uint8_t tag = reader.u8();
    const std::string_view key = reader.bytes();
    std::optional<std::string_view> value;
    if (tag == kValue) value = reader.bytes();
    if (!reader.ok() || tag > kValue) return false;
    visit(key, value);
  }
  return reader.done();
}

std::uint64_t next_sequence_of(std::string_view record) {
  ByteReader reader(record);
  const std::uint64_t first = reader.u64();
  return first + reader.u32();
}

}  // namespace raft
