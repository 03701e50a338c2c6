#include "libkv/api/kv/key_spans.h"

#include <algorithm>
#include <iterator>

namespace kv::api {

void KeySpans::add(std::string_view key, std::string_view range_end) {
  if (range_end.empty()) return merge({key, false}, {key, true});
  if (key < range_end) merge({key, false}, {range_end, false});
}

void KeySpans::add(const KeySpans& other) {
  for (const auto& [first, last] : other.spans_) merge(first, last);
}

void KeySpans::merge(Bound first, Bound last) {
  auto next = spans_.upper_bound(first);
  if (next != spans_.begin()) {
    const auto before = std::prev(next);
    if (before->second >= first) {
      first = before->first;
      last = std::max(last, before->second);
      spans_.erase(before);
    }
  }
  while (next != spans_.end() && next->first <= last) {
    last = std::max(last, next->second);
    next = spans_.erase(next);
  }
  spans_.emplace(first, last);
}

bool KeySpans::contains(std::string_view key) const {
  const auto next = spans_.upper_bound(Bound{key, false});
  if (next == spans_.begin()) return false;
  return Bound{key, false} < std::prev(next)->second;
}

}  // namespace kv::api
