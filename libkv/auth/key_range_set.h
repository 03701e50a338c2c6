// The key ranges that a list of permissions allows.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/auth/permission.h"
#include "libkv/export.h"

namespace kv {

/// The end of a range: the first key after it, or nothing if the range has no end.
using KeyEnd = std::optional<std::string_view>;

/// Overlapping and adjacent ranges are merged. Thread: one at a time.
class KV_EXPORT KeyRangeSet {
 public:
  KeyRangeSet() = default;
  /// Uses the permissions that include `need`, which is kRead or kWrite. They must be sorted by key.
  KeyRangeSet(const std::vector<Permission>& permissions, PermissionType need);

  /// Finds the range that contains `key` and sets `end` to its end. Returns false and leaves `end` unchanged
  /// if there is none.
  bool find_end(std::string_view key, KeyEnd& end) const;

 private:
  struct Range {
    std::string begin;
    std::string end;
    bool unbounded = false;
  };

  std::vector<Range> ranges_;
};

}  // namespace kv
