#include "libkv/auth/key_range_set.h"

#include <algorithm>

#include "libkv/mvcc/key_range.h"

namespace kv {

KeyRangeSet::KeyRangeSet(const std::vector<Permission>& permissions, PermissionType need) {
  for (const Permission& permission : permissions) {
    if (permission.type != need && permission.type != PermissionType::kReadWrite) continue;
    const KeyRange keys = key_range(permission.key, permission.range_end);
    Range range{.begin = permission.key, .end = std::string(keys.end), .unbounded = false};
    if (keys.kind == KeyRange::Kind::kFrom) range.unbounded = true;
    // The next key in order is the key followed by a zero byte.
    if (keys.kind == KeyRange::Kind::kOne) range.end = permission.key + '\0';
    if (!range.unbounded && range.end <= range.begin) continue;
    if (ranges_.empty() || (!ranges_.back().unbounded && ranges_.back().end < range.begin)) {
      ranges_.push_back(std::move(range));
      continue;
    }
    Range& last = ranges_.back();
    last.unbounded = last.unbounded || range.unbounded;
    last.end = std::max(last.end, range.end);
  }
}

bool KeyRangeSet::find_end(std::string_view key, KeyEnd& end) const {
  const auto after = std::ranges::upper_bound(ranges_, key, std::less<>(), &Range::begin);
  if (after == ranges_.begin()) return false;
  const Range& range = *std::prev(after);
  if (!range.unbounded && key >= range.end) return false;
  end = range.unbounded ? KeyEnd() : KeyEnd(range.end);
  return true;
}

}  // namespace kv
