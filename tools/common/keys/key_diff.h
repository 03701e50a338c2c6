// Compares two sorted sequences of keys, for kvctl diff and kvsnap diff.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <ostream>
#include <string>
#include <utility>

#include "tools/common/cli/outcome.h"
#include "tools/common/output/format.h"

namespace tools {

/// A key at one revision.
struct KeyState {
  std::string key;
  std::string value;
  std::int64_t mod_revision = 0;
  std::int64_t lease = 0;
};
using MaybeKey = std::optional<KeyState>;

class KeySequence {
 public:
  virtual ~KeySequence() = default;
  /// Returns the next key, in ascending order, or nothing at the end.
  virtual Outcome<MaybeKey> next() = 0;
};

/// The items of a map from keys to kv::LiveKey, whose keys are printed without the first
/// `prefix_bytes` bytes.
template <class Map>
class MapSequence final : public KeySequence {
 public:
  explicit MapSequence(Map map, std::size_t prefix_bytes = 0)
      : map_(std::move(map)), prefix_bytes_(prefix_bytes) {}

  Outcome<MaybeKey> next() override {
    if (map_.empty()) return std::nullopt;
    auto node = map_.extract(map_.begin());
    auto& item = node.mapped();
    return KeyState{.key = node.key().substr(prefix_bytes_),
                    .value = std::move(item.value),
                    .mod_revision = item.modified,
                    .lease = item.lease};
  }

 private:
  Map map_;
  const std::size_t prefix_bytes_;
};

/// Calls `visit` for each key that exists only on one side, or has different values, in order, until it
/// fails. Holds one key of each side in memory.
Outcome<void> for_each_difference(KeySequence& first, KeySequence& second,
                                  const std::function<Outcome<void>(MaybeKey before, MaybeKey after)>& visit);

struct KeyDiffOptions {
  Format format = Format::kSimple;  ///< kSimple, or kJsonl with the values
  bool values = false;              ///< kSimple: also print the values
  bool decode = false;              ///< print objects of Kubernetes as JSON
};

/// Prints the differences. Returns whether there are any.
Outcome<bool> print_key_diff(std::ostream& out, const KeyDiffOptions& options, KeySequence& first,
                             KeySequence& second);

}  // namespace tools
