// The configuration of a member: typed values that have been checked against each other, and against the
// machine.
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

/// Adds the settings that follow from --token and were not set explicitly, and adds the identity in the token
/// and the errors to `checked`. --token requires --peer, and cannot be combined with options for other ways
/// to create or join a cluster.
void add_join_settings(Settings& settings, CheckedConfig& checked);

/// Returns an error message if `kvd join` lacks --peer or --token.
std::optional<std::string> missing_for_join(const Settings& settings);

/// Returns the first problem found: the process may open too few files; a file that an option names is
/// missing, cannot be read or used; the data directory is not a directory, cannot be written, or belongs to
/// etcd, unless this member `moves` from etcd.
std::optional<Failure> find_start_error(const Config& config, bool moves = false);

/// Finds environment variables that contradict the configuration file. They take precedence in kvd, whereas
/// etcd ignores them if there is a file, so a unit that was written for etcd may mean something else here.
/// Adds a warning for each of them, and an error of the first start if a new cluster could be founded because
/// of one. `checked` is the result for `settings`, and `of_file` has the settings of the file alone.
void report_contradictions(const Settings& settings, const Settings& of_file, CheckedConfig& checked);

/// Returns the text of --help, for kvd itself or for one of its commands.
std::string help_text(std::string_view command = {});
/// Rewrites `help COMMAND`, -h and `version`, which the other programs have too, as --help and --version.
void use_options_for_help(std::vector<std::string>& words);

/// Returns the output for the completion scripts of the shells (tools/common/cli/completion.h), or nothing if
/// `words` does not ask for it.
std::optional<std::string> completion_text(const std::vector<std::string>& words);

}  // namespace tools::kvd
