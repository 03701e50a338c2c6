#include "tools/kvd/settings.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <string_view>

#include "libraft/base/text.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"
#include "tools/kvd/options.h"

namespace tools::kvd {
namespace {

using raft::ErrorCode;
using raft::fail;

constexpr auto kPrefixes = std::to_array<std::string_view>({"KVD_", "ETCD_"});

/// Converts the name of a variable to that of an option, e.g. DATA_DIR to data-dir.
std::string option_name(std::string_view variable) {
  std::string name = raft::lower_case(std::string(variable));
  std::ranges::replace(name, '_', '-');
  return name;
}

struct PlainValue {
  std::string text;
  bool differs = false;  ///< from what the value means in etcd, or from what it seems to mean
};

bool is_listed(std::string_view word, std::string_view list) {
  return std::ranges::count(split_list(list), word) > 0;
}

/// Parses an integer as Go writes it: 1_000, 0x10, 0b10, and 0o10 or 010 in octal. Numbers that need all 64
/// bits become the largest one with a sign.
std::optional<std::int64_t> parse_go_integer(std::string text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.erase(0, 1);
  if (text.starts_with('_') || text.ends_with('_') || text.contains("__")) return std::nullopt;
  std::erase(text, '_');
  const std::string prefix = raft::lower_case(text.substr(0, 2));
  const int base = prefix == "0x" ? 16 : prefix == "0b" ? 2 : prefix.starts_with('0') ? 8 : 10;
  if (is_listed(prefix, "0x,0b,0o")) text.erase(0, 2);
  const auto size = parse_number<std::uint64_t>(text, base);
  if (!size) return std::nullopt;
  const auto number =
      static_cast<std::int64_t>(std::min<std::uint64_t>(*size, std::numeric_limits<std::int64_t>::max()));
  return negative ? -number : number;
}

PlainValue plain_number(const OptionSpec& option, const std::string& text) {
  const auto number = parse_go_integer(text);
  if (!number) return {.text = text};
  const std::string usual(option.default_value);
  if (*number == 0 && option.zero_is_default) return {.text = usual};
  if (option.name == "bcrypt-cost" && *number >= 0 &&
      (*number < option.range.min || *number > option.range.max))
    return {.text = usual, .differs = true};
  if (*number > option.range.max && option.no_max_in_etcd)
    return {.text = std::to_string(option.range.max), .differs = true};
  return {.text = std::to_string(*number)};
}

/// Durations of 0 or less leave the defaults of etcd or gRPC in effect. One below a millisecond probably
/// lacks its unit in the configuration file.
PlainValue plain_duration(const OptionSpec& option, const std::string& text) {
  const bool negative = text.starts_with('-');
  const std::string size = text.substr(negative || text.starts_with('+') ? 1 : 0);
  const auto duration =
      size == "0" || size.find_last_of("smh") + 1 == size.size() ? parse_duration(size) : std::nullopt;
  if (!duration) return {.text = text};
  if (!negative && *duration >= std::chrono::milliseconds(1)) return {.text = size};
  if (option.name == "grpc-keepalive-min-time") return {.text = "0"};
  return {.text = std::string(option.default_value), .differs = duration->count() != 0};
}

/// etcd also writes Unix sockets as unix:PATH, and ignores repetitions.
std::string plain_urls(const std::string& text) {
  std::vector<std::string> urls;
  for (const std::string_view item : split_list(text)) {
    std::string url(item);
    if ((url.starts_with("unix:") || url.starts_with("unixs:")) && !url.contains("://"))
      url.insert(url.find(':') + 1, "//");
    if (std::ranges::count(urls, url) == 0) urls.push_back(std::move(url));
  }
  return comma_list(urls);
}

/// Go still knows cipher suites with RC4 and 3DES, and OpenSSL does not.
PlainValue plain_cipher_suites(const std::string& text) {
  const std::vector<std::string_view> all = split_list(text);
  std::vector<std::string> kept;
  for (const std::string_view suite : all) {
    if (!suite.contains("_WITH_RC4_") && !suite.contains("_WITH_3DES_")) kept.emplace_back(suite);
  }
  if (kept.empty() || kept.size() == all.size()) return {.text = text};
  return {.text = comma_list(kept), .differs = true};
}

std::string plain_log_level(const OptionSpec& option, const std::string& text) {
  const std::string level = raft::lower_case(text);
  if (level == "warning") return "warn";
  if (level == "dpanic") return "panic";
  return std::ranges::count(split_list(option.choices, '|'), level) > 0 ? level : text;
}

PlainValue plain_value(const OptionSpec& option, const std::string& text) {
  if (option.kind == ValueKind::kSwitch) {
    if (is_listed(text, "1,t,T,TRUE,True")) return {.text = "true"};
    return {.text = is_listed(text, "0,f,F,FALSE,False") ? "false" : text};
  }
  if (option.support != Support::kSupported) return {.text = text};
  if (text.empty() && option.empty_is_default) return {.text = std::string(option.default_value)};
  if (text.empty() && option.name == "auto-compaction-retention") return {.text = "0"};
  if (text.empty() && option.name == "auth-token") return {.text = "simple", .differs = true};
  if (option.kind == ValueKind::kCount || option.kind == ValueKind::kNumber)
    return plain_number(option, text);
  if (option.kind == ValueKind::kDuration) return plain_duration(option, text);
  if (option.name.ends_with("-urls")) return {.text = plain_urls(text)};
  if (option.name == "cipher-suites") return plain_cipher_suites(text);
  return {.text = option.name == "log-level" ? plain_log_level(option, text) : text};
}

/// They are applied by reload() in main.cc.
constexpr auto kReloadable = std::to_array<std::string_view>({"log-level"});

constexpr auto kFirstStartOnly = std::to_array<std::string_view>(
    {"initial-cluster", "initial-cluster-state", "initial-cluster-token", "peer", "token"});

std::string_view value_of(const Settings& settings, const OptionSpec& option) {
  const auto set = settings.find(option.name);
  return set == settings.end() ? option.default_value : std::string_view(set->second.value);
}

}  // namespace

raft::Result<Settings> parse_arguments(std::span<const std::string> arguments) {
  auto items = read_command_line({arguments.begin(), arguments.end()}, option_tables());
  if (!items) {
    std::string name = items.error().option.substr(0, items.error().option.find('='));
    if (!name.starts_with("--")) name.insert(0, "-");
    return fail(ErrorCode::kInvalidArgument, name,
                items.error().lacks_value ? "requires a value" : "is not an option of kvd; see kvd --help");
  }
  Settings settings;
  for (auto& [option, name, value] : *items) {
    if (option == nullptr) {
      return fail(ErrorCode::kInvalidArgument, value, "is not a command or an option of kvd; see kvd --help");
    }
    settings.insert_or_assign(setting_name(*option, name), Setting{std::move(value), "--" + name});
  }
  return settings;
}

std::string setting_name(const OptionSpec& option, std::string_view name) {
  return std::string(option.alias_of.empty() ? name : option.alias_of);
}

void add_environment(Settings& settings, const Environment& environment) {
  for (const OptionSpec& option : option_tables().common()) {
    if (option.only_on_command_line || option.name.ends_with('*')) continue;
    auto variable = find_variable(environment, kPrefixes, option.name);
    if (variable) settings.try_emplace(setting_name(option, option.name), std::move(*variable));
  }
}

bool is_from_environment(const Setting& setting) {
  const auto begins_with = [&](std::string_view prefix) { return setting.origin.starts_with(prefix); };
  return std::ranges::any_of(kPrefixes, begins_with) && !setting.origin.contains(' ');
}

void add_service_defaults(Settings& settings, const Environment& environment) {
  constexpr const char* kVariable = "STATE_DIRECTORY";
  const auto directories = environment(kVariable);
  if (!directories || directories->empty()) return;
  settings.try_emplace("data-dir", Setting{directories->substr(0, directories->find(':')), kVariable});
}

std::vector<std::string> unknown_variables(std::span<const std::string> environment) {
  // Variables of etcd, and of scripts that start it, which are not options.
  static const std::set<std::string_view> known{"ETCD_VERSION", "ETCD_UNSUPPORTED_ARCH"};
  std::vector<std::string> unknown;
  for (std::string_view variable : environment) {
    const std::string_view name = variable.substr(0, variable.find('='));
    for (std::string_view prefix : kPrefixes) {
      if (!name.starts_with(prefix) || known.contains(name)) continue;
      if (option_tables().find(option_name(name.substr(prefix.size()))) == nullptr)
        unknown.emplace_back(name);
    }
  }
  return unknown;
}

Settings with_plain_values(Settings settings, std::vector<std::string>& warnings) {
  for (auto& [name, setting] : settings) {
    PlainValue plain = plain_value(*option_tables().find(name), setting.value);
    if (plain.differs)
      warnings.push_back(setting.origin + " is '" + setting.value + "'; kvd uses " + plain.text + " instead");
    setting.value = std::move(plain.text);
  }
  return settings;
}

SettingChanges find_changes(const Settings& before, const Settings& after) {
  SettingChanges changes;
  for (const OptionSpec& option : option_tables().common()) {
    if (option.support != Support::kSupported || std::ranges::count(kFirstStartOnly, option.name) > 0)
      continue;
    if (value_of(before, option) == value_of(after, option)) continue;
    const bool reloadable = std::ranges::count(kReloadable, option.name) > 0;
    (reloadable ? changes.reloadable : changes.needs_restart).push_back(option.name);
  }
  std::ranges::sort(changes.reloadable);
  std::ranges::sort(changes.needs_restart);
  return changes;
}

}  // namespace tools::kvd
