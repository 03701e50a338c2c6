#include "libkv/client/connect_error.h"

#include <string_view>

namespace kv::client {
namespace {

std::string without_address(const std::string& fault, const Endpoint& endpoint) {
  const std::string address = endpoint.host + ":" + std::to_string(endpoint.port) + ": ";
  return fault.starts_with(address) ? fault.substr(address.size()) : fault;
}

/// Returns the advice that does not depend on how a program gets its settings.
std::string advice_for(const Endpoint& endpoint, bool has_tls, std::string_view fault) {
  const bool is_unix = !endpoint.unix_path.empty();
  const std::string plain_scheme = is_unix ? "unix://" : "http://";
  const std::string tls_scheme = is_unix ? "unixs://" : "https://";
  if (fault.contains("wrong version number")) return "the server does not use TLS; use " + plain_scheme;
  if (fault.contains("certificate has expired")) return "see CERTIFICATES EXPIRED in kvd-recovery(7)";
  if (fault.contains("alert certificate expired"))
    return "the client's certificate has expired; see CERTIFICATES EXPIRED in kvd-recovery(7)";
  if (fault.contains("(ALPN)") || fault.contains("no application protocol") ||
      fault.contains("not an HTTP/2 server"))
    return "check that this is the client port of the server, and that a proxy before it passes on gRPC";
  if (!fault.contains("closed by the peer") && !fault.contains("Connection reset by peer")) return {};
  // A server that closes a connection without a word may have any of these reasons.
  if (has_tls) {
    return "the server may be at its limit of connections; if it does not use TLS, use " + plain_scheme +
           "; also check that this is its client port";
  }
  return "if the server uses TLS, use " + tls_scheme + "; also check that this is its client port";
}

}  // namespace

std::string describe_connect_error(const Settings& settings, const Endpoint& endpoint,
                                   const raft::Error& error) {
  std::string text = "could not connect: ";
  // Other errors are about a file or a setting of the client, which they name.
  if (error.code != raft::ErrorCode::kUnavailable) return text + error.text();
  text += without_address(error.what, endpoint);
  const bool has_tls = channel_options(settings, endpoint, {}).tls.has_value();
  if (const std::string advice = advice_for(endpoint, has_tls, error.what); !advice.empty())
    text += " (" + advice + ")";
  if (settings.advice) text += settings.advice(error.what);
  return text;
}

}  // namespace kv::client
