#include "libkv/mvcc/read/range_wire.h"

#include <algorithm>

#include "libkv/mvcc/read/wire_sink.h"

namespace kv {
namespace {

constexpr std::size_t kVarintBytesMax = 10;
constexpr std::uint32_t kLengthDelimited = 2;

char tag_of(std::uint32_t field, std::uint32_t wire_type) {
  return static_cast<char>(field << 3U | wire_type);
}

/// A record has the fields of the message except mod_revision, in the same encoding but without their six
/// tags. It also has two bytes of format and flags, a checksum of eight, and possibly a time
/// (libkv/mvcc/FORMAT.md).
std::size_t padded_content_size(const RangeRow& row) {
  return row.bytes + varint_size(static_cast<std::uint64_t>(row.kv.mod_revision)) + 6 - 2 - 8;
}

/// Writes all fields, also those with their default values. The numbers take up the padding.
class PaddingSink {
 public:
  PaddingSink(char* out, std::size_t padding) : out_(out), padding_(padding) {}

  template <std::uint32_t kField>
  void number(std::uint64_t value) {
    const std::size_t extra = std::min(padding_, kVarintBytesMax - varint_size(value));
    padding_ -= extra;
    head(tag_of(kField, 0), value, extra);
  }
  template <std::uint32_t kField>
  void text(std::string_view value) {
    head(tag_of(kField, kLengthDelimited), value.size(), 0);
    if (out_ != nullptr) value.copy(out_ + bytes_, value.size());
    bytes_ += value.size();
  }
  void head(char tag, std::uint64_t value, std::size_t extra) {
    const std::size_t size = varint_size(value) + extra;
    if (out_ != nullptr) {
      char* to = out_ + bytes_;
      *to++ = tag;
      for (std::size_t left = size; left > 1; --left, value >>= 7U) *to++ = static_cast<char>(value | 0x80U);
      *to = static_cast<char>(value);
    }
    bytes_ += 1 + size;
  }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  char* const out_;  // null: only counts
  std::size_t padding_;
  std::size_t bytes_ = 0;
};

}  // namespace

void append_rows(std::span<const RangeRow> rows, std::uint32_t field, std::string& out) {
  const std::size_t before = out.size();
  std::size_t bytes_max = 0;
  for (const RangeRow& row : rows)
    bytes_max += kKeyValueOverheadMax + row.kv.key.size() + row.kv.value.size();
  out.resize_and_overwrite(before + bytes_max, [&](char* to, std::size_t) {
    std::size_t size = before;
    for (const RangeRow& row : rows) {
      WriteSink sink(to + size);
      sink.message<kRangeKvsField>([&row](auto& inner) { describe(row.kv, inner); });
      to[size] = tag_of(field, kLengthDelimited);
      size = static_cast<std::size_t>(sink.end() - to);
    }
    return size;
  });
}

std::size_t encoded_size(const RangeRow& row) {
  SizeSink sink;
  sink.message<kRangeKvsField>([&row](auto& inner) { describe(row.kv, inner); });
  return sink.bytes();
}

bool append_padded_rows(std::span<const RangeRow> rows, std::uint32_t field, std::string& out) {
  std::size_t end = out.size();
  std::size_t bytes = end;
  for (const RangeRow& row : rows) bytes += padded_size(row);
  out.resize_and_overwrite(bytes, [&](char* to, std::size_t) {
    for (const RangeRow& row : rows) {
      const std::size_t size = padded_content_size(row);
      PaddingSink unpadded(nullptr, 0);
      describe(row.kv, unpadded);
      if (unpadded.bytes() > size) break;
      PaddingSink sink(to + end, size - unpadded.bytes());
      sink.head(tag_of(field, kLengthDelimited), size, 0);
      describe(row.kv, sink);
      end += sink.bytes();  // too few if the numbers cannot take up the padding
    }
    return end;
  });
  return end == bytes;
}

std::size_t padded_size(const RangeRow& row) {
  const std::size_t size = padded_content_size(row);
  return 1 + varint_size(size) + size;
}

}  // namespace kv
