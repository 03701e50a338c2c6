// Compares two sorted sequences of keys, for diff, apply and restore-keys.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <ostream>
#include <string>
#include <utility>

#include "libkv/client/pages.h"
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

/// Each call returns the next key, in ascending order, or nothing at the end.
using KeySequence = std::function<Outcome<MaybeKey>()>;

/// The keys of a cluster, without their first `prefix_bytes` bytes. `client` must outlive the result.
KeySequence cluster_sequence(kv::client::Client& client, kv::client::PagesOptions options,
                             std::size_t prefix_bytes = 0);

/// Calls `visit` for each key that exists only on one side, or has different values, in order, until it
/// fails. Holds one key of each side in memory.
Outcome<void> for_each_difference(const KeySequence& first, const KeySequence& second,
                                  const std::function<Outcome<void>(MaybeKey before, MaybeKey after)>& visit);

struct KeyDiffOptions {
  Format format = Format::kSimple;  ///< kSimple, or kJsonl with the values
  bool values = false;              ///< kSimple: also print the values; of text, the lines that differ
  bool decode = false;              ///< print objects of Kubernetes as JSON
  bool removed_values = true;       ///< otherwise only the names of removed keys are printed
};

/// Prints one difference.
void print_change(std::ostream& out, const KeyDiffOptions& options, const MaybeKey& before,
                  const MaybeKey& after);

using DifferenceFilter = std::function<Outcome<bool>(const MaybeKey& before, const MaybeKey& after)>;

/// Prints the differences, or those that `filter` accepts. Returns whether there are any.
Outcome<bool> print_key_diff(std::ostream& out, const KeyDiffOptions& options, const KeySequence& first,
                             const KeySequence& second, const DifferenceFilter& filter = {});

}  // namespace tools
