#include "tools/kvctl/settings.h"

#include <algorithm>
#include <array>
#include <utility>

#include "tools/common/cli/options.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/cluster/id.h"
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
    text_option("expect-cluster", "HEX", "refuse to run unless the cluster has this ID"),
    text_option("auth-jwt-token", "TOKEN", "authenticate with this token instead of --user"),
    OptionSpec{.name = "insecure-transport",
               .help = "if false, use TLS for endpoints without a scheme",
               .default_value = "true"},
    duration_option("keepalive-time", "ping a server that has been silent for this time; at least 10s",
                    "10s"),
    duration_option("keepalive-timeout", "disconnect if it stays silent for this time after a ping", "12s"),
    measured_option("max-request-bytes", Measure::kBytes, "do not send larger requests (0: no limit)"),
    measured_option("max-recv-bytes", Measure::kBytes, "do not accept larger responses (0: 2 GiB)"),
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

/// Reads those of kTransportOptions that read_connection() does not.
Outcome<void> read_transport(const ParsedOptions& parsed, Settings& settings) {
  using namespace std::chrono_literals;
  if (parsed.is_set("expect-cluster")) {
    settings.expected_cluster = parse_id(parsed.text("expect-cluster")).value_or(0);
    if (settings.expected_cluster == 0)
      return refuse_usage(parsed.origin("expect-cluster") +
                          " must be the ID of a cluster, which kvctl member list --hex -w json prints");
  }
  settings.token = parsed.text("auth-jwt-token");
  if (!settings.token.empty() && !parsed.text("user").empty())
    return refuse_usage("--auth-jwt-token and --user cannot be used together");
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

}  // namespace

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

Outcome<ClientOptions> parse_with_saved_settings(std::span<const OptionSpec> own,
                                                 const std::vector<std::string>& words,
                                                 const Environment& environment, bool as_etcdctl,
                                                 const ListMembers& list_members) {
  return parse_client_options({own, common_options()}, words, environment, as_etcdctl, list_members);
}

Outcome<Settings> in_context(Settings settings, const std::string& name, const AskSecret& ask_secret) {
  TRY_ASSIGN(kv::client::Settings saved, settings_of_context(name, process_environment, ask_secret));
  settings.endpoints = std::move(saved.endpoints);
  settings.tls = std::move(saved.tls);
  settings.advice = std::move(saved.advice);
  settings.user = std::move(saved.user);
  settings.password = std::move(saved.password);
  settings.token.clear();
  return settings;
}

std::string login_advice(const Settings& settings, Reason reason) {
  const bool is_refused = reason == Reason::kPermissionDenied || reason == Reason::kLoginFailed ||
                          reason == Reason::kUserNotFound || reason == Reason::kTokenRefused;
  if (!is_refused || settings.follows_etcd) return "";
  if (reason == Reason::kLoginFailed && (settings.user + settings.password).contains('\r'))
    return "; the user name or the password has a carriage return (CR), as from a file of Windows";
  if (!settings.user.empty() || !settings.token.empty())
    return settings.user_origin.starts_with("--") ? "" : "; the user comes from " + settings.user_origin;
  if (settings.tls.cert_file.empty()) return "";
  return "; the user is the name in the certificate " + settings.tls.cert_file +
         "; to log in as another, use --user";
}

}  // namespace tools::kvctl
