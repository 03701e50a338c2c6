// The configuration of a member: typed values that have been checked against each other.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "libkv/member/config.h"
#include "tools/common/cluster/url.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {

struct Config : kv::member::Config {
  raft::LogLevel log_level = raft::LogLevel::kInfo;
  bool log_json = false;
  bool skips_peer_hosts = false;  ///< one of the reasons to clear verify_peer_hosts
};

/// The configuration and all errors in it. Each error names the option, its value, and the valid values.
struct CheckedConfig {
  Config config;
  std::vector<std::string> errors;
  /// Errors in options that only the first start uses. They do not matter if the data directory is already in
  /// use.
  std::vector<std::string> first_start_errors;
  /// Options that were set but have no effect. They are logged once.
  std::vector<std::string> warnings;
};

/// Returns the IP addresses of the host of a URL; none if they cannot be looked up.
using LookUp = std::function<std::vector<std::string>(const Url& url)>;

/// Converts settings to a configuration and checks them. `look_up` is only called before the first start, if
/// this member has other URLs in --initial-cluster than it advertises; without it, these are an error.
CheckedConfig check_settings(const Settings& settings, const LookUp& look_up = nullptr);

/// Returns the text of --help.
std::string help_text();
std::string move_help_text();

/// Returns the output for the completion scripts of the shells (tools/common/cli/completion.h), or nothing if
/// `words` does not ask for it.
std::optional<std::string> completion_text(const std::vector<std::string>& words);

}  // namespace tools::kvd
