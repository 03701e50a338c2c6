#include "tools/kvd/login_settings.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <string_view>

#include "libkv/member/settings/preflight.h"
#include "libraft/base/edit_distance.h"
#include "libraft/base/format.h"
#include "libraft/base/text.h"

namespace tools::kvd {
namespace {

using WordList = std::initializer_list<std::string_view>;

bool is_one_of(std::string_view word, WordList words) {
  return std::ranges::contains(words, word);
}

/// `name` is that of a key in the file, or of a variable without its prefix. A password without the name of
/// an administrator is a client's: Patroni, for example, logs in with ETCD_PASSWORD.
bool asks_for_login(std::string name, const std::string& value) {
  name = raft::lower_case(name);
  std::ranges::replace(name, '_', '-');
  const auto parts = raft::split_list(name, '-');
  const auto has = [&parts](WordList words) {
    return std::ranges::find_first_of(parts, words) != parts.end();
  };
  const auto has_only = [&parts](WordList words) {
    return std::ranges::all_of(parts, [words](std::string_view part) { return is_one_of(part, words); });
  };
  if (value.empty()) return false;
  const bool has_password = has({"pass", "passwd", "pwd", "pw"}) || std::ranges::any_of(parts, [](auto part) {
                              return raft::edit_distance(part, "password") <= 2;
                            });
  if (has_password && has({"root", "admin", "auth"})) return !has({"ca", "key"});
  if (raft::edit_distance(name, "root-password") <= 2) return true;
  if (!has({"auth", "authentication", "rbac"})) return false;
  const std::string answer = raft::lower_case(value);
  if (has_only({"auth", "authentication", "rbac", "basic", "enable", "enabled", "require", "required"}))
    return is_one_of(answer, {"1", "t", "true", "y", "yes", "on"});
  return has_only({"auth", "authentication", "rbac", "allow", "no", "none", "disable", "disabled"}) &&
         is_one_of(answer, {"0", "f", "false", "n", "no", "off"});
}

std::string missing_login_error(const std::vector<std::string>& settings) {
  return raft::formatted(
      "the settings ask for a login ({}), but this store would serve clients without one, because kvd takes "
      "no password from them. "
      "Remove these settings, start kvd, and run:\n  kvctl user add root && kvctl auth enable",
      raft::joined(settings, ", "));
}

}  // namespace

std::vector<std::string> find_login_settings(std::span<const std::string> environment,
                                             const FileRemarks& of_file) {
  std::vector<std::string> found;
  for (const auto& [name, setting] : of_file.unknown) {
    if (asks_for_login(name, setting.value))
      found.push_back(raft::formatted("{} in {}", name, setting.origin));
  }
  // Bitnami's entry point sets this variable. It starts the server without a login, and then enables that.
  const auto is_of_entry_point = [](const std::string& one) { return one.starts_with("ETCD_BASE_DIR=/"); };
  if (std::ranges::any_of(environment, is_of_entry_point)) return found;
  for (const std::string& variable : environment) {
    const std::string name = variable.substr(0, variable.find('='));
    const std::string value = variable.substr(std::min(name.size() + 1, variable.size()));
    const std::string prefix = raft::upper_case(name.substr(0, name.find('_') + 1));
    const bool has_prefix = std::ranges::is_permutation(prefix, std::string_view("ETCD_")) ||
                            std::ranges::is_permutation(prefix, std::string_view("KVD_"));
    if (!has_prefix && name != "ALLOW_NONE_AUTHENTICATION") continue;
    if (asks_for_login(has_prefix ? name.substr(prefix.size()) : name, value)) found.push_back(name);
  }
  return found;
}

void check_login(const std::vector<std::string>& settings, CheckedConfig& checked) {
  if (settings.empty()) return;
  const Config& config = checked.config;
  const kv::DataDirectory directory = config.directory().resolved();
  // A member replaces a state that it cannot read.
  std::optional<bool> has_login = kv::member::read_stored_login(directory).value_or(std::nullopt);
  if (directory.state() == kv::DataDirectory::State::kEmpty && !directory.is_moving() && !config.joins &&
      config.initial_cluster.size() <= 1)
    has_login = false;
  if (!has_login.has_value()) {
    checked.parsed.error_without_login = missing_login_error(settings);
    checked.warnings.push_back(
        raft::formatted("the settings ask for a login ({}); this member will stop if its cluster needs none",
                        raft::joined(settings, ", ")));
  } else if (!*has_login) {
    checked.errors.push_back(missing_login_error(settings));
  }
}

}  // namespace tools::kvd
