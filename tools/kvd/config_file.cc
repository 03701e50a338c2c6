// Reads the file of --config-file: YAML with the names of the options, as in etcd.
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <optional>
#include <set>
#include <sstream>

#include "libkv/directory/data_directory.h"
#include "libraft/base/text.h"
#include "tools/common/cli/help.h"
#include "tools/common/cluster/url.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/text.h"
#include "tools/kvd/options.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {
namespace {

using raft::ErrorCode;
using raft::fail;

constexpr std::string_view kBlanks = " \t\r";
/// Of all names and values. Aliases can make them many times as large as the file.
constexpr std::size_t kExpandedBytesMax = 4U << 20U;
/// Of one value. An error can be reported for each item of a list, and repeats the whole list.
constexpr std::size_t kValueBytesMax = 128U << 10U;
constexpr std::ptrdiff_t kListItemsMax = 2048;
/// A mapping can merge itself, or another one several times.
constexpr int kMergesMax = 256;

/// Options in a section of etcd's configuration file. Their names there lack the prefix that they have on the
/// command line.
struct Section {
  std::string_view name;
  std::string_view prefix;
  std::string_view keys;
};
constexpr std::string_view kClients = "client-transport-security";
constexpr std::string_view kPeers = "peer-transport-security";
constexpr auto kSections = std::to_array<Section>({
    {kClients, "",
     "cert-file|key-file|client-cert-file|client-key-file|client-cert-auth|trusted-ca-file|auto-tls|"
     "client-cert-user"},
    {kClients, "client-", "crl-file"},
    {kClients, "client-cert-", "allowed-hostname|allowed-uri"},
    {kPeers, "peer-",
     "cert-file|key-file|client-cert-file|client-key-file|client-cert-auth|trusted-ca-file|auto-tls|crl-file|"
     "skip-client-san-verification"},
    {kPeers, "peer-cert-", "allowed-cn|allowed-hostname|allowed-uri"},
    // Keys of old versions, which are still found in files that were copied from their examples.
    {kClients, "", "ca-file"},
    {kPeers, "peer-", "ca-file"},
    {kPeers, "", "peer-client-cert-auth"},
    {"socket-options", "socket-", "reuse-port|reuse-address"},
});

bool is_section(std::string_view name) {
  return std::ranges::count(kSections, name, &Section::name) > 0;
}

/// Returns the option that `key` stands for in `section`, or an empty string.
std::string option_in(std::string_view section, const std::string& key) {
  const auto known = std::ranges::find_if(kSections, [&](const Section& one) {
    return one.name == section && std::ranges::count(split_list(one.keys, '|'), key) > 0;
  });
  return known == kSections.end() ? "" : std::string(known->prefix) + key;
}

/// Returns the name of an option that is assigned in the middle of a value, or an empty string. That is the
/// result of a lost line break, or of a line `name = value` that YAML takes for the rest of the line above.
std::string_view option_assigned_in(std::string_view value) {
  for (std::size_t blank = value.find(' '); blank != std::string_view::npos; blank = value.find(' ')) {
    value.remove_prefix(blank + 1);
    const std::string_view word = value.substr(0, value.find_first_of(" =:"));
    const std::string_view rest = value.substr(word.size());
    const bool is_assigned =
        rest.starts_with(" =") || rest.starts_with(": ") || (rest.starts_with('=') && word.contains('-'));
    if (is_assigned && option_tables().find(word) != nullptr) return word;
  }
  return {};
}

std::string_view trim(std::string_view text) {
  const auto first = text.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kBlanks) - first + 1);
}

std::string place_of(const std::string& path, const YAML::Mark& mark) {
  return mark.is_null() ? path : path + " line " + std::to_string(mark.line + 1);
}

/// Removes the first line from `text` and returns it without white space around it.
std::string_view take_line(std::string_view& text) {
  const auto end = text.find('\n');
  const std::string_view line = trim(text.substr(0, end));
  text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
  return line;
}

bool is_setting(std::string_view line) {
  return !line.empty() && !line.starts_with('#');
}

/// Returns whether a line names a directory with a no-break space outside of quotes. That may be the name of
/// an existing directory, and a member that guessed wrong would start with an empty one.
bool has_ambiguous_directory(std::string_view line) {
  const auto separator = line.find_first_of("=:");
  if (separator == std::string_view::npos) return false;
  const std::string name = with_plain_spaces(line.substr(0, separator));
  if (trim(name) != "data-dir" && trim(name) != "wal-dir") return false;
  const std::string_view value = line.substr(separator + 1, line.find(" #", separator) - separator - 1);
  return with_plain_spaces(value) != value;
}

/// Whether a member would start empty in the directory `used`, although `ignored` has data.
bool hides_data(const std::string& used, const std::string& ignored) {
  using enum kv::DataDirectory::State;
  return kv::DataDirectory(ignored).state() != kEmpty && kv::DataDirectory(used).state() == kEmpty;
}

/// Returns the text in UTF-8, with \n at the ends of lines, and without byte order marks and no-break spaces.
raft::Result<std::string> as_plain_text(std::string_view file, const std::string& path) {
  std::istringstream in{std::string(file)};
  LineReader reader(in, kInputLineBytesMax);
  std::string plain;
  std::string read;
  for (auto next = reader.next(read); next != LineReader::Next::kEnd; next = reader.next(read)) {
    const auto refusal = [&](const std::string& what) {
      return fail(ErrorCode::kInvalidArgument, path + " line " + std::to_string(reader.number()), what);
    };
    if (next != LineReader::Next::kLine || read.contains('\0'))
      return refusal("is not text; save the file as UTF-8");
    std::ranges::replace(read, '\r', '\n');  // YAML has no other use for it
    std::string_view rest = read;
    do {
      const std::string_view line = rest.substr(0, rest.find('\n'));
      if (has_ambiguous_directory(take_line(rest))) {
        return refusal(
            "contains a no-break space; replace it with a space, or put the directory in quotes if it is "
            "part of its name");
      }
      plain += with_plain_spaces(line) + '\n';
    } while (!rest.empty());
  }
  return plain;
}

/// Returns whether the first setting has the form `name = value`.
bool has_equals_signs(std::string_view text) {
  while (!text.empty()) {
    const std::string_view line = take_line(text);
    if (!is_setting(line)) continue;
    const auto separator = line.find_first_of("=:");
    return separator != std::string_view::npos && line[separator] == '=';
  }
  return false;
}

/// Returns whether YAML reads the value as a text or a list. Mistakes with quotes are left for it to report.
bool is_yaml_value(std::string_view value) try {
  const YAML::Node node = YAML::Load("name: " + std::string(value))["name"];
  return !node.IsMap() && !value.starts_with('!') && !(value.starts_with('&') && node.IsNull());
} catch (const YAML::Exception&) {
  return value.starts_with('"') || value.starts_with('\'');
}

/// Converts the text to YAML with the same line numbers, so that comments, quotes and white space have the
/// same meaning in both forms. Quotes values like `*` that YAML cannot read. In the form `name = value`,
/// indentation only has a meaning below the heading of a section.
raft::Result<std::string> as_yaml(const std::string_view file, const std::string& path) {
  const bool equals_signs = has_equals_signs(file);
  std::string yaml;
  std::string_view text = file;
  std::optional<std::size_t> heading;  // the indentation of the current section
  for (int number = 1; !text.empty(); ++number, yaml += '\n') {
    const std::string_view whole = text.substr(0, text.find('\n'));
    const std::string_view line = take_line(text);
    const auto separator = line.find_first_of("=:");
    if (equals_signs && !is_setting(line)) continue;
    if (equals_signs && separator == std::string_view::npos) {
      return fail(ErrorCode::kInvalidArgument, path + " line " + std::to_string(number),
                  "is not of the form name = value; comments begin with #");
    }
    const std::string_view name = trim(line.substr(0, separator));
    const std::string_view value = trim(line.substr(separator + 1));
    const std::string bare(trim(value.substr(0, std::min(value.find(" #"), value.find("\t#")))));
    const bool is_alias = bare.size() > 1 && bare[0] == '*' && file.contains('&' + bare.substr(1));
    const bool literal = equals_signs ? !is_alias && !is_section(name) && !is_yaml_value(value)
                                      : bare == "*" && whole.starts_with(name);
    if (const std::size_t indentation = whole.find_first_not_of(kBlanks); equals_signs && is_section(name)) {
      const bool has_no_value = bare.empty() || bare.starts_with('#') || bare.starts_with('&');
      heading = has_no_value ? std::optional(indentation) : std::nullopt;
    } else if (heading && indentation > *heading) {
      yaml += "  ";
    } else {
      heading.reset();
    }
    if (literal && separator != std::string_view::npos) {
      yaml.append(name).append(": '");
      for (const char c : bare) yaml.append(c == '\'' ? 2 : 1, c);
      yaml += '\'';
    } else if (equals_signs) {
      yaml.append(name).append(": ").append(value);
    } else {
      yaml += whole;
    }
  }
  return yaml;
}

/// Reads the settings of one file.
class FileReader {
 public:
  FileReader(const std::string& path, UnknownKeys unknown, bool equals_signs)
      : path_(path), unknown_(unknown), equals_signs_(equals_signs) {}

  raft::Result<Settings> read(const YAML::Node& root) {
    if (root.IsNull()) return Settings();
    if (!root.IsMap()) return refuse(root, "is not of the form name: value; comments begin with #");
    ASSIGN_OR_RETURN(const Entries entries, entries_of(root));
    Entries templates;
    for (const auto& [key, node] : entries) {
      const std::string& name = key.Scalar();
      if (is_section(name)) {
        RETURN_IF_ERROR(read_section(name, node));
      } else if (node.IsMap() && option_tables().find(name) == nullptr) {
        templates.emplace_back(key, node);
      } else {
        RETURN_IF_ERROR(read_option(name, key, node));
      }
    }
    // A mapping of any name can hold an anchor for the others.
    for (const auto& [key, node] : templates) {
      if (std::ranges::none_of(used_, [&node](const YAML::Node& one) { return one.is(node); }))
        RETURN_IF_ERROR(report_unknown(key.Scalar(), key, node));
    }
    RETURN_IF_ERROR(check_indentation(entries));
    return std::move(settings_);
  }

  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  using Entries = std::vector<std::pair<YAML::Node, YAML::Node>>;

  std::unexpected<raft::Error> refuse(const YAML::Node& node, const std::string& what) const {
    return fail(ErrorCode::kInvalidArgument, place_of(path_, node.Mark()), printable(what));
  }

  /// It would be unsafe to ignore a misspelt option, or a section that kvd lacks. etcd reads keys in any
  /// case.
  raft::Result<void> report_unknown(const std::string& name, const YAML::Node& key, const YAML::Node& node) {
    const std::string what = "'" + name + "' is not an option of kvd";
    const std::string near(nearest(raft::lower_case(name), option_tables().names()));
    if (!near.empty()) return refuse(key, what + "; did you mean " + near + "?");
    if (unknown_ == UnknownKeys::kRefuse || node.IsMap()) return refuse(key, what);
    warnings_.push_back(refuse(key, what + ", and is ignored").error().text());
    return count(key, key);
  }

  /// Counts the text of `node` towards kExpandedBytesMax.
  raft::Result<void> count(const YAML::Node& key, const YAML::Node& node) {
    bytes_ += node.Scalar().size() + 1;
    if (bytes_ <= kExpandedBytesMax) return {};
    return refuse(key, "with their aliases replaced, the settings are larger than the limit of 4 MiB");
  }

  raft::Result<void> read_section(const std::string& section, const YAML::Node& keys) {
    if (keys.IsNull()) return {};
    if (!keys.IsMap()) return refuse(keys, "'" + section + "' must be a section, with its options below it");
    ASSIGN_OR_RETURN(const Entries entries, entries_of(keys));
    for (const auto& [key, node] : entries) {
      std::string name = option_in(section, key.Scalar());
      // In that form, options have always had their full names, wherever they stand.
      if (name.empty() && equals_signs_) name = key.Scalar();
      if (name.empty()) return refuse(key, "'" + key.Scalar() + "' is not known in " + section);
      RETURN_IF_ERROR(read_option(name, key, node));
    }
    return {};
  }

  /// Refuses keys that directly follow a section and may have lost their indentation: in the section, they
  /// would be other options, which nothing sets. The settings for peers would then apply to clients.
  raft::Result<void> check_indentation(const Entries& entries) {
    std::string section;
    for (const auto& [key, node] : entries) {
      const std::string& name = key.Scalar();
      const std::string inside = option_in(section, name);
      if (inside.empty()) {
        section = name;
      } else if (inside != name && !node.IsNull() && !settings_.contains(inside)) {
        return refuse(key, "'" + name + "' follows " + section + ", but is not indented; indent it to set " +
                               inside + ", or else move it above that section");
      }
    }
    return {};
  }

  /// Returns the entries of a mapping, with those that its merge keys stand for (yaml.org/type/merge.html).
  /// Its own keys override merged ones, and in a list of merged mappings, the earlier ones override the
  /// later.
  raft::Result<Entries> entries_of(const YAML::Node& mapping) {
    used_.push_back(mapping);
    Entries entries;
    Entries merged;  // each mapping with its merge key
    for (const auto& entry : mapping) {
      const YAML::Node key = entry.first;
      const YAML::Node node = entry.second;
      RETURN_IF_ERROR(count(key, key));
      if (key.Scalar() != "<<" || key.Tag() == "!") {
        entries.emplace_back(key, node);
      } else if (node.IsSequence()) {
        for (const YAML::Node& item : node) merged.emplace_back(key, item);
      } else {
        merged.emplace_back(key, node);
      }
    }
    std::set<std::string> names;
    for (const auto& entry : entries) names.insert(entry.first.Scalar());
    for (const auto& [key, source] : merged) {
      if (!source.IsMap()) return refuse(key, "'<<' must be followed by a mapping, or a list of mappings");
      if (++merges_ > kMergesMax) return refuse(key, "more than the limit of 256 mappings are merged");
      ASSIGN_OR_RETURN(const Entries more, entries_of(source));
      for (const auto& entry : more) {
        if (!names.contains(entry.first.Scalar())) entries.push_back(entry);
      }
      for (const auto& entry : more) names.insert(entry.first.Scalar());
    }
    return entries;
  }

  raft::Result<void> read_option(const std::string& name, const YAML::Node& key, const YAML::Node& node) {
    const OptionSpec* const option = option_tables().find(name);
    if (option == nullptr) return report_unknown(name, key, node);
    if (option->only_on_command_line) return refuse(key, "'" + name + "' is only for the command line");
    // yaml-cpp gives quoted strings the tag "!". A longer tag means that an unquoted value begins with '!',
    // which YAML reads as a type.
    if (node.Tag().starts_with('!') && node.Tag() != "!")
      return refuse(node, "begins with '!' and must therefore be quoted");
    RETURN_IF_ERROR(count(key, key));
    RETURN_IF_ERROR(count(key, node));
    std::string value;
    if (node.IsSequence()) {
      for (const YAML::Node& item : node) {
        if (!item.IsScalar()) return refuse(item, "'" + name + "' must be a list of strings");
        RETURN_IF_ERROR(count(key, item));
        value += (value.empty() ? "" : ",") + item.Scalar();
      }
    } else if (node.IsScalar()) {
      value = as_on_command_line(node, option_tables().resolve(*option).kind);
    } else if (!node.IsNull()) {
      return refuse(key, "'" + name + "' must be a value, not a section");
    }
    if (value.size() > kValueBytesMax || std::ranges::count(value, ',') >= kListItemsMax)
      return refuse(key, "'" + name + "' is longer than the limit of 128 KiB or 2048 items");
    // If an option is set more than once, the last value is used, as on the command line.
    const std::string setting = setting_name(*option, name);
    const std::string place = place_of(path_, key.Mark());
    const std::string origin = place + ": " + key.Scalar();
    if (const auto earlier = settings_.find(setting);
        earlier != settings_.end() && earlier->second.value != value) {
      if (is_protection(setting) || (setting == "data-dir" && hides_data(value, earlier->second.value)))
        return refuse(key, "contradicts " + earlier->second.origin + "; remove one of the two lines");
      warnings_.push_back(earlier->second.origin + " is ignored, because " + place + " sets it again");
    }
    const bool is_quoted = node.Tag() == "!";
    if (!is_quoted && (value.contains(" ;") || value.contains("\t;") || value.contains(" //")))
      return refuse(
          key, "comments begin with #; if all of the text is the value of " + name + ", put it in quotes");
    // as_yaml() puts quotes around a value with a colon.
    const bool is_meant = is_quoted && !(equals_signs_ && value.contains(": "));
    if (const std::string_view other = is_meant ? "" : option_assigned_in(value); !other.empty())
      return refuse(key, "the value of " + name + " runs on into " + std::string(other) +
                             "; each setting needs its own line, without indentation");
    settings_.erase(setting);
    if (!value.empty()) settings_.emplace(setting, Setting{std::move(value), origin});
    return {};
  }

  /// Converts a value to the form that it has on the command line: YAML has several words for true, templates
  /// write large numbers like 8.5e+09, and in etcd's file, a duration is a number of nanoseconds.
  static std::string as_on_command_line(const YAML::Node& node, ValueKind kind) {
    bool on = false;
    if (kind == ValueKind::kSwitch && YAML::convert<bool>::decode(node, on)) return on ? "true" : "false";
    std::string text = node.Scalar();
    constexpr double kExactMax = 9e15;
    const bool is_number =
        kind == ValueKind::kCount || kind == ValueKind::kNumber || kind == ValueKind::kDuration;
    if (double number = 0; is_number && text.find_first_of(".eE") != std::string::npos &&
                           YAML::convert<double>::decode(node, number) && std::abs(number) < kExactMax &&
                           number == std::trunc(number)) {
      text = std::to_string(static_cast<std::int64_t>(number));
    }
    const bool whole = !text.empty() && text.find_first_not_of("0123456789") == std::string::npos;
    return kind == ValueKind::kDuration && whole ? text + "ns" : text;
  }

  const std::string& path_;
  const UnknownKeys unknown_;
  const bool equals_signs_;
  std::vector<YAML::Node> used_;  // the mappings that are sections, or were merged
  int merges_ = 0;
  Settings settings_;
  std::vector<std::string> warnings_;
  std::size_t bytes_ = 0;
};

/// Returns the number of the first line with content after the first YAML document, or 0.
int line_of_second_document(std::string_view yaml) {
  bool has_content = false;
  bool has_ended = false;
  for (int number = 1; !yaml.empty(); ++number) {
    const bool is_marker = yaml.starts_with("---") || yaml.starts_with("...");
    const std::string_view line = take_line(yaml);
    has_ended = has_ended || (has_content && is_marker);
    if (!is_setting(is_marker ? trim(line.substr(3)) : line) || line.starts_with('%')) continue;
    if (has_ended) return number;
    has_content = true;
  }
  return 0;
}

}  // namespace

raft::Result<void> add_file(Settings& settings, std::string_view text, const std::string& path,
                            std::vector<std::string>* warnings, UnknownKeys unknown) try {
  ASSIGN_OR_RETURN(const std::string plain, as_plain_text(text, path));
  ASSIGN_OR_RETURN(std::string yaml, as_yaml(plain, path));
  // yaml-cpp misses a quote that is not closed if the text ends with a newline.
  yaml.erase(yaml.find_last_not_of(" \t\r\n") + 1);
  FileReader reader(path, unknown, has_equals_signs(plain));
  ASSIGN_OR_RETURN(Settings found, reader.read(YAML::Load(yaml)));
  if (const int line = line_of_second_document(yaml); line != 0) {
    return fail(ErrorCode::kInvalidArgument, path + " line " + std::to_string(line),
                "is in a second YAML document, which would be ignored; remove the line --- or ... above it");
  }
  settings.merge(found);  // keeps the settings that are already there
  if (warnings != nullptr)
    warnings->insert(warnings->end(), reader.warnings().begin(), reader.warnings().end());
  return {};
} catch (const YAML::Exception& error) {
  const std::string hint = text.contains("\n\t") ? "; lines must be indented with spaces, not with tabs" : "";
  return fail(ErrorCode::kInvalidArgument, place_of(path, error.mark),
              "is not valid YAML: " + error.msg + hint);
}

}  // namespace tools::kvd
