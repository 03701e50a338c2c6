#include "libkv/client/settings.h"

#include "libkv/client/error_class.h"
#include "libkv/client/pause.h"

namespace kv::client {

bool await_restart(const Settings& settings, SteadyTime began, std::string_view faults, const Until& until) {
  const bool is_late = settings.timeout.count() != 0 && SteadyTime::clock::now() >= began + settings.timeout;
  if (is_late || !settings.waits_for_servers || is_tls_mismatch(faults)) return false;
  pause_for(std::chrono::milliseconds(200), until);
  return true;
}

rpc::ChannelOptions channel_options(const Settings& settings, const Endpoint& endpoint,
                                    std::chrono::milliseconds timeout) {
  rpc::ChannelOptions options{.host = endpoint.host,
                              .port = endpoint.port,
                              .unix_path = endpoint.unix_path,
                              .connect_timeout = timeout,
                              .keepalive_interval = settings.keepalive_interval,
                              .keepalive_timeout = settings.keepalive_timeout};
  if (endpoint.port == 0 && endpoint.unix_path.empty()) options.open_socket = settings.open_socket;
  if (settings.response_bytes_max != 0) options.receive_message_bytes_max = settings.response_bytes_max;
  const rpc::ClientTlsOptions& tls = settings.tls;
  if (endpoint.tls.value_or(!tls.trusted_ca_file.empty() || !tls.cert_file.empty() || tls.skip_verify))
    options.tls = tls;
  return options;
}

}  // namespace kv::client
