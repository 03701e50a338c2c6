// Treats keys as paths: the options that kvctl and kvsnap share for this, and the sizes by directory.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <ostream>
#include <string>
#include <string_view>

#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/format.h"

namespace tools {

/// tree and du show no directories below this level. Their output grows with the square of the depth.
inline constexpr std::uint64_t kLevelsMax = 256;

inline constexpr std::array kDelimiterOption = {
    text_option("delim", "TEXT", "delimiter between the parts of a key", "/"),
};

inline constexpr std::array kDepthOptions = {
    count_option("depth", "N", "show at most N levels of directories (0: all)"),
};

inline constexpr std::array kUsageOptions = {
    OptionSpec{.name = "all-revisions", .help = "also count older revisions, and keys that were deleted"},
    count_option("largest", "N", "print the N largest keys instead of directories"),
};

/// As in get and del, --prefix can stand before or after the prefix. It takes a word that follows it along,
/// because that need not be at the place of PREFIX: kvsnap ls --prefix app/ SNAPSHOT.
inline constexpr std::array kPrefixOption = {
    OptionSpec{.name = "prefix",
               .kind = ValueKind::kUnknown,
               .help = "optional: PREFIX always matches all keys that start with it"},
};

/// Returns the optional argument PREFIX at `position`, for a command that has kPrefixOption.
Outcome<std::string> prefix_argument(const ParsedOptions& parsed, std::size_t position);

struct KeyUsageOptions {
  std::string prefix;       ///< that all keys have
  std::string delimiter;    ///< between the parts of a key; not empty
  std::uint64_t depth = 0;  ///< levels of directories below the prefix; 0: all
  std::size_t largest = 0;  ///< if not 0, this many keys are listed instead of directories, the largest first
};

/// Counts keys and their sizes by directory. Not thread-safe.
class KeyUsage {
 public:
  explicit KeyUsage(KeyUsageOptions options) : options_(std::move(options)) {}

  /// Adds a key to each directory that contains it. `changes` is its version: how often it was written since
  /// it was created.
  void add(std::string_view key, std::uint64_t value_bytes, std::int64_t changes);
  [[nodiscard]] bool empty() const { return directories_.empty() && largest_.empty(); }
  /// `command` is named in the error for a format that is not supported.
  Outcome<void> print(std::ostream& out, std::string_view command, Format format) const;
  /// Returns a line that names the limits if print() leaves out directories because of them.
  [[nodiscard]] std::string notice() const;

 private:
  struct Directory {
    std::uint64_t bytes = 0;  // of the keys and their current values
    std::uint64_t keys = 0;
    std::uint64_t changes = 0;
  };

  const KeyUsageOptions options_;
  std::map<std::string, Directory, std::less<>> directories_;
  std::multimap<std::uint64_t, std::pair<std::string, Directory>, std::greater<>> largest_;  // by bytes
  bool is_cut_ = false;
};

}  // namespace tools
