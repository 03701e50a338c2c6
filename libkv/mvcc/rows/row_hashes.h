// A hash over the rows of all tables except the records: leases, members, alarms and others.
#pragma once

#include <cstdint>
#include <string_view>
#include <unordered_map>

#include "libraft/base/checksum.h"

namespace kv {

/// The hash depends only on the rows that exist, not on the order of the writes. Stores two numbers for each
/// row: since there may be hundreds of thousands of rows, keys are identified by their hashes. Thread: one.
class RowHashes {
 public:
  static std::uint64_t of(std::string_view key, std::string_view value) {
    return raft::checksum(value, raft::checksum(key, 0));
  }
  void put(std::string_view key, std::string_view value) {
    const std::uint64_t hash = of(key, value);
    std::uint64_t& known = rows_[raft::checksum(key, 0)];
    sum_ += hash - known;
    known = hash;
  }
  void remove(std::string_view key) {
    const auto found = rows_.find(raft::checksum(key, 0));
    if (found == rows_.end()) return;
    sum_ -= found->second;
    rows_.erase(found);
  }
  [[nodiscard]] std::uint64_t sum() const { return sum_; }

 private:
  std::unordered_map<std::uint64_t, std::uint64_t> rows_;
  std::uint64_t sum_ = 0;
};

}  // namespace kv
