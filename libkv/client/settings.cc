#include "libkv/client/settings.h"

namespace kv::client {

rpc::ChannelOptions channel_options(const Settings& settings, const Endpoint& endpoint,
                                    std::chrono::milliseconds timeout) {
  rpc::ChannelOptions options{.host = endpoint.host,
                              .port = endpoint.port,
                              .unix_path = endpoint.unix_path,
                              .connect_timeout = timeout,
                              .keepalive_interval = settings.keepalive_interval,
                              .keepalive_timeout = settings.keepalive_timeout};
  if (settings.response_bytes_max != 0) options.receive_message_bytes_max = settings.response_bytes_max;
  const rpc::ClientTlsOptions& tls = settings.tls;
  if (endpoint.tls.value_or(!tls.trusted_ca_file.empty() || !tls.cert_file.empty() || tls.skip_verify))
    options.tls = tls;
  return options;
}

}  // namespace kv::client
