// The keys that the arguments of restore-keys select.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "libkv/client/client.h"
#include "tools/common/keys/key_diff.h"

namespace tools::kvctl {

class KeySelection {
 public:
  enum class Kind : std::uint8_t {
    kPrefixes,
    kKeys,
    kPatterns,  ///< as in glob(7), but wildcards also match slashes
  };

  /// `arguments` must not be empty.
  KeySelection(Kind kind, std::vector<std::string> arguments);

  /// Ranges that contain all selected keys, in ascending order and without overlap.
  [[nodiscard]] const std::vector<kv::client::KeyRange>& ranges() const { return ranges_; }
  /// What all selected keys start with.
  [[nodiscard]] std::string common_prefix() const;

  /// Returns whether a key is selected, and remembers the arguments that match it.
  bool match(const std::string& key);
  /// The arguments that have not matched any key in match().
  [[nodiscard]] std::vector<std::string> unmatched() const;
  [[nodiscard]] std::size_t size() const { return arguments_.size(); }

 private:
  struct Argument {
    std::string text;
    std::string literal;    // the beginning of all keys that it matches
    bool is_exact = false;  // it matches only `literal`
    bool has_matched = false;
  };

  Kind kind_;
  std::vector<Argument> arguments_;  // sorted by `literal`
  std::vector<kv::client::KeyRange> ranges_;
};

/// Returns the selected keys of `parts`, one part after the other. `selection` must outlive the result.
std::unique_ptr<KeySequence> selected_keys(std::vector<std::unique_ptr<KeySequence>> parts,
                                           KeySelection& selection);

}  // namespace tools::kvctl
