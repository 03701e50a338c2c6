// The values of single options: the spellings that etcd accepts for them, and their syntax.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/cli/options.h"
#include "tools/kvd/config.h"

namespace tools::kvd {

struct PlainValue {
  std::string text;
  bool differs = false;  ///< from what the value means in etcd, or from what it seems to mean
};

/// These rewrite a value for with_plain_values(). The first one goes by the kind of the option.
PlainValue plain_value(const OptionSpec& option, const std::string& text);
PlainValue plain_log_level(const OptionSpec& option, const std::string& text);

/// Reads settings one by one and collects the errors in them.
struct SettingsReader {
  [[nodiscard]] std::string text(std::string_view name) const { return options.text(name); }
  [[nodiscard]] bool is_set(std::string_view name) const { return options.is_set(name); }
  /// Checks a value against the table of options.
  void check(const OptionSpec& option, const Setting& setting);
  /// Returns the URLs of an option; none if it is not set. Those of options for peers cannot be Unix sockets.
  std::vector<Url> read_urls(std::string_view name);

  void warn(std::string warning) { checked.warnings.push_back(std::move(warning)); }
  void add_error(std::string_view name, const std::string& what) {
    unparsed.emplace(name);
    checked.errors.push_back(describe(name, what));
  }
  void add_first_start_error(std::string_view name, const std::string& what) {
    checked.first_start_errors.push_back(describe(name, what));
  }
  [[nodiscard]] std::string describe(std::string_view name, const std::string& what) const;

  ParsedOptions options;
  CheckedConfig& checked;
  std::set<std::string> unparsed;  ///< the options that have an error
};

/// Returns what is wrong with a value if it is not one of the option's choices, or else an empty string.
std::string find_choice_error(const OptionSpec& option, std::string_view value);

/// The syntax of a value that is more than one field.
struct Syntax {
  PlainValue (*plain)(const OptionSpec& option, const std::string& text);
  void (*read)(SettingsReader& reader, std::string_view name, Config& config);
};
extern const Syntax kPeersToJoin;
extern const Syntax kRetention;     ///< needs the mode of the compaction
extern const Syntax kCipherSuites;  ///< needs the versions of TLS
extern const Syntax kTokenType;

}  // namespace tools::kvd
