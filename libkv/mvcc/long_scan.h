// Reads many rows of a LevelDB database in order, without keeping its files.
#pragma once

#include <leveldb/iterator.h>

#include <cstddef>
#include <memory>
#include <utility>

namespace kv {

/// Moves to the next row, from time to time with a new iterator. An iterator keeps all tables that existed
/// when it was created, and reading makes LevelDB rewrite those with deleted rows. So a single one for all
/// rows could double the size on disk. `bytes_read` counts for the current iterator, and begins at 0.
template <class NewIterator>
void step_in_long_scan(std::unique_ptr<leveldb::Iterator>& rows, std::size_t& bytes_read,
                       NewIterator new_iterator) {
  constexpr std::size_t kBytesPerIterator = 8U << 20U;
  bytes_read += rows->key().size() + rows->value().size();
  rows->Next();
  // An iterator that has skipped a damaged block stays, because only it reports this.
  if (bytes_read < kBytesPerIterator || !rows->Valid() || !rows->status().ok()) return;
  bytes_read = 0;
  const auto previous = std::exchange(rows, new_iterator());
  rows->Seek(previous->key());
}

}  // namespace kv
