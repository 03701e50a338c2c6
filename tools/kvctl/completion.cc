// Shell completion for kvctl, including keys, members, leases, users and roles from the cluster.
#include "libkv/client/pages.h"
#include "tools/common/cli/options.h"
#include "tools/common/cluster/contexts.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {
namespace {

/// Time limit for connecting and for each request, because the user waits for the result.
constexpr std::chrono::milliseconds kTimeLimit{300};
/// Servers check passwords slowly on purpose.
constexpr std::chrono::milliseconds kLoginTime{700};
constexpr int kPagesMax = 8;

/// Returns the common options of the command line and their values, without the word that is being completed.
std::vector<std::string> connection_options(const std::vector<std::string>& words) {
  const OptionTables tables({}, common_options());
  std::vector<std::string> options;
  for (std::size_t i = 0; i + 1 < words.size() && words[i] != "--"; ++i) {
    const std::string_view word = words[i];
    if (!word.starts_with("--")) continue;
    const auto equals = word.find('=');
    const OptionSpec* option = tables.find(word.substr(2, equals - 2));
    if (option == nullptr) continue;
    const bool value_follows = equals == std::string_view::npos && tables.takes_value(*option);
    if (value_follows && i + 2 == words.size()) break;
    options.emplace_back(word);
    if (value_follows) options.push_back(words[++i]);
  }
  return options;
}

/// Returns the keys that start with `begin`, each up to the next slash. Reads only a few pages.
std::vector<std::string> find_keys(Client& client, const std::string& begin) {
  std::vector<std::string> found;
  Pages pages(client, {.range = prefix_range(begin), .keys_only = true, .serializable = true});
  for (int i = 0; i < kPagesMax && pages.more(); ++i) {
    const auto page = pages.next();
    if (!page) break;
    for (const auto& kv : page->kvs()) {
      const auto slash = kv.key().find('/', begin.size());
      std::string name = kv.key().substr(0, slash == std::string::npos ? slash : slash + 1);
      if (found.empty() || found.back() != name) found.push_back(std::move(name));
    }
    if (pages.more() && !found.empty() && found.back().ends_with('/')) pages.skip_prefix(found.back());
  }
  return found;
}

std::vector<std::string> find_members(Client& client) {
  const auto members = client.call(etcdserverpb::MemberListRequest());
  std::vector<std::string> names;
  if (!members) return names;
  for (const auto& member : members->members()) names.push_back(member.name());
  return names;
}

std::vector<std::string> find_leases(Client& client) {
  const auto leases = client.call(etcdserverpb::LeaseLeasesRequest());
  std::vector<std::string> ids;
  if (!leases) return ids;
  for (const auto& lease : leases->leases()) ids.push_back(lease_text(lease.id()));
  return ids;
}

std::vector<std::string> find_users(Client& client) {
  const auto users = client.call(etcdserverpb::AuthUserListRequest());
  if (!users) return {};
  return {users->users().begin(), users->users().end()};
}

std::vector<std::string> find_roles(Client& client) {
  const auto roles = client.call(etcdserverpb::AuthRoleListRequest());
  if (!roles) return {};
  return {roles->roles().begin(), roles->roles().end()};
}

/// Returns nothing if no server can be reached, or if a password is required but not given, because
/// completion cannot prompt for it.
std::vector<std::string> find_values(const std::vector<std::string>& words, const Environment& environment,
                                     std::string_view placeholder, const std::string& begin) {
  if (placeholder.ends_with("CONTEXT")) return context_names(environment);
  const bool keys = placeholder == "KEY" || placeholder == "RANGE_END" || placeholder.starts_with("PREFIX");
  const auto find_names = placeholder == "MEMBER"  ? find_members
                          : placeholder == "LEASE" ? find_leases
                          : placeholder == "USER"  ? find_users
                          : placeholder == "ROLE"  ? find_roles
                                                   : nullptr;
  if (!keys && find_names == nullptr) return {};
  const auto parsed = parse_with_saved_settings({}, connection_options(words), environment);
  // A DNS lookup could take longer than kTimeLimit.
  if (!parsed || (parsed->is_set("discovery-srv") && !parsed->is_set("endpoints"))) return {};
  auto settings = read_settings(*parsed);
  if (!settings || !read_credentials(*parsed, "user", "password", {}, *settings)) return {};
  settings->timeout = settings->dial_timeout = kTimeLimit;
  if (!settings->password.empty()) settings->timeout += kLoginTime;
  Client client(*settings);
  return keys ? find_keys(client, begin) : find_names(client);
}

Outcome<ExitCode> run_completion(Context& context) {
  const auto script = completion_script("kvctl", context.options.arguments()[0]);
  if (!script) return refuse_usage("there is completion for bash, zsh and fish");
  context.io.out << *script;
  return kExitOk;
}

}  // namespace

extern const CommandList kCompletionCommand = {Command(
    run_completion, kAnyFormat,
    {.name = "completion",
     .arguments = "bash|zsh|fish",
     .summary = "Print the script that completes kvctl's command lines in a shell",
     .details =
         "The Debian package installs it. Keys, members, leases, users and roles come from the cluster.",
     .examples = "source <(kvctl completion bash)\n"
                 "kvctl completion fish | source",
     .offline = true})};

CompletionTables completion_tables(std::vector<std::string> words, const Environment& environment) {
  CompletionTables tables{.commands = {}, .common = common_options()};
  for (const Command& command : commands()) tables.commands.push_back(command.spec);
  tables.source = [words = std::move(words), environment](std::string_view placeholder,
                                                          const std::string& begin) {
    return find_values(words, environment, placeholder, begin);
  };
  return tables;
}

}  // namespace tools::kvctl
