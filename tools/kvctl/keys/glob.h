// The patterns of --glob.
#pragma once

#include <optional>
#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/cli/options.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

inline constexpr OptionSpec kGlobOption{
    .name = "glob", .help = "match keys by a pattern with *, ? and [...], which also match /"};

/// A pattern for keys, as in glob(7), but wildcards also match slashes. Servers know no patterns, so a
/// command reads range() and leaves out the keys that do not match.
class Glob {
 public:
  /// Fails with kExitUsage.
  static Outcome<Glob> parse(std::string pattern);

  [[nodiscard]] const std::string& pattern() const { return pattern_; }
  /// The keys that begin with the text before the first wildcard.
  [[nodiscard]] KeyRange range() const;
  [[nodiscard]] bool matches(std::string key) const;

  /// Remove what does not match.
  void filter(etcdserverpb::RangeResponse& response) const;
  void filter(etcdserverpb::WatchResponse& response) const;

 private:
  std::string pattern_;
};

/// Returns the pattern in `arguments`, or nothing without the option --glob. Fails with kExitUsage.
Outcome<std::optional<Glob>> read_glob(const ParsedOptions& options,
                                       const std::vector<std::string>& arguments);

}  // namespace tools::kvctl
