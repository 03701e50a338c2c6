// Reads the file of --config-file: YAML with the names of the options, as in etcd, or lines `name = value`.
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <set>

#include "libraft/base/file_text.h"
#include "libraft/base/text.h"
#include "libraft/base/utf8.h"
#include "tools/common/cli/help.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/setting_text.h"
#include "tools/common/output/text.h"
#include "tools/kvd/options.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {
namespace {

using raft::ErrorCode;
using raft::fail;

constexpr std::string_view kBlanks = " \t";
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

std::string_view without_comment(std::string_view text) {
  return text.starts_with('#') ? "" : trim(text.substr(0, std::min(text.find(" #"), text.find("\t#"))));
}

/// Returns the number of the first line that has a flaw outside of its comment, or 0.
int first_line_with(std::string_view text, bool (*has_flaw)(std::string_view)) {
  for (int number = 1; !text.empty(); ++number) {
    if (has_flaw(without_comment(take_line(text)))) return number;
  }
  return 0;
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

/// Returns the value of a line `name = value` as YAML would have it. `text` is what follows the equals sign.
/// The error completes a sentence about the line.
std::expected<YAML::Node, std::string> value_after_equals_sign(std::string_view text) try {
  const std::string bare(without_comment(text));
  if (text.starts_with('"')) {
    const auto value = unquote(text);
    if (!value || !without_comment(trim(text)).empty())
      return std::unexpected("has unbalanced quotes, an invalid escape, or text after the closing quote");
    YAML::Node node(*value);
    node.SetTag("!");
    return node;
  }
  const bool is_list =
      bare.starts_with('[') && (bare.ends_with(']') || bare.find_first_of("\"'") != std::string::npos);
  if (is_list || text.starts_with('\'')) return YAML::Load("value: " + std::string(text))["value"];
  if (is_yaml_null(bare) || bare.starts_with('&'))
    return std::unexpected(
        "has a value that means something else in YAML; put it in quotes, or leave it out");
  return YAML::Node(bare);
} catch (const YAML::Exception& error) {
  return std::unexpected("has invalid quotes or an invalid list: " + error.msg);
}

/// Reads the settings of one file.
class FileReader {
 public:
  FileReader(const std::string& path, UnknownKeys unknown, FileRemarks& remarks)
      : path_(path), unknown_(unknown), remarks_(remarks) {}

  raft::Result<Settings> read_lines(std::string_view text) {
    for (line_ = 1; !text.empty(); ++line_) {
      const std::string_view line = take_line(text);
      if (!is_setting(line)) continue;
      const auto separator = line.find_first_of("=:");
      const YAML::Node key(std::string(trim(line.substr(0, separator))));
      if (is_section(key.Scalar()))
        return refuse(
            key, "sections such as " + key.Scalar() +
                     " exist only in YAML; give its options their full names, as in peer-cert-file = FILE");
      if (separator == std::string_view::npos)
        return refuse(key, "is not of the form name = value; comments begin with #");
      const auto value = value_after_equals_sign(trim(line.substr(separator + 1)));
      if (!value) return refuse(key, value.error());
      RETURN_IF_ERROR(read_option(key.Scalar(), key, *value));
    }
    return std::move(settings_);
  }

  raft::Result<Settings> read_yaml(const YAML::Node& root) {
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

 private:
  using Entries = std::vector<std::pair<YAML::Node, YAML::Node>>;

  [[nodiscard]] std::string place(const YAML::Node& node) const {
    return line_ == 0 ? place_of(path_, node.Mark()) : path_ + " line " + std::to_string(line_);
  }

  std::unexpected<raft::Error> refuse(const YAML::Node& node, const std::string& what) const {
    return fail(ErrorCode::kInvalidArgument, place(node), printable(what));
  }

  /// It would be unsafe to ignore a misspelt option, or a section that kvd lacks. etcd reads keys in any
  /// case.
  raft::Result<void> report_unknown(const std::string& name, const YAML::Node& key, const YAML::Node& node) {
    const std::string what = "'" + name + "' is not an option of kvd";
    const std::string near(nearest(raft::lower_case(name), option_tables().names()));
    if (!near.empty()) return refuse(key, what + "; did you mean " + near + "?");
    if (unknown_ == UnknownKeys::kRefuse || node.IsMap()) return refuse(key, what);
    remarks_.warnings.push_back(refuse(key, what + ", and is ignored").error().text());
    remarks_.unknown.emplace_back(printable(name), Setting{node.IsScalar() ? node.Scalar() : "", place(key)});
    return check_text(key, key);
  }

  /// Checks the text of `node`, and counts it towards kExpandedBytesMax.
  raft::Result<void> check_text(const YAML::Node& key, const YAML::Node& node) {
    if (node.Tag() != "!" && raft::has_no_break_space(node.Scalar())) {
      return fail(refuse(key, "contains a no-break space")
                      .error()
                      .with_remedy("replace it with a space, or put the value in quotes"));
    }
    bytes_ += node.Scalar().size() + 1;
    if (bytes_ <= kExpandedBytesMax) return {};
    return refuse(key, "with their aliases replaced, the settings are larger than the limit of 4 MiB");
  }

  raft::Result<void> read_section(const std::string& section, const YAML::Node& keys) {
    if (keys.IsNull()) return {};
    if (!keys.IsMap()) return refuse(keys, "'" + section + "' must be a section, with its options below it");
    ASSIGN_OR_RETURN(const Entries entries, entries_of(keys));
    for (const auto& [key, node] : entries) {
      const std::string name = option_in(section, key.Scalar());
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
      RETURN_IF_ERROR(check_text(key, key));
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
    RETURN_IF_ERROR(check_text(key, key));
    RETURN_IF_ERROR(check_text(key, node));
    std::string value;
    if (node.IsSequence()) {
      for (const YAML::Node& item : node) {
        if (!item.IsScalar()) return refuse(item, "'" + name + "' must be a list of strings");
        RETURN_IF_ERROR(check_text(key, item));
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
    const std::string origin = place(key) + ": " + key.Scalar();
    if (const auto earlier = settings_.find(setting);
        earlier != settings_.end() && earlier->second.value != value) {
      if (is_protection(setting))
        return refuse(key, "contradicts " + earlier->second.origin + "; remove one of the two lines");
      remarks_.warnings.push_back(earlier->second.origin + " is ignored, because " + place(key) +
                                  " sets it again");
      remarks_.replaced.emplace_back(setting, earlier->second);
    }
    // etcd's sample, which is YAML, lists these options without values.
    if (value.empty() && line_ != 0 && is_file_of_protection(setting))
      return refuse(key, name + " is empty; give it a value, or leave it out");
    const bool is_quoted = node.Tag() == "!";
    if (!is_quoted && (value.contains(" ;") || value.contains("\t;") || value.contains(" //")))
      return refuse(
          key, "comments begin with #; if all of the text is the value of " + name + ", put it in quotes");
    if (const std::string_view other = is_quoted ? "" : option_assigned_in(value); !other.empty())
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
  FileRemarks& remarks_;
  int line_ = 0;                  // that read_lines() is at; YAML has the lines in its nodes
  std::vector<YAML::Node> used_;  // the mappings that are sections, or were merged
  int merges_ = 0;
  Settings settings_;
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

raft::Result<Settings> read_settings(std::string text, const std::string& path, FileReader reader) try {
  const auto refuse_line = [&path](int line, const char* what) {
    return fail(ErrorCode::kInvalidArgument, path + " line " + std::to_string(line), what);
  };
  if (const int line = first_line_with(text, [](std::string_view one) { return !raft::is_utf8(one); }))
    return refuse_line(line, "is not UTF-8; save the file as UTF-8");
  if (has_equals_signs(text)) return reader.read_lines(text);
  // yaml-cpp misses a quote that is not closed if the text ends with a newline.
  text.erase(text.find_last_not_of(" \t\n") + 1);
  ASSIGN_OR_RETURN(Settings found, reader.read_yaml(YAML::Load(text)));
  if (const int line = line_of_second_document(text))
    return refuse_line(
        line, "is in a second YAML document, which would be ignored; remove the line --- or ... above it");
  return found;
} catch (const YAML::Exception& error) {
  const std::string hint = text.contains("\n\t") ? "; lines must be indented with spaces, not with tabs" : "";
  return fail(ErrorCode::kInvalidArgument, place_of(path, error.mark),
              "is not valid YAML: " + error.msg + hint);
}

}  // namespace

raft::Result<void> add_file(Settings& settings, std::string_view bytes, const std::string& path,
                            FileRemarks* remarks, UnknownKeys unknown) {
  const auto text = raft::text_of_file(bytes);
  if (!text) return fail(ErrorCode::kInvalidArgument, path + " " + text.error().where, text.error().what);
  FileRemarks unwanted;
  auto found =
      read_settings(*text, path, FileReader(path, unknown, remarks != nullptr ? *remarks : unwanted));
  if (found) {
    settings.merge(*found);  // keeps the settings that are already there
    return {};
  }
  // In place of a space, it causes all kinds of errors, in which it cannot be seen.
  if (const int line = first_line_with(*text, raft::has_no_break_space);
      line != 0 && found.error().remedy.empty())
    found.error().what += "; line " + std::to_string(line) + " has a no-break space";
  return fail(std::move(found.error()));
}

}  // namespace tools::kvd
