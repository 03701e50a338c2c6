#include "tools/kvctl/settings.h"

#include <algorithm>
#include <array>
#include <boost/algorithm/string/trim.hpp>
#include <filesystem>
#include <fstream>
#include <functional>

#include "libraft/base/text.h"
#include "tools/common/cli/options.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

constexpr std::array kFormatOptions = {
    with_letter('w', choice_option("write-out", "FORMAT", "simple|json|jsonl|raw|fields|table|protobuf",
                                   "simple, json, jsonl, raw, fields, table or protobuf", "simple")),
    OptionSpec{.name = "hex",
               .help = "print keys and values as \\xHH, and IDs in JSON as hexadecimal strings"},
    choice_option("consistency", "l|s", "l|s", "consistency of reads: l (linearizable) or s (serializable)",
                  "l"),
};
constexpr std::array kTransportOptions = {
    text_option("context", "NAME", "use these saved connection settings; see FILES in kvctl(1)"),
    text_option("auth-jwt-token", "TOKEN", "authenticate with this token instead of --user"),
    OptionSpec{.name = "insecure-transport",
               .help = "if false, use TLS for endpoints without a scheme",
               .default_value = "true"},
    duration_option("keepalive-time", "ping a server that has been silent for this time; at least 10s",
                    "10s"),
    duration_option("keepalive-timeout", "disconnect if it stays silent for this time after a ping", "12s"),
    count_option("max-request-bytes", "N", "do not send larger requests (0: no limit)"),
    count_option("max-recv-bytes", "N", "do not accept larger responses (0: 2 GiB)"),
    with_letter('d', text_option("discovery-srv", "DOMAIN",
                                 "find the servers in the DNS SRV records of this domain")),
    text_option("discovery-srv-name", "NAME", "suffix of the service name in these records"),
    OptionSpec{.name = "insecure-discovery",
               .help = "if false, ignore the records of servers without TLS",
               .default_value = "true"},
};
constexpr std::array kMessageOptions = {
    OptionSpec{.name = "debug", .help = "log every request to standard error"},
    OptionSpec{.name = "quiet", .letter = 'q', .help = "do not print progress and notices"},
    OptionSpec{.name = "help", .letter = 'h', .help = "print help and exit"},
};

constexpr auto kSettingsOptions = concat(kServerOptions, kFormatOptions, kDecodeOption, kSecurityOptions,
                                         kTransportOptions, kMessageOptions);

/// Reads kTransportOptions, after the endpoints.
Outcome<void> read_transport(const ParsedOptions& parsed, Settings& settings) {
  using namespace std::chrono_literals;
  settings.token = parsed.text("auth-jwt-token");
  if (!settings.token.empty() && !parsed.text("user").empty())
    return refuse_usage("--auth-jwt-token and --user cannot be used together");
  if (!parsed.is_on("insecure-transport")) use_tls_by_default(settings.endpoints);
  // As in etcdctl: servers disconnect clients that ping more often, and 0 means practically never.
  const auto interval = parsed.milliseconds("keepalive-time");
  settings.keepalive_interval =
      std::clamp<std::chrono::milliseconds>(interval == 0s ? 24h : interval, 10s, 24h);
  // A channel waits for twice its keepalive_timeout.
  if (const auto timeout = parsed.milliseconds("keepalive-timeout"); timeout > 0s)
    settings.keepalive_timeout = std::clamp<std::chrono::milliseconds>(timeout / 2, 1ms, 24h);
  settings.request_bytes_max = static_cast<std::size_t>(parsed.number("max-request-bytes"));
  settings.response_bytes_max = static_cast<std::size_t>(parsed.number("max-recv-bytes"));
  return {};
}

using SavedContext = std::map<std::string, std::string>;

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

Outcome<void> check_secrets(const SavedContext& context, const std::string& path) {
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

/// Returns the context `name`, or the current one if the name is empty, from the first file that has it.
Outcome<SavedContext> find_context(std::string name, const Environment& environment) {
  for (const std::string& path : settings_files(environment)) {
    std::ifstream file(path, std::ios::binary);
    if (!file && path == environment("KVCTL_CONFIG")) return refuse(kExitNoInput, path + ": cannot be read");
    TRY_ASSIGN(SavedSettings saved, parse_saved_settings(file, path));
    if (name.empty() && saved.current != "default") name = saved.current;
    const auto found = saved.contexts.find(name.empty() ? "default" : name);
    if (found == saved.contexts.end()) continue;
    TRY(check_secrets(found->second, path));
    return std::move(found->second);
  }
  if (name.empty()) return SavedContext();
  return refuse(kExitConfig, "there is no context " + quote(name) + " in " +
                                 raft::joined(settings_files(environment), " or "));
}

/// Whether all `endpoints` are among those of the context. Others get neither its password nor its
/// certificate.
bool is_for_endpoints(const SavedContext& context, const std::string& endpoints) {
  if (!context.contains("endpoints")) return true;
  const auto known = parse_endpoints(context.at("endpoints"), "endpoints");
  const auto wanted = parse_endpoints(endpoints, "--endpoints");
  return known && wanted && std::ranges::all_of(*wanted, [&known](const Endpoint& one) {
           return std::ranges::any_of(*known, std::bind_front(same_address, one));
         });
}

}  // namespace

void use_tls_by_default(std::vector<Endpoint>& endpoints) {
  for (Endpoint& endpoint : endpoints) endpoint.tls = endpoint.tls.value_or(true);
}

std::span<const OptionSpec> common_options() {
  return kSettingsOptions;
}

Outcome<Settings> read_settings(const ParsedOptions& parsed) {
  Settings settings;
  TRY(read_connection(parsed, settings));
  TRY(read_transport(parsed, settings));
  settings.format = parse_format(parsed.text("write-out"));
  settings.hex = parsed.is_on("hex");
  settings.decode = parsed.is_on("decode");
  settings.serializable = parsed.text("consistency") == "s";
  settings.debug = parsed.is_on("debug");
  settings.quiet = parsed.is_on("quiet");
  return settings;
}

bool same_address(const Endpoint& a, const Endpoint& b) {
  return a.host == b.host && a.port == b.port && a.unix_path == b.unix_path;
}

Outcome<SavedSettings> parse_saved_settings(std::istream& in, const std::string& path) {
  const OptionTables allowed(kServerOptions, kSecurityOptions);
  SavedSettings saved;
  std::string section;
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
      saved.current = value;
      continue;
    }
    const OptionSpec* option = allowed.find(name);
    if (option == nullptr)
      return invalid(quote(name) + " is not one of " + raft::joined(allowed.names(), ", "));
    const auto checked =
        parse_options({{}, common_options()}, {std::string("--").append(name).append("=").append(value)});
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

Outcome<ParsedOptions> parse_with_saved_settings(std::span<const OptionSpec> own,
                                                 std::vector<std::string> words,
                                                 const Environment& environment) {
  const OptionTables tables(own, common_options());
  TRY_ASSIGN(ParsedOptions given, parse_options(tables, words, environment, kClientPrefixes));
  TRY_ASSIGN(SavedContext context, find_context(given.text("context"), environment));
  const bool is_named = given.is_set("context");
  if (!is_named && given.is_set("endpoints") && !is_for_endpoints(context, given.text("endpoints")))
    return given;
  // The same holds for endpoints from DNS.
  if (!is_named && !given.text("discovery-srv").empty() && context.contains("endpoints")) return given;
  if (given.is_set("user") || given.is_set("auth-jwt-token")) {
    context.erase("user");
    context.erase("password");
  }
  for (const auto& [name, value] : context) {
    // --context on the command line also takes precedence over the environment.
    const bool is_kept =
        given.origin("context") == "--context" ? given.origin(name).starts_with("--") : given.is_set(name);
    if (!is_kept) words.insert(words.begin(), std::string("--").append(name).append("=").append(value));
  }
  return context.empty() ? given : parse_options(tables, words, environment, kClientPrefixes);
}

}  // namespace tools::kvctl
