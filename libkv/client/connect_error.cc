#include "libkv/client/connect_error.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "libraft/base/format.h"

namespace kv::client {
namespace {

/// The first entry whose words are in a fault counts.
constexpr auto kConnectFaults = [] {
  using enum ConnectFault;
  return std::to_array<std::pair<std::string_view, ConnectFault>>({
      {"wrong version number", kNoTls},
      {"(ALPN)", kNoGrpc},
      {"no application protocol", kNoGrpc},
      {"not an HTTP/2 server", kNoGrpc},
      {"none of the allowed names", kServerNotAllowed},
      {"ostname mismatch", kServerHasOtherHost},
      {"IP address mismatch", kServerHasOtherHost},
      {"certificate has expired", kServerExpired},
      {"certificate is not yet valid", kServerNotYetValid},
      {"certificate purpose", kServerHasWrongUsage},
      {"too weak", kServerTooWeak},
      {"unable to get local issuer", kServerNotTrusted},
      {"unable to get issuer", kServerNotTrusted},
      {"unable to verify the first", kServerNotTrusted},
      {"self-signed", kServerNotTrusted},
      {"self signed", kServerNotTrusted},
      {"certificate signature failure", kServerNotTrusted},
      {"alert protocol version", kNoCommonVersion},
      {"unsupported protocol", kNoCommonVersion},
      {"alert certificate expired", kClientExpired},
      {"alert certificate revoked", kClientRevoked},
      {"alert unsupported certificate", kClientHasWrongUsage},
      {"alert certificate required", kClientCertificateRequired},
      {"alert unknown ca", kClientNotTrusted},
      {"alert decrypt error", kClientNotTrusted},
      {"alert bad certificate", kClientCertificateBad},
      {"alert certificate unknown", kClientCertificateUnknown},
      {"alert handshake failure", kHandshakeRefused},
      {"closed by the peer", kClosed},
      {"Connection reset by peer", kClosed},
      {"Connection refused", kNoServer},
      {"Connection timed out", kNoServer},
      {"Network is unreachable", kNoServer},
  });
}();

std::string without_address(const std::string& fault, const Endpoint& endpoint) {
  const std::string address = endpoint.host + ":" + std::to_string(endpoint.port) + ": ";
  return fault.starts_with(address) ? fault.substr(address.size()) : fault;
}

/// Returns the advice that does not depend on how a program gets its settings.
std::string advice_for(const Endpoint& endpoint, bool has_tls, ConnectFault fault) {
  const bool is_unix = !endpoint.unix_path.empty();
  const std::string_view plain_scheme = is_unix ? "unix://" : "http://";
  switch (fault) {
    case ConnectFault::kNoTls:
      return raft::formatted("the server does not use TLS; use {}", plain_scheme);
    case ConnectFault::kServerExpired:
      return "see CERTIFICATES EXPIRED in kvd-recovery(7)";
    case ConnectFault::kClientExpired:
      return "the client's certificate has expired; see CERTIFICATES EXPIRED in kvd-recovery(7)";
    case ConnectFault::kNoGrpc:
      return "check that this is the client port of the server, and that a proxy before it passes on gRPC";
    case ConnectFault::kClosed:
      if (has_tls) {
        return raft::formatted(
            "the server may be at its limit of connections; if it does not use TLS, use {}; "
            "also check that this is its client port",
            plain_scheme);
      }
      return raft::formatted("if the server uses TLS, use {}; also check that this is its client port",
                             is_unix ? "unixs://" : "https://");
    default:
      return {};
  }
}

}  // namespace

ConnectFault connect_fault_of(std::string_view fault) {
  const auto* const found =
      std::ranges::find_if(kConnectFaults, [fault](const auto& one) { return fault.contains(one.first); });
  if (found == kConnectFaults.end()) return ConnectFault::kOther;
  const bool has_uri = found->second == ConnectFault::kServerHasOtherHost && fault.contains("URI:");
  return has_uri ? ConnectFault::kServerHasUri : found->second;
}

FailedAttempt failure_to_connect(const Settings& settings, std::size_t index, const raft::Error& error) {
  FailedAttempt attempt{.endpoint = index,
                        .error_class = {ErrorCode::kUnreachable, Retry::kAnywhere},
                        .message = "could not connect: ",
                        .cause = error.cause};
  // Other errors are about a file or a setting of the client, which will not work elsewhere either.
  if (error.code != raft::ErrorCode::kUnavailable) {
    attempt.error_class = {ErrorCode::kNoPermission};
    attempt.message += error.text();
    return attempt;
  }
  const Endpoint& endpoint = settings.endpoints[index];
  const ConnectFault fault = connect_fault_of(error.what);
  if (fault == ConnectFault::kNoServer) attempt.reason = Reason::kNoServer;
  attempt.message += without_address(error.what, endpoint);
  const bool has_tls = channel_options(settings, endpoint, {}).tls.has_value();
  if (const std::string advice = advice_for(endpoint, has_tls, fault); !advice.empty())
    attempt.message += " (" + advice + ")";
  if (settings.advice) attempt.message += settings.advice(error.what);
  return attempt;
}

}  // namespace kv::client
