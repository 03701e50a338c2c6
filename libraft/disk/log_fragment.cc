#include "libraft/disk/log_fragment.h"

#include <algorithm>

#include "libraft/base/bytes.h"
#include "libraft/disk/crc32c.h"

namespace raft {
namespace {

constexpr int kLengthBits = 16;

/// Returns the CRC-32C of the type and the payload of a fragment that ends at `end`.
std::uint32_t crc_at(std::string_view file, std::uint64_t offset, std::uint64_t end) {
  const std::uint64_t type_at = offset + kLogHeaderBytes - 1;
  return crc32c(file.substr(type_at, end - type_at));
}

/// Returns true if flipping a single bit of the `bytes` covered bytes changes their CRC by `difference`. CRCs
/// are linear: the change depends only on the distance of the bit from the end, not on the data.
bool single_bit_causes(std::uint32_t difference, std::uint64_t bytes) {
  std::uint32_t syndrome = 1;
  for (std::uint64_t bit = 0; bit < bytes * 8; ++bit) {
    syndrome = crc32c_shift(syndrome);
    if (syndrome == difference) return true;
  }
  return false;
}

/// Returns the offset in the file of byte `at` of a record that begins at `begin`.
std::uint64_t offset_in_file(std::uint64_t begin, std::uint64_t at) {
  constexpr std::uint64_t kPayloadBytes = kLogBlockBytes - kLogHeaderBytes;
  const std::uint64_t in_first_block = log_block_end(begin) - begin - kLogHeaderBytes;
  if (at < in_first_block) return begin + kLogHeaderBytes + at;
  const std::uint64_t after = at - in_first_block;
  return log_block_end(begin) + after / kPayloadBytes * kLogBlockBytes + kLogHeaderBytes +
         after % kPayloadBytes;
}

}  // namespace

RecordPart record_part(std::uint64_t begin, std::uint64_t from, std::uint64_t to) {
  const std::uint64_t offset = offset_in_file(begin, from);
  return {.offset = offset, .bytes = offset_in_file(begin, to - 1) + 1 - offset};
}

std::string_view without_headers(std::uint64_t offset, std::string_view bytes, std::string& scratch) {
  std::uint64_t in_block = log_block_end(offset) - offset;
  if (bytes.size() <= in_block) return bytes;
  scratch.clear();
  while (bytes.size() > in_block) {
    scratch.append(bytes.substr(0, in_block));
    bytes.remove_prefix(std::min<std::uint64_t>(in_block + kLogHeaderBytes, bytes.size()));
    in_block = kLogBlockBytes - kLogHeaderBytes;
  }
  return scratch.append(bytes);
}

FragmentHeader header_at(std::string_view file, std::uint64_t offset) {
  FragmentHeader header{.end = offset + kLogHeaderBytes};
  if (header.end > file.size() || header.end > log_block_end(offset)) return header;
  ByteReader reader(file.substr(offset, kLogHeaderBytes));
  header.masked_crc = reader.u32();
  header.end += reader.u8();
  header.end += static_cast<std::uint64_t>(reader.u8()) << 8U;
  header.type = reader.u8();
  header.plausible = header.type >= kFull && header.type <= kLast && header.end <= log_block_end(offset) &&
                     header.end <= file.size();
  return header;
}

std::optional<Fragment> fragment_at(std::string_view file, std::uint64_t offset) {
  const FragmentHeader header = header_at(file, offset);
  if (!header.plausible) return std::nullopt;
  if (mask_crc(crc_at(file, offset, header.end)) != header.masked_crc) return std::nullopt;
  const std::uint64_t payload_at = offset + kLogHeaderBytes;
  return Fragment{header.end, static_cast<FragmentType>(header.type),
                  file.substr(payload_at, header.end - payload_at)};
}

bool has_single_bit_error(std::string_view file, std::uint64_t offset) {
  const FragmentHeader header = header_at(file, offset);
  const std::uint64_t limit = std::min<std::uint64_t>(log_block_end(offset), file.size());
  if (offset + kLogHeaderBytes > limit) return false;
  const std::uint64_t length = header.end - offset - kLogHeaderBytes;
  for (int bit = 0; bit < kLengthBits; ++bit) {
    const std::uint64_t end = offset + kLogHeaderBytes + (length ^ (1ULL << static_cast<unsigned>(bit)));
    if (end <= limit && mask_crc(crc_at(file, offset, end)) == header.masked_crc) return true;
  }
  if (header.end > limit) return false;
  const std::uint32_t actual = crc_at(file, offset, header.end);
  const std::uint32_t difference = actual ^ unmask_crc(header.masked_crc);
  if (__builtin_popcount(mask_crc(actual) ^ header.masked_crc) == 1) return true;
  return single_bit_causes(difference, header.end - offset - kLogHeaderBytes + 1);
}

}  // namespace raft
