// The rows in which the tables of the replicated state are stored (FORMAT.md). The value of a row begins with
// its version and ends with a checksum.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"
#include "libraft/base/bytes.h"
#include "libraft/base/result.h"

namespace kv {

using TableRow = std::pair<std::string, std::string>;  ///< key and value

/// Changes of a table's rows.
struct RowChanges {
  std::vector<std::string> removed;  ///< have to be removed before `put` is written
  std::vector<TableRow> put;
};

/// Completes a row with the checksum. `seed` depends on the key, so that a row that is stored under another
/// key is detected.
KV_EXPORT TableRow close_row(std::string key, std::string value, std::uint64_t seed);
/// The same with the checksum of the key as seed.
KV_EXPORT TableRow close_row(std::string key, std::string value);

/// Verifies a row and returns a reader for the fields after the version. Returns kCorruption if the checksum
/// is wrong, and kMismatch if the version is unknown. `where` is the location for the error.
KV_EXPORT raft::Result<raft::ByteReader> open_row(std::string_view value, std::uint64_t seed,
                                                  std::uint8_t newest_version, const std::string& where);

/// Whether the checksum of a row of any table is correct, including records and end marks.
KV_EXPORT bool is_intact_row(std::string_view key, std::string_view value);

/// A key that consists of the prefix of a table and a number, which is the seed of the checksum.
KV_EXPORT std::string numbered_key(std::string_view prefix, std::uint64_t number);

struct NumberedRow {
  std::uint64_t number = 0;
  std::string where;
  raft::ByteReader fields;
};
KV_EXPORT raft::Result<NumberedRow> open_numbered_row(std::string_view prefix, std::string_view key,
                                                      std::string_view value, std::uint8_t newest_version);

/// The error for a row whose fields cannot be decoded.
KV_EXPORT std::unexpected<raft::Error> malformed_row(const std::string& where);

}  // namespace kv
