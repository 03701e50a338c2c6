// The keys of a tree node in one contiguous buffer. Searching them reads adjacent memory, and copying them
// takes two memory copies, whatever the number of keys.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

namespace kv {

/// Maximum number of entries in a leaf, and of children in an inner node. A write copies a whole leaf.
inline constexpr std::size_t kFanout = 16;

/// Up to kFanout byte strings in ascending order. Thread: one while the node is changed; after that any, for
/// reads.
class PackedKeys {
 public:
  PackedKeys() = default;
  PackedKeys(const PackedKeys&) = delete;
  PackedKeys& operator=(const PackedKeys&) = delete;

  /// Requires at <= size() < kFanout. The caller is responsible for the order.
  void insert(std::size_t at, std::string_view key);
  /// Requires at < size().
  void erase(std::size_t at);
  /// Moves the keys from index `from` on to the end of `target`, which must have room for them.
  void move_tail(std::size_t from, PackedKeys& target);
  /// Appends the keys [from, to) of `other`. There must be room for them.
  void append(const PackedKeys& other, std::size_t from, std::size_t to);
  void append(const PackedKeys& other) { append(other, 0, other.size()); }

  /// Makes room for keys of this total size.
  void reserve(std::size_t bytes);
  /// Removes all keys, but keeps the buffer.
  void clear() { count_ = 0; }

  [[nodiscard]] std::size_t size() const { return count_; }
  /// Total size of the keys in bytes.
  [[nodiscard]] std::size_t bytes() const { return start(count_); }
  /// Size of the buffer in bytes.
  [[nodiscard]] std::size_t capacity() const { return capacity_; }
  [[nodiscard]] std::string_view operator[](std::size_t at) const {
    return {bytes_.get() + start(at), ends_[at] - start(at)};
  }
  /// Returns the index of the first key that is >= `key`.
  [[nodiscard]] std::size_t lower_bound(std::string_view key) const;
  /// Returns the index of the first key that is > `key`.
  [[nodiscard]] std::size_t upper_bound(std::string_view key) const;

 private:
  [[nodiscard]] std::size_t start(std::size_t at) const { return at == 0 ? 0 : ends_[at - 1]; }

  std::unique_ptr<char[]> bytes_;
  std::uint32_t capacity_ = 0;
  std::uint32_t count_ = 0;
  std::array<std::uint32_t, kFanout> ends_;  // where each key ends in bytes_; only [0, count_) is set
};

}  // namespace kv
