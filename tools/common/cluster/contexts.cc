#include "tools/common/cluster/contexts.h"

#include <boost/algorithm/string/trim.hpp>
#include <filesystem>
#include <fstream>
#include <set>
#include <utility>

#include "libraft/base/text.h"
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

}  // namespace

Outcome<SavedSettings> parse_saved_settings(std::istream& in, const std::string& path) {
  const OptionTables allowed(kServerOptions, kSecurityOptions);
  SavedSettings saved;
  std::string section;
  bool lacks_choice = false;  // of the current context; that only matters if there are several
  LineReader reader(in, kSettingBytesMax);
  std::string line;
  for (auto next = reader.next(line); next != LineReader::Next::kEnd; next = reader.next(line)) {
    const auto invalid = [&](const std::string& why) {
      return refuse(kExitConfig, (path + " line " + std::to_string(reader.number()) + ": ").append(why));
    };
    if (next != LineReader::Next::kLine) return invalid("is too long, or cannot be read");
    boost::trim(line);
    if (line.empty() || line.starts_with('#')) continue;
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
    std::string value = boost::trim_copy(line.substr(equals + 1));
    if (value.size() >= 2 && value.front() == value.back() && (value.front() == '"' || value.front() == '\''))
      value = value.substr(1, value.size() - 2);
    if (name == "context" && section.empty()) {
      lacks_choice = value.empty();
      saved.current = lacks_choice ? "default" : value;
      continue;
    }
    const OptionSpec* option = allowed.find(name);
    if (option == nullptr)
      return invalid(quote(name) + " is not one of " + raft::joined(allowed.names(), ", "));
    const auto checked = parse_options(allowed, {std::string("--").append(name).append("=").append(value)});
    if (!checked) return invalid(checked.error().text);
    if (option->placeholder == "FILE" && !value.empty())
      value = std::filesystem::path(path).parent_path() / value;
    if (!saved.contexts[section.empty() ? "default" : section]
             .emplace(allowed.resolve(*option).name, value)
             .second)
      return invalid(quote(name) + " is set twice in this context");
  }
  return saved;
}

Outcome<SavedContext> find_context(std::string name, const Environment& environment) {
  for (const std::string& path : settings_files(environment)) {
    std::ifstream file(path, std::ios::binary);
    if (!file && path == environment("KVCTL_CONFIG")) return refuse(kExitNoInput, path + ": cannot be read");
    TRY_ASSIGN(SavedSettings saved, parse_saved_settings(file, path));
    if (name.empty() && saved.current != "default") name = saved.current;
    const auto found = saved.contexts.find(name.empty() ? "default" : name);
    if (found == saved.contexts.end()) continue;
    TRY(check_secrets(found->second, path));
    return SavedContext{found->first, std::move(found->second)};
  }
  if (name.empty()) return SavedContext();
  return refuse(kExitConfig, "there is no context " + quote(name) + " in " +
                                 raft::joined(settings_files(environment), " or "));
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

}  // namespace tools
