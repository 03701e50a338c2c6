#include "libkv/backup/settings.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <expected>
#include <system_error>
#include <utility>

#include "libraft/base/descriptor.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/duration.h"
#include "libraft/base/edit_distance.h"
#include "libraft/base/file_text.h"
#include "libraft/base/text.h"
#include "libraft/base/units.h"

namespace kv::backup {
namespace {

constexpr std::size_t kSettingsBytesMax = 64U << 10U;
constexpr std::size_t kSettingErrorsMax = 10;
constexpr std::string_view kBlanks = " \t";
constexpr std::string_view kNameCharacters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";

/// The variables that rclone, age and their libraries are known to read.
constexpr auto kPassedPrefixes = std::to_array<std::string_view>(
    {"RCLONE_", "AWS_", "AZURE_", "GOOGLE_", "OS_", "ST_", "OCI_", "KRB5", "SSL_", "SSH_", "XDG_", "LC_"});
constexpr auto kPassedNames =
    std::to_array<std::string_view>({"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY", "http_proxy",
                                     "https_proxy", "all_proxy", "no_proxy", "TMPDIR", "PATH", "HOME", "USER",
                                     "TZ", "LANG", "GOGC", "GODEBUG", "GOMAXPROCS", "GOMEMLIMIT"});
/// What comes with text that is copied from a web page: special spaces, and typographic quotes.
constexpr auto kLookAlikes = std::to_array<std::string_view>(
    {"\u00a0", "\u200b", "\u202f", "\u3000", "\ufeff", "\u2018", "\u2019", "\u201c", "\u201d", "\u201e"});

bool is_passed_on(std::string_view name) {
  if (name == "RCLONE_REMOTE") return false;  // rclone has no such variable, so REMOTE is meant
  return std::ranges::count(kPassedNames, name) != 0 ||
         std::ranges::any_of(kPassedPrefixes, [name](std::string_view one) { return name.starts_with(one); });
}

bool is_setting(std::string_view name);

/// A value, or what is wrong with its text.
template <class T>
using Parsed = std::expected<T, std::string>;

/// Splits a text, whose lines all end with a line feed, into assignments.
class AssignmentScanner {
 public:
  explicit AssignmentScanner(std::string_view text) : rest_(text) {}

  /// Skips empty lines and comments. Returns false at the end.
  bool find_next() {
    for (take_all(kBlanks); is_at("\n#;"); take_all(kBlanks)) skip_line();
    return !rest_.empty();
  }
  void skip_line() {
    while (!rest_.empty() && take() != '\n') {
    }
  }
  [[nodiscard]] std::size_t line() const { return line_; }
  [[nodiscard]] std::string_view rest() const { return rest_; }

  /// Returns the name and the value, and stays in the last line of the assignment.
  Parsed<std::pair<std::string, std::string>> assignment() {
    std::string name = take_all(kNameCharacters);
    if (!take_all(kBlanks).empty() && name == "export") name = take_all(kNameCharacters);
    take_all(kBlanks);
    if (name.empty() || !is_at("=")) return std::unexpected("expected NAME=VALUE, or a comment after #");
    take();
    if (!take_all(kBlanks).empty() && is_at("#")) return std::pair(name, std::string());
    is_strict_ = is_setting(name);
    is_used_ = is_strict_ || is_passed_on(name);
    const Parsed<std::string> value = is_at("'\"") ? quoted() : unquoted();
    if (!value) return std::unexpected(name + ": " + value.error());
    return std::pair(name, *value);
  }

 private:
  static constexpr const char* kNotExpanded =
      "variables and commands are not expanded; write the value itself, or put a literal $ in single quotes";

  [[nodiscard]] bool is_at(std::string_view characters) const {
    return !rest_.empty() && characters.contains(rest_.front());
  }
  char take() {
    const char first = rest_.front();
    rest_.remove_prefix(1);
    if (first == '\n') ++line_;
    return first;
  }
  std::string take_all(std::string_view characters) {
    std::string taken;
    while (is_at(characters)) taken += take();
    return taken;
  }

  [[nodiscard]] bool is_at_expansion(const std::string& before) const {
    if (!is_used_) return false;
    if (is_strict_ || before.empty() || before.ends_with(':')) return is_at("$`");
    return rest_.starts_with("${") || rest_.starts_with("$(");
  }

  Parsed<std::string> quoted() {
    const AssignmentScanner start = *this;
    const char quote = take();
    std::string value;
    while (!rest_.starts_with(quote)) {
      if (rest_.empty() || (is_strict_ && is_at("\n"))) {
        *this = start;
        return std::unexpected("the closing quote is missing");
      }
      if (quote == '"' && is_at_expansion(value)) return std::unexpected(kNotExpanded);
      const char next = take();
      if (quote != '"' || next != '\\' || !is_at("\"\\$`\n")) {
        value += next;
      } else if (const char escaped = take(); escaped != '\n') {
        value += escaped;
      }
    }
    take();
    take_all(kBlanks);
    if (!is_at("\n#")) return std::unexpected("only a comment may follow the closing quote");
    return value;
  }

  Parsed<std::string> unquoted() {
    for (std::string value;;) {
      const std::string blanks = take_all(kBlanks);
      if (rest_.empty() || is_at(blanks.empty() ? "\n" : "\n#")) return value;
      if (is_at_expansion(value)) return std::unexpected(kNotExpanded);
      if (!blanks.empty() && is_at_assignment()) return std::unexpected("each setting needs its own line");
      if (is_strict_ && (is_at(";") || (!blanks.empty() && rest_.starts_with("//"))))
        return std::unexpected("comments begin with #; put a value that contains ; or // in quotes");
      if (is_strict_ && is_at("'\"") && std::ranges::count(value, rest_.front()) % 2 == 0 &&
          rest_.substr(1).starts_with('\n'))
        return std::unexpected("the opening quote is missing");
      value += blanks;
      if (is_at("\\")) take();
      if (const char next = take(); next != '\n') value += next;
    }
  }

  /// The base64 of an SSH key can end with = too, but has lower-case letters.
  [[nodiscard]] bool is_at_assignment() const {
    const std::size_t end = rest_.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
    return end > 0 && rest_[end] == '=';
  }

  std::string_view rest_;
  std::size_t line_ = 1;
  bool is_strict_ = true;  // not for the variables of other programs, where a password can have any character
  bool is_used_ = true;    // the service, rclone or age reads this variable
};

Parsed<std::string> directory_setting(std::string_view value) {
  if (!value.starts_with('/')) return std::unexpected("must be an absolute path");
  while (value.size() > 1 && value.ends_with('/')) value.remove_suffix(1);
  return std::string(value);
}

Parsed<std::string> backup_dir_setting(std::string_view value) {
  if (!value.starts_with('/') && value.contains(':'))
    return std::unexpected("must be a directory on this machine; a remote belongs in REMOTE");
  return value == kSettingOff ? std::string(value) : directory_setting(value);
}

Parsed<std::string> remote_setting(std::string_view value) {
  constexpr std::string_view kOptionalPrefix = "rclone:";
  if (value.empty() || value == kSettingOff) return std::string();
  if (value.starts_with(kOptionalPrefix)) value.remove_prefix(kOptionalPrefix.size());
  if (value.starts_with('/') || value.find(':') < value.find('/')) return std::string(value);
  return std::unexpected(
      "must be a remote of rclone with a colon, such as s3:bucket/kvd, or an absolute path");
}

Parsed<std::string> keys_setting(std::string_view value) {
  if (value.contains("AGE-SECRET-KEY-")) return std::unexpected("is a private key; specify the public one");
  if (value.empty() || value == kSettingOff || value.starts_with("age1") || value.starts_with("ssh-") ||
      value.starts_with('/'))
    return std::string(value);
  return std::unexpected(
      "must be public keys (age1... or ssh-...), the absolute path of a file with them, or none");
}

Parsed<std::uint64_t> days_setting(std::string_view value) {
  if (const auto days = raft::parse_number<std::uint32_t>(value)) return *days;
  constexpr std::chrono::days kOneDay{1};
  if (const auto time = raft::parse_duration_with_unit(value); time && (*time % kOneDay).count() == 0)
    return static_cast<std::uint64_t>(*time / kOneDay);
  return std::unexpected("must be a whole number, such as 14");
}

Parsed<std::chrono::milliseconds> duration_setting(std::string_view value) {
  const auto duration = raft::parse_duration_with_unit(value);
  if (duration && *duration >= std::chrono::milliseconds(1))
    return std::chrono::floor<std::chrono::milliseconds>(*duration);
  return std::unexpected("must be a positive duration with a unit, such as 30s, 5m, 12h or 7d");
}

template <auto kField, auto kParse>
Parsed<void> store_setting(Settings& settings, std::string_view value) {
  auto parsed = kParse(value);
  if (!parsed) return std::unexpected(parsed.error());
  settings.*kField = std::move(*parsed);
  return {};
}

struct KnownSetting {
  std::string_view name;
  Parsed<void> (*store)(Settings&, std::string_view);
};
constexpr auto kKnownSettings = std::to_array<KnownSetting>({
    {"DATA_DIR", store_setting<&Settings::data_dir, directory_setting>},
    {"BACKUP_DIR", store_setting<&Settings::backup_dir, backup_dir_setting>},
    {"KEEP_DAYS", store_setting<&Settings::keep_days, days_setting>},
    {"REMOTE", store_setting<&Settings::remote, remote_setting>},
    {"ENCRYPT_TO", store_setting<&Settings::encrypt_to, keys_setting>},
    {"BACKUP_INTERVAL", store_setting<&Settings::backup_interval, duration_setting>},
    {"TEST_INTERVAL", store_setting<&Settings::test_interval, duration_setting>},
    {"UPLOAD_INTERVAL", store_setting<&Settings::upload_interval, duration_setting>},
    {"MAX_LOSS", store_setting<&Settings::max_loss, duration_setting>},
    {"STEP_TIMEOUT", store_setting<&Settings::step_timeout, duration_setting>},
});

bool is_setting(std::string_view name) {
  return std::ranges::count(kKnownSettings, name, &KnownSetting::name) != 0;
}

/// The settings whose defaults could lose backups or writes, send them to another place, leave them
/// unencrypted, or hide that they are behind.
constexpr auto kVitalSettings =
    std::to_array<std::string_view>({"DATA_DIR", "BACKUP_DIR", "KEEP_DAYS", "REMOTE", "ENCRYPT_TO",
                                     "BACKUP_INTERVAL", "TEST_INTERVAL", "UPLOAD_INTERVAL", "MAX_LOSS"});

/// Returns the vital setting that `word` is, or is a misspelling of; otherwise an empty string.
std::string_view vital_setting_like(std::string_view word) {
  const std::string name = raft::upper_case(std::string(word));
  for (const std::string_view vital : kVitalSettings) {
    const std::size_t typos_max = std::min<std::size_t>(vital.size() / 4, 2);
    if (name.size() <= vital.size() + typos_max && raft::edit_distance(name, vital) <= typos_max)
      return vital;
  }
  return {};
}

bool is_age_key(std::string_view text) {
  return text.starts_with("age1") || text.starts_with("ssh-ed25519 ") || text.starts_with("ssh-rsa ");
}

/// Whether a malformed line may be meant for the service, so that it must not be ignored.
bool may_hide_setting(std::string_view text) {
  if (!vital_setting_like(text.substr(0, text.find('='))).empty()) return true;
  for (bool is_first = true; !text.empty(); text.remove_prefix(1)) {
    const std::string_view word = text.substr(0, text.find_first_not_of(kNameCharacters));
    if (is_age_key(text) || is_setting(word)) return true;
    if (is_first && (word.starts_with("RCLONE_") || !vital_setting_like(word).empty())) return true;
    is_first = is_first && (word.empty() || word == "export");
    text.remove_prefix(std::min(word.size(), text.size() - 1));
  }
  return false;
}

/// The line and the value of the last assignment to each name.
using Assignments = std::map<std::string, std::pair<std::size_t, std::string>, std::less<>>;

/// Returns the vital setting that an unknown name seems to stand for; otherwise an empty string.
std::string_view setting_meant(const std::string& name, const Assignments& all) {
  const std::string& value = all.at(name).second;
  if (is_age_key(value)) {
    const auto keys = all.find("ENCRYPT_TO");
    if (keys == all.end() || keys->second.second.empty() || keys->second.second == kSettingOff)
      return "ENCRYPT_TO";
  }
  if (all.contains("ENCRYPT_TO") && !all.contains("REMOTE") && value.find(':') < value.find('/') &&
      !value.contains("://"))
    return "REMOTE";
  for (const std::string_view vital : kVitalSettings) {
    if (name.ends_with(std::string(vital).insert(0, 1, '_')) && !all.contains(vital)) return vital;
  }
  const std::string_view like = vital_setting_like(name);
  return all.contains(like) && name.starts_with(like) ? "" : like;  // REMOTE2 is fine beside REMOTE
}

/// The file is also the environment of the operator's own commands, so other names are allowed, and are
/// passed on. One that seems meant as a vital setting is an error, because another value would apply instead.
Parsed<void> apply_variable(Settings& settings, const std::string& name, const Assignments& all) {
  const auto& [line, value] = all.at(name);
  // A value can hide a setting, as in Environment=KEEP_DAYS=90.
  for (const std::string_view vital : kVitalSettings) {
    if (value.contains(std::string(vital) + "="))
      return std::unexpected(std::string(vital) + " needs its own line");
  }
  if (!is_passed_on(name)) {
    if (const std::string_view meant = setting_meant(name, all); !meant.empty())
      return std::unexpected("unknown setting; write " + std::string(meant) +
                             ", or rename it if you do not mean that");
    settings.warnings.push_back("line " + std::to_string(line) + ": " + name +
                                " is not a setting of the backups, and is only passed to other programs");
  }
  if (name != kSettingsVariable) settings.environment[name] = value;
  return {};
}

Parsed<void> apply_setting(Settings& settings, const std::string& name, const Assignments& all) {
  const auto known = std::ranges::find(kKnownSettings, name, &KnownSetting::name);
  if (known == kKnownSettings.end()) return apply_variable(settings, name, all);
  const std::string& value = all.at(name).second;
  if (std::ranges::any_of(value, [](unsigned char c) { return c < ' '; }) || value.ends_with(' ') ||
      std::ranges::any_of(kLookAlikes, [&](std::string_view one) { return value.contains(one); }))
    return std::unexpected("contains an invisible character or a typographic quote; type the line again");
  return known->store(settings, value);
}

}  // namespace

Settings parse_settings(std::string_view text) {
  if (text.size() > kSettingsBytesMax) return {.errors = {"is larger than 64 KiB"}};
  const auto converted = raft::text_of_file(text);
  if (!converted) return {.errors = {converted.error().text()}};
  const std::string lines = *converted + "\n";
  Settings settings;
  std::map<std::size_t, std::string> errors;  // by line
  Assignments assigned;
  for (AssignmentScanner scanner(lines); errors.size() < kSettingErrorsMax && scanner.find_next();) {
    const std::size_t line = scanner.line();
    const std::string_view from = scanner.rest();
    const auto found = scanner.assignment();
    scanner.skip_line();
    if (found) {
      assigned[found->first] = {line, found->second};
    } else if (may_hide_setting(from.substr(0, from.size() - scanner.rest().size()))) {
      errors[line] = found.error();
    } else {
      settings.warnings.push_back("line " + std::to_string(line) + " is ignored: " + found.error());
    }
  }
  settings.has_keep_days = assigned.contains("KEEP_DAYS");
  for (const auto& [name, last] : assigned) {
    const Parsed<void> applied = apply_setting(settings, name, assigned);
    if (!applied && errors.size() < kSettingErrorsMax) errors[last.first] = name + ": " + applied.error();
  }
  settings.keeps_all = !settings.has_keep_days && !settings.warnings.empty();
  if (settings.keeps_all)
    settings.warnings.emplace_back(
        "no backups are deleted until KEEP_DAYS is set, in case such a line was meant to set it");
  for (const auto& [line, error] : errors)
    settings.errors.push_back("line " + std::to_string(line) + ": " + error);
  if ((settings.remote + "/").starts_with(settings.backup_dir + "/"))
    settings.errors.emplace_back("REMOTE must be outside of BACKUP_DIR");
  if (settings.backup_dir == settings.data_dir)
    settings.errors.emplace_back("BACKUP_DIR must not be the same as DATA_DIR");
  if (!settings.remote.empty() && settings.upload_interval >= settings.max_loss)
    settings.errors.emplace_back("MAX_LOSS must be longer than UPLOAD_INTERVAL");
  return settings;
}

std::string quote_setting(std::string_view value) {
  if (value.find_first_not_of(std::string(kNameCharacters) + "/:.,+@-") == std::string_view::npos)
    return std::string(value);
  std::string quoted = "\"";
  for (const char c : value) {
    if (std::string_view("\"\\$`").contains(c)) quoted += '\\';
    quoted += c;
  }
  return quoted + "\"";
}

std::string settings_path() {
  const char* const chosen = std::getenv(kSettingsVariable);
  return chosen != nullptr && *chosen != '\0' ? chosen : "/etc/default/kvd-backup";
}

std::optional<Settings> read_settings(const std::string& path) {
  const raft::Descriptor file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (!file && (errno == ENOENT || errno == ENOTDIR)) return std::nullopt;
  if (!file) return Settings{.errors = {"cannot be read: " + std::generic_category().message(errno)}};
  const auto text = raft::read_at(*file, 0, kSettingsBytesMax + 1, path);
  // A write to a full disk leaves such a file, and its defaults would drop the remote without an alarm.
  if (text && raft::text_of_file(*text).value_or(*text).find_first_not_of(" \t\r\n") == std::string::npos)
    return Settings{.errors = {"is empty"}};
  return text ? parse_settings(*text) : Settings{.errors = {"cannot be read: " + text.error().what}};
}

}  // namespace kv::backup
