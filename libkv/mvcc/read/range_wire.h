// Writes the rows of a range as a repeated field of type mvccpb.KeyValue (ETCD_API.md#messages).
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "libkv/mvcc/read/range_reader.h"

namespace kv {

/// The number of the field `kvs` in a RangeResponse.
inline constexpr std::uint32_t kRangeKvsField = 2;

/// Appends the same bytes as protobuf. `field` must be below 16.
void append_rows(std::span<const RangeRow> rows, std::uint32_t field, std::string& out);
/// The number of bytes that append_rows() appends for a row.
std::size_t encoded_size(const RangeRow& row);

/// gRPC announces the size of a message before its content, but the index knows only the sizes of the
/// records. This function therefore gives each row a size that follows from that of its record: it writes
/// numbers with up to ten bytes more than they need, which protobuf's format allows. The rows must have their
/// values. Returns false if one does not match the size of its record.
[[nodiscard]] bool append_padded_rows(std::span<const RangeRow> rows, std::uint32_t field, std::string& out);
/// The number of bytes that append_padded_rows() appends for a row. Needs only what the index knows.
std::size_t padded_size(const RangeRow& row);

}  // namespace kv
