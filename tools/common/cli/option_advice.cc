#include "tools/common/cli/option_advice.h"

#include <algorithm>
#include <array>
#include <cctype>

#include "libraft/base/text.h"
#include "libraft/base/url.h"
#include "tools/common/cli/help.h"

namespace tools {
namespace {

/// An option of another program, and what does its job here.
struct ForeignOption {
  std::string_view names;   ///< without dashes, separated by '|'
  std::string_view ours;    ///< NAME or NAME=VALUE; the row only applies to commands that have this option
  std::string_view advice;  ///< if empty, `ours` is suggested
  bool is_own = false;      ///< the row only applies once the command is known
};

constexpr std::string_view kSavedConnection =
    "give the settings of the connection in variables such as KVCTL_CACERT and KVCTL_USER, or with --context";

/// The first row that applies counts.
constexpr auto kForeignOptions = std::to_array<ForeignOption>({
    // kubectl and Consul
    {"o|ojson|oyaml|owide|output|format", "write-out"},
    {"s|server|http-addr", "endpoints"},
    {"certificate-authority|ca-file|ca-path", "cacert"},
    {"client-certificate|client-cert", "cert"},
    {"client-key", "key"},
    {"u|username|as|http-auth", "user"},
    {"token|token-file", "auth-jwt-token", "log in with --user, or give a JWT with --auth-jwt-token"},
    {"cluster|datacenter", "context"},
    {"R|r|recursive|recurse|A|all|all-namespaces", "prefix"},
    {.names = "n|limit", .ours = "slots", .is_own = true},
    {"n|namespace|ns|partition", "endpoints",
     "there are no namespaces; begin the key with the name, and select all such keys with --prefix"},
    {"tls-server-name", "server-cert-allowed-uri",
     "write that name in --endpoints, or verify the server with --server-cert-allowed-uri"},
    {"history", "all-revisions"},
    // kubectl
    {"kubeconfig", "context", "name the file in KVCTL_CONFIG, and choose the cluster with --context"},
    {"request-timeout", "timeout"},
    {"v", "debug"},
    {"ignore-not-found", "allow-missing"},
    {"no-headers", "write-out=simple"},
    {"chunk-size", "stream"},
    {"tail", "limit"},
    {"revision|to-revision", "rev"},
    {"resource-version", "if-mod-rev"},
    {"watch|watch-only|follow", "keys-only", "to follow the changes, run kvctl watch"},
    {"l|selector|field-selector", "prefix", "keys have no labels; select them with --prefix"},
    {"f|file|filename|from-file", "value-file"},
    // Consul
    {"keys", "keys-only"},
    {"separator", "delim"},
    {"separator", "keys-only", "to list one level, run kvctl ls --delim"},
    {"detailed", "write-out=json"},
    {"stale", "consistency=s"},
    {"cas|modify-index", "if-mod-rev"},
    {"session|acquire", "lease"},
    {"try", "wait"},
    {"base64", "keys-only", "for values in base64, use --write-out=json"},
    // Programs that have no options for the connection.
    {"certificate-authority|ca-file|ca-path|cacert|client-certificate|client-cert|cert|client-key|key|u|user|"
     "username|password|token",
     "context", kSavedConnection},
    {"s|server|http-addr|endpoints", "context",
     "write the URL of the member as the argument, or context:NAME"},
});

std::string did_you_mean(std::string_view option) {
  return "did you mean --" + std::string(option) + "?";
}

constexpr std::string_view kSeparatorAdvice = "write -- before an argument that starts with -";

/// What follows the name may be a password.
std::string_view without_value(std::string_view word) {
  return word.substr(0, word.find_first_of("=: "));
}

std::string_view name_in(std::string_view word) {
  return without_value(word).substr(word.starts_with("--") ? 2 : 1);
}

/// Returns an empty string unless `name` is an option here, or in another program.
std::string advice_for_name(std::string_view name, const OptionTables& tables) {
  if (tables.find(name) != nullptr) return did_you_mean(name);
  const OptionTables own{tables.own(), {}};
  for (const ForeignOption& row : kForeignOptions) {
    if (std::ranges::count(raft::split_list(row.names, '|'), name) == 0) continue;
    if ((row.is_own ? own : tables).find(without_value(row.ours)) == nullptr) continue;
    return row.advice.empty() ? did_you_mean(row.ours) : std::string(row.advice);
  }
  return {};
}

}  // namespace

std::string describe_unknown_option(std::string_view word, const OptionTables& tables, bool may_be_argument,
                                    std::string_view otherwise) {
  std::string text = "unknown option " + std::string(without_value(word));
  const std::string_view name = name_in(word);
  if (const std::string advice = advice_for_name(name, tables); !advice.empty()) return text + "; " + advice;
  const std::string_view near = nearest(name, tables.names());
  if (near.empty() && tables.has_letters() && !name.empty() && tables.find(word[1]) == nullptr &&
      std::isalpha(static_cast<unsigned char>(word[1])) != 0) {
    text = "unknown option " + std::string(word.substr(0, 2));  // the rest may be a password
    if (word[1] == 'u' && word.contains(':') && tables.find("user") != nullptr)
      return text + "; " + did_you_mean("user");
  }
  if (!may_be_argument || word.starts_with("--")) {
    if (!near.empty()) return text + "; " + did_you_mean(near);
    return otherwise.empty() ? text : text + "; " + std::string(otherwise);
  }
  return text + "; " + (near.empty() ? "" : did_you_mean(near) + " If not, ") + std::string(kSeparatorAdvice);
}

Outcome<void> check_option_names(std::string_view program, const CommandSpec& command,
                                 std::span<const OptionSpec> common, const std::vector<std::string>& words) {
  const OptionTables tables{command.options, common};
  for (const auto& [word, is_known] : find_options(words, tables)) {
    if (!is_known) {
      const std::string help = std::string(program) + " " + std::string(command.name) + " --help";
      std::string text = describe_unknown_option(word, tables, !command.arguments.empty(),
                                                 "run \"" + help + "\" for a list of options");
      const bool may_be_value = command.arguments.contains("VALUE") || command.arguments.contains("NEW");
      if (may_be_value && !text.ends_with(kSeparatorAdvice))
        text.append(text.ends_with('?') ? " If not, " : "; or ").append(kSeparatorAdvice);
      return refuse(kExitUsage, text);
    }
    const OptionSpec* const letter = tables.find(word[1]);
    if (letter == nullptr || !tables.takes_value(*letter) || name_in(word).size() < 2) continue;
    // With a dot, it may be -d and a domain.
    const bool is_dry_run =
        word.starts_with("-dry") && !word.contains('.') && tables.find("dry-run") != nullptr;
    const std::string advice = is_dry_run ? did_you_mean("dry-run") : advice_for_name(name_in(word), tables);
    if (!advice.empty())
      return refuse(kExitUsage, "unknown option " + std::string(without_value(word)) + "; " + advice);
  }
  return {};
}

}  // namespace tools
