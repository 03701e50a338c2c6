// Keeps recent hashes of a member's state: many of the last entries, and fewer of older ones.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "libkv/machine/state_machine.h"

namespace kv {

/// Members record their state hashes at the same log indexes: at every 16th, 256th, 4,096th and 65,536th
/// entry. So members that apply entries at different speeds have some indexes in common. The hash of the
/// latest entry is recorded as well whenever hashes are exchanged, so that idle clusters can be compared. Not
/// thread-safe.
class StateHashHistory {
 public:
  static constexpr std::array<std::uint64_t, 5> kStrides{1, kStateHashInterval, 256, 4096, 65536};
  static constexpr std::size_t kStored = 32;  ///< the number of hashes that are kept for each stride
  static constexpr std::size_t kSent = 4;     ///< the number that is sent to other members for each stride

  void add(const StateHash& state_hash) {
    for (std::size_t i = 0; i < kStrides.size(); ++i) {
      if (state_hash.index.value() % kStrides[i] != 0) continue;
      Ring& ring = rings_[i];
      if (ring.count > 0 && ring.newest(0).index >= state_hash.index) continue;
      ring.state_hashes[ring.count++ % kStored] = state_hash;
    }
  }

  /// The hash after the entry with this index, if it is still stored.
  [[nodiscard]] std::optional<std::uint64_t> at(raft::Index index) const {
    for (const Ring& ring : rings_) {
      for (std::size_t back = 0; back < ring.size(); ++back) {
        const StateHash& state_hash = ring.newest(back);
        if (state_hash.index == index) return state_hash.hash;
        if (state_hash.index < index) break;
      }
    }
    return std::nullopt;
  }

  /// The newest hashes, up to `each` for each stride. May contain duplicates.
  [[nodiscard]] std::vector<StateHash> newest(std::size_t each) const {
    std::vector<StateHash> all;
    for (const Ring& ring : rings_) {
      for (std::size_t back = 0; back < std::min(each, ring.size()); ++back) all.push_back(ring.newest(back));
    }
    return all;
  }

 private:
  struct Ring {
    std::array<StateHash, kStored> state_hashes;
    std::size_t count = 0;  // the number of hashes that were ever added
    [[nodiscard]] std::size_t size() const { return std::min(count, kStored); }
    [[nodiscard]] const StateHash& newest(std::size_t back) const {
      return state_hashes[(count - 1 - back) % kStored];
    }
  };

  std::array<Ring, kStrides.size()> rings_;
};

}  // namespace kv
