#include "tools/common/cluster/connection.h"

#include <algorithm>

#include "libkv/client/error_class.h"
#include "libraft/base/url.h"
#include "libraft/socket/uri_pattern.h"

namespace tools {
namespace {

ExitCode exit_for_client(kv::client::ErrorCode code) {
  using enum kv::client::ErrorCode;
  switch (code) {
    case kOutcomeUnknown:
      return kExitUnknown;
    case kUnreachable:
      return kExitUnavailable;
    case kTemporary:
    case kCancelled:
      return kExitTemporary;
    case kTimeout:
      return kExitTimeout;
    case kNotFound:
      return kExitNo;
    case kConflict:
      return kExitConflict;
    case kCompacted:
    case kLimit:
      return kExitLimit;
    case kLost:
      return kExitLost;
    case kNoPermission:
      return kExitNoPermission;
    case kInvalidArgument:
      return kExitUsage;
    case kCorruption:
      return kExitData;
    case kProtocol:
      return kExitProtocol;
    case kInternal:
      break;
  }
  return kExitSoftware;
}

}  // namespace

void use_tls_by_default(std::vector<kv::client::Endpoint>& endpoints) {
  for (kv::client::Endpoint& endpoint : endpoints) endpoint.tls = endpoint.tls.value_or(true);
}

Outcome<void> read_connection(const ParsedOptions& parsed, kv::client::Settings& settings) {
  using std::chrono::milliseconds;
  TRY_ASSIGN(settings.endpoints, kv::client::parse_endpoints(parsed.text("endpoints"), "--endpoints"));
  if (parsed.exists("insecure-transport") && !parsed.is_on("insecure-transport"))
    use_tls_by_default(settings.endpoints);
  // Rounded up, so that a short timeout does not become 0, which means no limit.
  settings.timeout = std::chrono::ceil<milliseconds>(parsed.duration("timeout"));
  settings.dial_timeout = std::chrono::ceil<milliseconds>(parsed.duration("dial-timeout"));
  // As in etcdctl, 0 leaves only the limit for the whole request.
  if (settings.dial_timeout.count() == 0)
    settings.dial_timeout = settings.timeout.count() == 0 ? std::chrono::hours(24) : settings.timeout;
  settings.waits_for_servers = parsed.is_set("timeout") && !parsed.is_set("dial-timeout");
  settings.tls = {.trusted_ca_file = parsed.text("cacert"),
                  .cert_file = parsed.text("cert"),
                  .key_file = parsed.text("key"),
                  .skip_verify = parsed.is_on("insecure-skip-tls-verify")};
  set_advice(settings, kTlsOptionNames);
  TRY(read_allowed_uris(parsed, "server-cert-allowed-uri", settings.tls));
  if (settings.tls.cert_file.empty() == settings.tls.key_file.empty()) return {};
  return refuse_usage("--cert and --key must be used together");
}

void set_advice(kv::client::Settings& settings, const TlsSettingNames& names) {
  settings.advice = [tls = TlsAdvice(settings.tls, names)](std::string_view fault) -> std::string_view {
    if (kv::client::reason_of(fault) != kv::client::Reason::kUnhealthyCluster) return tls.find(fault);
    return " (a member is healthy once it has been connected to the others for 4s; to find members that "
           "do not respond, run: kvctl endpoint health --cluster)";
  };
}

Outcome<void> read_allowed_uris(const ParsedOptions& parsed, std::string_view option,
                                kv::rpc::ClientTlsOptions& tls) {
  const std::string list = parsed.text(option);
  if (list.empty()) return {};
  const std::string name = std::string("--").append(option);
  if (tls.skip_verify) return refuse_usage(name + " and --insecure-skip-tls-verify cannot be used together");
  const auto uris = raft::split_list(list);
  if (!std::ranges::all_of(uris, raft::is_uri_pattern))
    return refuse_usage(name + " " + raft::kUriPatternRule);
  tls.allowed_uris.assign(uris.begin(), uris.end());
  return {};
}

Outcome<void> read_credentials(const ParsedOptions& parsed, std::string_view user_option,
                               std::string_view password_option, const AskSecret& ask_secret,
                               kv::client::Settings& settings) {
  const std::string user = parsed.text(user_option);
  settings.user = user;
  settings.password = parsed.text(password_option);
  const std::string option = "--" + std::string(user_option);
  if (const std::string file = std::string(password_option) + "-file"; parsed.is_set(file)) {
    if (parsed.text(file).empty())
      return refuse(kExitNoInput, parsed.origin(file) + " is empty, so it names no file");
    if (!settings.password.empty())
      return refuse(kExitConfig, parsed.origin(password_option) + " and " + parsed.origin(file) +
                                     " cannot be used together");
    if (user.empty()) return refuse_usage(parsed.origin(file) + " requires a user name in " + option);
    TRY_ASSIGN(settings.password, read_password_file(parsed.text(file)));
  }
  if (settings.password.empty()) {
    const auto colon = user.find(':');
    settings.user = user.substr(0, colon);
    if (colon != std::string::npos) settings.password = user.substr(colon + 1);
  }
  if (settings.user.empty() && (!settings.password.empty() || !user.empty())) {
    return refuse_usage("--" + std::string(password_option) + " requires a user name in " + option);
  }
  if (settings.user.empty() || !settings.password.empty()) return {};
  const std::string need =
      option + " requires a password: use NAME:PASSWORD, --" + std::string(password_option) + "-file, --" +
      std::string(password_option) +
      " or its environment variable, or run kvctl on a terminal. The variable is not used for a second "
      "cluster, or if it is set together with another context, address or user";
  if (!ask_secret) return refuse_usage(need);
  auto answer = ask_secret("Password of " + settings.user + ": ");
  if (!answer) return refuse(answer.error().exit == kExitUsage ? Failure{kExitUsage, need} : answer.error());
  if (answer->empty()) return refuse_usage("the password is empty");
  settings.password = std::move(*answer);
  return {};
}

Failure failure_of(const kv::client::Error& error) {
  return {
      .exit = exit_for_client(error.code), .text = error.text, .cause = error.cause, .reason = error.reason};
}

}  // namespace tools
