// A set of keys that is given as a union of ranges.
#pragma once

#include <compare>
#include <map>
#include <string_view>

namespace kv::api {

/// The ranges are merged into disjoint spans, so that adding n ranges costs O(n log n), even if a client
/// sends many overlapping ones. Does not copy the keys: they must outlive this object.
class KeySpans {
 public:
  /// Adds `key` if `range_end` is empty, else the range [key, range_end). `range_end` is taken literally:
  /// the special value "\0", which means "all keys from `key` on" in etcd's requests, adds nothing.
  void add(std::string_view key, std::string_view range_end);
  void add(const KeySpans& other);
  [[nodiscard]] bool contains(std::string_view key) const;

 private:
  /// A position in the order of keys: directly before `key`, or directly after it.
  struct Bound {
    std::string_view key;
    bool after = false;

    auto operator<=>(const Bound&) const = default;
  };

  void merge(Bound first, Bound last);

  std::map<Bound, Bound> spans_;  // disjoint; begin to end
};

}  // namespace kv::api
