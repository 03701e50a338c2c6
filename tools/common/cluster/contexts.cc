#include "tools/common/cluster/contexts.h"

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <set>
#include <system_error>
#include <utility>

#include "libraft/base/file_text.h"
#include "libraft/base/text.h"
#include "libraft/base/utf8.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

constexpr std::size_t kSettingBytesMax = 64U << 10U;

/// The files in the order in which they are searched.
std::vector<std::string> settings_files(const Environment& environment) {
  const auto variable = [&](const std::string& name) { return environment(name).value_or(""); };
  if (!variable("KVCTL_CONFIG").empty()) return {variable("KVCTL_CONFIG")};
  std::string own = variable("XDG_CONFIG_HOME");
  if (own.empty() && !variable("HOME").empty()) own = variable("HOME") + "/.config";
  if (own.empty()) return {"/etc/kvd/kvctl.conf"};
  return {own + "/kvd/kvctl.conf", "/etc/kvd/kvctl.conf"};
}

/// `error` is the errno of the attempt to open the file.
std::string describe_failed_open(const std::filesystem::path& path, int error) {
  std::error_code ignored;
  const std::string target = std::filesystem::read_symlink(path, ignored).string();
  const bool is_broken = !target.empty() && (error == ENOENT || error == ENOTDIR || error == ELOOP);
  return path.string() + " cannot be read: " +
         (is_broken ? "it is a broken symbolic link to " + quote(target)
                    : std::generic_category().message(error));
}

/// Records a file that could not be opened, unless it is absent. A closed directory further up than its own
/// is the home of another user, as after su.
void note_unread(const std::filesystem::path& path, int error, UnreadFiles& unread) {
  std::error_code ignored;
  const std::string problem = describe_failed_open(path, error);
  if (std::filesystem::exists(std::filesystem::symlink_status(path, ignored))) {
    unread.existing.push_back(problem);
  } else if (error == EACCES && std::filesystem::is_directory(path.parent_path(), ignored)) {
    unread.hidden.push_back(problem);
  }
}

Outcome<void> check_secrets(const std::map<std::string, std::string>& context, const std::string& path) {
  using std::filesystem::perms;
  const auto user = context.find("user");
  const bool has_password =
      context.contains("password") || (user != context.end() && user->second.contains(':'));
  std::error_code error;
  if (!has_password ||
      (std::filesystem::status(path, error).permissions() & perms::others_read) == perms::none)
    return {};
  return refuse(kExitConfig,
                path + " contains a password, and everybody can read it; run: chmod 600 " + shell_word(path));
}

bool is_in_quotes(const std::string& text) {
  return text.size() >= 2 && text.front() == text.back() && (text.front() == '"' || text.front() == '\'');
}

std::string without_quotes(const std::string& text) {
  return is_in_quotes(text) ? text.substr(1, text.size() - 2) : text;
}

std::string without_comment(const std::string& text) {
  if (is_in_quotes(text)) return text;
  return boost::trim_copy(text.substr(0, std::min(text.find(" #"), text.find("\t#"))));
}

/// Returns a line without its value, if that is in quotes.
std::string outside_of_quotes(const std::string& line) {
  const std::size_t start = line.find('=') + 1;
  return is_in_quotes(without_comment(boost::trim_copy(line.substr(start)))) ? line.substr(0, start) : line;
}

/// Whether a shell would expand the beginning of the path.
bool needs_expansion(const std::string& path) {
  return path.starts_with('~') || path.starts_with('$');
}

/// Expands ~/ in the paths of a context in the file `path`, and refuses what else only a shell expands.
Outcome<void> expand_paths(std::map<std::string, std::string>& context, const std::string& path,
                           const std::string& home) {
  for (const OptionSpec& option : kSecurityOptions) {
    const auto found = context.find(std::string(option.name));
    if (option.placeholder != "FILE" || found == context.end() || !needs_expansion(found->second)) continue;
    if (!found->second.starts_with("~/") || home.empty()) {
      return refuse(kExitConfig,
                    path + ": " + found->first + " is " + quote(found->second) +
                        ", but only ~/ is expanded, and only if HOME is set; write the absolute path");
    }
    found->second.replace(0, 1, home);
  }
  return {};
}

Outcome<ParsedOptions> parse_saved_option(const OptionTables& allowed, const std::string& name,
                                          const std::string& value) {
  return parse_options(allowed, {std::string("--").append(name).append("=").append(value)});
}

/// Whether what looks like a comment is part of the value. A password or a path may contain " #".
bool includes_comment(const OptionTables& allowed, const std::string& name, const std::string& text) {
  return without_comment(text) != text && parse_saved_option(allowed, name, text) &&
         (name != "endpoints" || kv::client::parse_endpoints(text));
}

}  // namespace

Outcome<SavedSettings> parse_saved_settings(std::istream& in, const std::string& path) {
  const OptionTables allowed(kServerOptions, kSecurityOptions);
  SavedSettings saved;
  std::string section;
  bool lacks_choice = false;  // of the current context; that only matters if there are several
  LineReader reader(in, kSettingBytesMax);
  std::string line;
  for (auto next = reader.next(line); next != LineReader::Next::kEnd; next = reader.next(line)) {
    const std::string place = path + " line " + std::to_string(reader.number()) + ": ";
    const auto invalid = [&place](const std::string& why) { return refuse(kExitConfig, place + why); };
    if (next == LineReader::Next::kFailed) return invalid(reader.failure().text);
    if (next == LineReader::Next::kTooLong) return invalid("is too long");
    boost::trim(line);
    if (line.empty() || line.starts_with('#')) continue;
    if (!raft::is_utf8(without_comment(line))) return invalid("is not UTF-8; save the file as UTF-8");
    if (raft::has_no_break_space(without_comment(outside_of_quotes(line))))
      return invalid("has a no-break space; replace it with a space, or put the value in quotes");
    if (line.starts_with('[') && !line.ends_with(']')) line = without_comment(line);
    if (line.size() > 2 && line.starts_with('[') && line.ends_with(']')) {
      section = boost::trim_copy(line.substr(1, line.size() - 2));
      if (section.empty()) return invalid("the context has no name");
      if (lacks_choice)
        return invalid("the name of the context is empty in the line that chooses among these");
      saved.contexts.try_emplace(section);
      continue;
    }
    const std::size_t equals = line.find('=');
    if (equals == std::string::npos) return invalid("must be NAME = VALUE, or [CONTEXT]");
    const std::string name = boost::trim_copy(line.substr(0, equals));
    const std::string text = boost::trim_copy(line.substr(equals + 1));
    std::string value = without_quotes(text);
    if (name == "context" && section.empty()) {
      if (saved.current != "default" && saved.current != value)
        return invalid("the context is chosen again; remove one of the two lines");
      lacks_choice = value.empty();
      saved.current = lacks_choice ? "default" : value;
      continue;
    }
    const OptionSpec* option = allowed.find(name);
    if (option == nullptr)
      return invalid(quote(name) + " is not one of " + raft::joined(allowed.names(), ", "));
    const std::string context = section.empty() ? "default" : section;
    if (includes_comment(allowed, name, text)) {
      saved.warnings[context].push_back(
          place +
          "the text from # on is part of the value; put a comment on its own line, or the value in quotes");
    } else {
      value = without_quotes(without_comment(text));
    }
    if ((value.contains(" ;") || value.contains("\t;")) && !is_in_quotes(without_comment(text)))
      saved.warnings[context].push_back(place +
                                        "the text from ; on is part of the value; comments begin with #");
    const auto checked = parse_saved_option(allowed, name, value);
    if (!checked) return invalid(checked.error().text);
    if (option->placeholder == "FILE" && !value.empty() && !needs_expansion(value))
      value = std::filesystem::path(path).parent_path() / value;
    if (!saved.contexts[context].emplace(allowed.resolve(*option).name, value).second)
      return invalid(quote(name) + " is set twice in this context");
  }
  if (const std::string plain = without_quotes(without_comment(saved.current));
      !saved.contexts.contains(saved.current) && saved.contexts.contains(plain))
    saved.current = plain;
  return saved;
}

Outcome<SavedContext> find_context(std::string name, const Environment& environment) {
  UnreadFiles unread;
  for (const std::string& path : settings_files(environment)) {
    std::ifstream file(path, std::ios::binary);
    const int error = errno;
    if (!file && path == environment("KVCTL_CONFIG"))
      return refuse(kExitNoInput, describe_failed_open(path, error));
    if (!file) {
      note_unread(path, error, unread);
      continue;
    }
    TRY_ASSIGN(SavedSettings saved, parse_saved_settings(file, path));
    if (name.empty() && saved.current != "default") name = saved.current;
    const auto found = saved.contexts.find(name.empty() ? "default" : name);
    if (found == saved.contexts.end()) continue;
    TRY(check_secrets(found->second, path));
    TRY(expand_paths(found->second, path, environment("HOME").value_or("")));
    return SavedContext{found->first, std::move(found->second), std::move(saved.warnings[found->first]),
                        std::move(unread)};
  }
  if (name.empty()) return SavedContext{.unread = std::move(unread)};
  const std::string others =
      unread.existing.empty() ? describe_contexts(environment) : unread.existing.front();
  return refuse(kExitConfig, "there is no context " + quote(name) + " in " +
                                 raft::joined(settings_files(environment), " or ") + "; " + others);
}

std::vector<std::string> context_names(const Environment& environment) {
  std::set<std::string> names;
  for (const std::string& path : settings_files(environment)) {
    std::ifstream file(path, std::ios::binary);
    const auto saved = parse_saved_settings(file, path);
    if (!saved) continue;
    for (const auto& [name, values] : saved->contexts) names.insert(name);
  }
  return {names.begin(), names.end()};
}

std::string describe_contexts(const Environment& environment) {
  const std::vector<std::string> names = context_names(environment);
  if (names.empty()) return "no contexts are saved (see FILES in kvctl(1))";
  return "the saved contexts are: " + raft::joined(names, ", ");
}

}  // namespace tools
