// Presents the root database and the generations as one sequence of rows.
#pragma once

#include <leveldb/iterator.h>

#include <memory>
#include <string>

#include "libkv/mvcc/storage/catalog.h"

namespace kv {

struct StateParts {
  std::shared_ptr<const GenerationList> generations;
  std::string last_key;  ///< later rows of the history are left out
  /// For the rows of the other tables. Without it, there is only the history.
  std::unique_ptr<leveldb::Iterator> root = nullptr;
  std::string changes;  ///< of these rows, which `root` may lack (RowChange)
  /// If `generations` are frozen(), the original, which keeps their files.
  std::shared_ptr<const GenerationList> original = nullptr;
};

/// Leaves out dead rows, journal rows and the catalog. Like LevelDB's iterators, it skips damaged blocks and
/// keeps the error. Moving backwards is slow, except to the end of the history or to the first rows.
std::unique_ptr<leveldb::Iterator> new_state_iterator(StateParts parts);

}  // namespace kv
