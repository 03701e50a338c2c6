// The rows that one atomic write adds to a state, changes and deletes.
#pragma once

#include <leveldb/write_batch.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/mvcc/rows/record.h"
#include "libraft/base/bytes.h"
#include "libraft/base/check.h"

namespace kv {

inline leveldb::Slice slice(std::string_view bytes) {
  return {bytes.data(), bytes.size()};
}
inline std::string_view view(const leveldb::Slice& slice) {
  return {slice.data(), slice.size()};
}

/// The history consists of the records and the end marks.
inline bool is_history(std::string_view key) {
  return key.starts_with(kRecordPrefix);
}
inline constexpr std::string_view kAfterHistory = "r0";

/// A deletion of any row, or a write of one that is not part of the history.
struct RowChange {
  std::string_view key;
  std::optional<std::string_view> value = std::nullopt;  ///< nothing: the row is deleted
  std::uint64_t deleted_bytes = 0;  ///< of its key and value; only needed for the history

  void append_to(std::string& changes) const {
    raft::ByteWriter writer(changes);
    writer.bytes(key);
    writer.varint(value ? 0 : deleted_bytes + 1);
    if (value) writer.bytes(*value);
  }
};

/// Returns false if the changes are malformed.
template <class Visit>
bool for_each_change(std::string_view changes, const Visit& visit) {
  raft::ByteReader reader(changes);
  while (!reader.rest().empty()) {
    RowChange change{.key = reader.bytes()};
    if (const std::uint64_t kind = reader.varint(); kind == 0) {
      change.value = reader.bytes();
    } else {
      change.deleted_bytes = kind - 1;
    }
    if (reader.ok()) visit(change);
  }
  return reader.ok();
}

inline void add_changes(std::string_view changes, leveldb::WriteBatch& batch) {
  for_each_change(changes, [&batch](const RowChange& change) {
    if (change.value) return batch.Put(slice(change.key), slice(*change.value));
    batch.Delete(slice(change.key));
  });
}

struct RowBatch {
  /// A row of the history must sort after all earlier ones.
  void put(std::string_view key, std::string_view value) {
    if (!is_history(key)) return RowChange{.key = key, .value = value}.append_to(changes);
    RAFT_CHECK(key > last_key);
    if (first_key.empty()) first_key = key;
    history.Put(slice(key), slice(value));
    history_bytes += key.size() + plain_row_bytes(value);
    last_key = key;
  }
  /// A row of the history must exist, and `value_bytes` must be exact, as every copy checks the totals.
  void remove(std::string_view key, std::uint64_t value_bytes = 0) {
    RowChange{.key = key, .deleted_bytes = key.size() + value_bytes}.append_to(changes);
  }
  void clear() {
    history.Clear();
    history_bytes = 0;
    first_key.clear();
    last_key.clear();
    changes.clear();
  }
  [[nodiscard]] std::uint64_t bytes() const { return history_bytes + changes.size(); }

  leveldb::WriteBatch history;
  std::uint64_t history_bytes = 0;
  std::string first_key;  ///< in `history`
  std::string last_key;   ///< in `history`
  std::string changes;    ///< all the rest, as RowChange
};

}  // namespace kv
