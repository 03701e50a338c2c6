#include "libkv/mvcc/index/packed_keys.h"

#include <algorithm>
#include <cstring>
#include <limits>

#include "libraft/base/check.h"
#include "libraft/base/prefetch.h"

namespace kv {
namespace {

constexpr std::size_t kFirstCapacity = 256;

}  // namespace

void PackedKeys::insert(std::size_t at, std::string_view key) {
  RAFT_CHECK(at <= count_);
  RAFT_CHECK(count_ < kFanout);
  const std::size_t total = bytes();
  const std::size_t grown = std::size_t{capacity_} + capacity_ / 4;
  if (total + key.size() > capacity_) reserve(std::max(total + key.size(), grown));
  const std::size_t offset = start(at);
  char* const target = bytes_.get() + offset;
  if (offset != total) std::memmove(target + key.size(), target, total - offset);
  if (!key.empty()) std::memcpy(target, key.data(), key.size());
  for (std::size_t i = count_; i > at; --i) {
    ends_[i] = ends_[i - 1] + static_cast<std::uint32_t>(key.size());
  }
  ends_[at] = static_cast<std::uint32_t>(offset + key.size());
  ++count_;
}

void PackedKeys::erase(std::size_t at) {
  RAFT_CHECK(at < count_);
  const std::size_t offset = start(at);
  const std::size_t length = ends_[at] - offset;
  std::memmove(bytes_.get() + offset, bytes_.get() + ends_[at], bytes() - ends_[at]);
  for (std::size_t i = at; i + 1 < count_; ++i) {
    ends_[i] = ends_[i + 1] - static_cast<std::uint32_t>(length);
  }
  --count_;
}

void PackedKeys::move_tail(std::size_t from, PackedKeys& target) {
  target.append(*this, from, count_);
  count_ = static_cast<std::uint32_t>(from);
}

void PackedKeys::append(const PackedKeys& other, std::size_t from, std::size_t to) {
  RAFT_CHECK(from <= to && to <= other.count_);
  RAFT_CHECK(count_ + (to - from) <= kFanout);
  const std::size_t first = other.start(from);
  const std::size_t base = bytes();
  RAFT_CHECK(first <= other.start(to));
  const std::size_t length = other.start(to) - first;
  reserve(base + length);
  std::copy_n(other.bytes_.get() + first, length, bytes_.get() + base);
  for (std::size_t i = from; i < to; ++i) {
    ends_[count_++] = static_cast<std::uint32_t>(other.ends_[i] - first + base);
  }
}

std::size_t PackedKeys::lower_bound(std::string_view key) const {
  raft::prefetch_beginning({bytes_.get(), bytes()});
  std::size_t low = 0;
  std::size_t high = count_;
  while (low < high) {
    const std::size_t middle = (low + high) / 2;
    if ((*this)[middle] < key) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

std::size_t PackedKeys::upper_bound(std::string_view key) const {
  const std::size_t at = lower_bound(key);
  return at < count_ && (*this)[at] == key ? at + 1 : at;
}

void PackedKeys::reserve(std::size_t bytes_wanted) {
  if (bytes_wanted <= capacity_) return;
  // Offsets have 32 bits. 64 keys of the maximum size would exceed them, but nodes are split before their
  // keys become that large.
  RAFT_CHECK(bytes_wanted <= std::numeric_limits<std::uint32_t>::max());
  const std::size_t capacity = std::max(bytes_wanted, kFirstCapacity);
  auto larger = std::make_unique_for_overwrite<char[]>(capacity);
  if (bytes() != 0) std::memcpy(larger.get(), bytes_.get(), bytes());
  bytes_ = std::move(larger);
  capacity_ = static_cast<std::uint32_t>(capacity);
}

}  // namespace kv
