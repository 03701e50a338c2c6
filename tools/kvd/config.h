// Converts settings to the configuration of a member. Its defaults and rules are in libkv/member/settings.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "libkv/member/config.h"
#include "libkv/member/settings/rules.h"
#include "tools/common/cluster/url.h"
#include "tools/kvd/log_file.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {

struct Config : kv::member::Config {
  raft::LogLevel log_level = raft::LogLevel::kInfo;
  bool log_json = false;
  std::vector<std::string> log_outputs;
  std::optional<LogRotation> log_rotation;
  bool convert_restored = false;
};

/// The configuration and all errors in it. Each error names the option, its value, and the valid values.
struct CheckedConfig {
  kv::member::Config parsed;  ///< as an application would write it, for Member::start()
  Config config;              ///< completed by the rules of libkv
  std::vector<std::string> errors;
  /// Errors in options that only the first start uses. They do not matter if the data directory is already in
  /// use.
  std::vector<std::string> first_start_errors;
  /// Options that were set but have no effect. They are logged once.
  std::vector<std::string> warnings;
  std::vector<std::string> logged_by_member;  ///< those of the warnings that come from libkv
};

/// Parses the settings, and applies kv::member::apply_rules().
CheckedConfig check_settings(const Settings& settings, const kv::member::LookUp& look_up = nullptr);

/// Adds the content of --token to `checked.config`. --token requires --peer, and cannot be combined with
/// options for other ways to create or join a cluster.
void read_join_token(const Settings& settings, CheckedConfig& checked);

/// Returns an error message if `kvd join` lacks --peer or --token.
std::optional<std::string> missing_for_join(const Settings& settings);

/// Returns the result of kv::member::find_obstacle() with its exit code.
std::optional<Failure> find_start_error(const Config& config, bool moves = false);
/// Returns the error of a start with its cause, if that has an exit code of its own.
std::optional<Failure> explain_failed_start(const Config& config, const raft::Error& error);

/// Finds environment variables that contradict the configuration file. They take precedence in kvd, whereas
/// etcd ignores them if there is a file, so a unit that was written for etcd may mean something else here.
/// Adds a warning for each of them, or an error if one overrides a protection, and an error of the first
/// start if a new cluster could be founded because of one. `checked` is the result for `settings`, and
/// `of_file` has the settings of the file alone. An empty option for a file of settings or certificates is an
/// error unless it overrides the file.
void report_contradictions(const Settings& settings, const Settings& of_file, CheckedConfig& checked);

/// Adds an error if a directory is empty, although one that a line of the file had chosen before has data.
/// `replaced` is that of FileRemarks.
void report_hidden_data(const std::vector<std::pair<std::string, Setting>>& replaced,
                        const Settings& settings, CheckedConfig& checked);

/// Returns the text of --help, for kvd itself or for one of its commands.
std::string help_text(std::string_view command = {});
/// Returns what --help shows at a terminal, where the whole text would scroll away.
std::string short_help_text();
/// Rewrites `help COMMAND`, -h and `version`, which the other programs have too, as --help and --version.
void use_options_for_help(std::vector<std::string>& words);

/// Returns the output for the completion scripts of the shells (tools/common/cli/completion.h), or nothing if
/// `words` does not ask for it.
std::optional<std::string> completion_text(const std::vector<std::string>& words);

}  // namespace tools::kvd
