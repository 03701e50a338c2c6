#include "libkv/client/endpoint.h"

#include <utility>

#include "libkv/client/settings.h"
#include "libraft/base/text.h"
#include "libraft/base/units.h"
#include "libraft/base/url.h"

namespace kv::client {
namespace {

constexpr std::uint16_t kDefaultPort = 2379;

std::unexpected<Error> invalid_endpoint(std::string_view text, std::string_view why) {
  return fail(ErrorCode::kInvalidArgument,
              "invalid endpoint \"" + std::string(text) + "\": " + std::string(why));
}

/// Leaves out all that comes before the last @ in `text`.
std::unexpected<Error> endpoint_with_login(std::string_view text) {
  return invalid_endpoint(std::string("...").append(text.substr(text.rfind('@'))),
                          "the user and the password must be given separately");
}

/// Removes the scheme from the beginning of `rest`, and the path of a Unix socket. Returns false if the
/// scheme is not supported.
bool take_scheme(std::string_view& rest, Endpoint& endpoint) {
  const auto at = rest.find("://");
  if (at == std::string_view::npos) return true;
  const std::string scheme = raft::lower_case(std::string(rest.substr(0, at)));
  rest.remove_prefix(at + 3);
  endpoint.tls = scheme == "https" || scheme == "unixs";
  if (scheme == "unix" || scheme == "unixs") {
    endpoint.unix_path = std::exchange(rest, {});
    return true;
  }
  // gRPC has its own paths, so etcd's clients ignore that of a URL.
  if (!rest.contains(' ')) rest = rest.substr(0, rest.find('/'));
  return scheme == "http" || scheme == "https";
}

}  // namespace

Result<Endpoint> parse_endpoint(std::string_view text) {
  Endpoint endpoint{.text = std::string(text), .port = kDefaultPort};
  std::string_view rest = text;
  const bool has_valid_scheme = take_scheme(rest, endpoint);
  if (endpoint.unix_path.empty() && text.contains('@')) return endpoint_with_login(text);
  if (!has_valid_scheme) return invalid_endpoint(text, "the scheme must be http, https, unix or unixs");
  if (!endpoint.unix_path.empty()) return endpoint;
  std::string_view port;
  if (rest.starts_with('[')) {
    const auto close = rest.find(']');
    if (close == std::string_view::npos) return invalid_endpoint(text, "] is missing after the address");
    endpoint.host = rest.substr(1, close - 1);
    port = rest.substr(close + 1);
  } else {
    const auto colon = rest.find(':');
    endpoint.host = rest.substr(0, colon);
    if (colon != std::string_view::npos) port = rest.substr(colon);
  }
  if (text.starts_with(':')) endpoint.host = "127.0.0.1";  // etcd's manual has --endpoints=:2379
  if (endpoint.host.empty()) return invalid_endpoint(text, "the host is missing");
  if (endpoint.host.find('/') != std::string::npos) return invalid_endpoint(text, "an endpoint has no path");
  if (!port.empty()) {
    const auto number =
        port.starts_with(':') ? raft::parse_number<std::uint16_t>(port.substr(1)) : std::nullopt;
    if (!number && !rest.starts_with('[') && port.rfind(':') != 0)
      return invalid_endpoint(text, "invalid port (write an IPv6 address in brackets)");
    if (!number || *number == 0) return invalid_endpoint(text, "invalid port (it must be from 1 to 65535)");
    endpoint.port = *number;
  }
  return endpoint;
}

Result<std::vector<Endpoint>> parse_endpoints(std::string_view list, std::string_view name) {
  std::vector<Endpoint> endpoints;
  for (std::string_view item : raft::split_list(list)) {
    // etcdctl reads the list as CSV, so scripts pass on the quotes of jq or of "-w fields".
    if (item.size() > 2 && item.front() == '"' && item.back() == '"') item = item.substr(1, item.size() - 2);
    if (item.empty()) continue;
    auto endpoint = parse_endpoint(item);
    // A password can contain a comma, and there can be one in each item.
    if (!endpoint) return list.contains('@') ? endpoint_with_login(list) : std::unexpected(endpoint.error());
    endpoints.push_back(std::move(*endpoint));
  }
  if (endpoints.empty()) return fail(ErrorCode::kInvalidArgument, std::string(name) + ": the list is empty");
  return endpoints;
}

rpc::ChannelOptions channel_options(const Settings& settings, const Endpoint& endpoint,
                                    std::chrono::milliseconds timeout) {
  rpc::ChannelOptions options{.host = endpoint.host,
                              .port = endpoint.port,
                              .unix_path = endpoint.unix_path,
                              .connect_timeout = timeout,
                              .keepalive_interval = settings.keepalive_interval,
                              .keepalive_timeout = settings.keepalive_timeout};
  if (endpoint.port == 0 && endpoint.unix_path.empty()) options.connect_locally = settings.connect_locally;
  if (settings.response_bytes_max != 0) options.receive_message_bytes_max = settings.response_bytes_max;
  const rpc::ClientTlsOptions& tls = settings.tls;
  if (endpoint.tls.value_or(!tls.trusted_ca_file.empty() || !tls.cert_file.empty() || tls.skip_verify ||
                            !tls.allowed_uris.empty()))
    options.tls = tls;
  return options;
}

}  // namespace kv::client
