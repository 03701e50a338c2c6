#include "tools/kvd/config.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "libraft/base/escape.h"
#include "libraft/base/file_text.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"
#include "tools/kvd/options.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {
namespace {

void read_cluster(SettingsReader& reader, Config& config) {
  constexpr std::string_view kState = "initial-cluster-state";
  const std::string error = find_choice_error(*option_tables().find(kState), reader.text(kState));
  if (!error.empty()) reader.add_first_start_error(kState, error);
  config.creates_cluster = reader.is_set(kState) && reader.text(kState) == "new";
  const std::string text = reader.text("initial-cluster");
  // etcd takes its default for no value, even if it is set.
  if (text == "default=http://localhost:2380" && config.name != "default") return;
  auto cluster = parse_initial_cluster(text);
  if (!cluster) return reader.add_first_start_error("initial-cluster", cluster.error().what);
  if (cluster->empty() && !text.empty())
    reader.add_first_start_error("initial-cluster", "must contain this member's name, '" + config.name + "'");
  config.initial_cluster = std::move(*cluster);
}

/// An invalid value is no error: the log is still written and rotated.
void read_log_rotation(SettingsReader& reader, Config& config) {
  if (!reader.options.is_on("enable-log-rotation")) return;
  const auto rotation = parse_log_rotation(reader.text("log-rotation-config-json"));
  if (!rotation) reader.warn("--log-rotation-config-json must be a JSON object; the defaults apply");
  config.log_rotation = rotation.value_or(LogRotation());
}

/// What a missing --advertise-client-urls means in etcd depends on where the options are written.
void read_advertised_urls(SettingsReader& reader, Config& config) {
  if (reader.text("advertise-client-urls").empty()) config.advertise_client_urls = config.listen_client_urls;
  if (reader.is_set("listen-client-urls") && !reader.is_set("advertise-client-urls")) {
    if (reader.options.origin("listen-client-urls").contains(" line ")) {
      // etcd only insists on it without a file.
      reader.warn("advertise-client-urls is not set, so clients are told to use " +
                  reader.text("advertise-client-urls"));
    } else {
      reader.add_error("advertise-client-urls", "must be set when --listen-client-urls is");
    }
  }
}

/// Old versions of etcd required certificates with these options, which are now ignored.
void check_old_ca_options(SettingsReader& reader, const Settings& settings) {
  for (const std::string prefix : {"", "peer-"}) {
    const auto old = settings.find(prefix + "ca-file");
    if (old != settings.end() && !old->second.value.empty() && !reader.text(prefix + "cert-file").empty() &&
        reader.text(prefix + "trusted-ca-file").empty())
      reader.add_error(prefix + "trusted-ca-file", "must be set in place of " + old->second.origin);
  }
}

/// Returns what a shell, an editor or a template has evidently left in a path, or an empty string. Files of
/// variables keep comments and quotes in the value, depending on the program that reads them.
std::string_view find_slip(const std::string& path, bool is_variable) {
  if (std::ranges::any_of(path, [](unsigned char c) { return c < 0x20; }))
    return "has a control character, such as the end of a line from Windows";
  if (path.starts_with(' ') || path.ends_with(' ') || (is_variable && raft::has_no_break_space(path)))
    return "has a space at one end, or a no-break space";
  if (path.find_first_of("\"'-=") == 0 || path.starts_with("\u201c") || path.starts_with("\u2018") ||
      path.ends_with(';') || path.ends_with(','))
    return "has quotes or other punctuation around it";
  if (path.starts_with('~') || path.starts_with('$') || path.contains("/$"))
    return "has a ~ or a variable that nothing has expanded";
  const std::size_t comment = path.find_first_of("#;");
  if (comment == std::string::npos || comment == 0) return "";
  const std::string before = path.substr(0, path.find_last_not_of(' ', comment - 1) + 1);
  const bool follows_data =
      !before.empty() && kv::DataDirectory(before).state() != kv::DataDirectory::State::kEmpty;
  return follows_data || (is_variable && before.size() < comment) ? "has a comment in it" : "";
}

/// A member would create a misread directory, and serve an empty store from it. One that exists is meant.
void check_directories(SettingsReader& reader, const Settings& settings, const Config& config) {
  const auto check = [&](const std::string& option, const std::string& path) {
    const auto set = settings.find(option);
    if (std::error_code error; set == settings.end() || std::filesystem::exists(path, error)) return;
    const std::string& value = set->second.value;
    const std::string_view slip =
        value.empty() ? "is empty" : find_slip(value, is_from_environment(set->second));
    if (slip.empty()) return;
    reader.checked.errors.push_back(
        set->second.origin + " is '" + raft::printable(value) + "'; it " + std::string(slip) +
        "; correct it, or if you mean it, first create the directory " + raft::printable(path));
  };
  check(reader.is_set("data-dir") ? "data-dir" : "name", config.data_dir);
  if (!config.wal_dir.empty()) check("wal-dir", config.wal_dir);
}

/// Adds errors of libkv, with the source and the text of each value. One that could not be parsed has its
/// error already.
void add_errors(const SettingsReader& reader, const std::vector<kv::member::ConfigError>& errors,
                std::vector<std::string>& lines) {
  for (const auto& [option, what, is_complete] : errors) {
    if (reader.unparsed.contains(option)) continue;
    lines.push_back(is_complete ? std::string("--").append(option).append(" ").append(what)
                                : reader.describe(option, what));
  }
}

}  // namespace

CheckedConfig check_settings(const Settings& given, const kv::member::LookUp& look_up) {
  CheckedConfig checked;
  Config& config = checked.config;
  config.uses_etcd_defaults = true;
  Settings settings = with_plain_values(given, checked.warnings);
  const auto peer_urls = given.find("initial-advertise-peer-urls");
  if (peer_urls != given.end() && peer_urls->second.value.empty()) settings.erase(peer_urls->first);
  SettingsReader reader{ParsedOptions(settings, option_tables()), checked, {}};
  for (const auto& [name, setting] : settings) reader.check(*option_tables().find(name), setting);
  set_fields(reader, config);
  if (!parse_integer(reader.text("quota-backend-bytes"))) {
    reader.add_error(
        "quota-backend-bytes",
        "must be a whole number or a size such as 8GiB; 0 means 2 GiB, a negative number means no limit");
  }
  read_advertised_urls(reader, config);
  read_cluster(reader, config);
  read_log_rotation(reader, config);
  check_old_ca_options(reader, settings);
  if (const std::string mode = reader.text("proxy"); mode == "on" || mode == "readonly")
    reader.add_error("proxy", "must be off: kvd is no proxy, and would serve a store of its own");
  read_join_token(settings, checked);
  if (!config.join_token) reader.unparsed.emplace("peer");
  if (config.audit_log && config.log_level > raft::LogLevel::kInfo)
    reader.add_error("audit-log", "needs --log-level=info or debug");

  checked.parsed = static_cast<const kv::member::Config&>(config);
  kv::member::ConfigReport report = apply_rules(config, look_up);
  check_directories(reader, settings, config);
  add_errors(reader, report.errors, checked.errors);
  add_errors(reader, report.first_start_errors, checked.first_start_errors);
  checked.warnings.insert(checked.warnings.end(), report.warnings.begin(), report.warnings.end());
  checked.logged_by_member = std::move(report.warnings);
  return checked;
}

}  // namespace tools::kvd
