#include "libkv/client/stream_connection.h"

#include <algorithm>

#include "libkv/client/error_class.h"

namespace tools::kvctl {

const Endpoint& StreamConnection::endpoint() const {
  const auto& endpoints = client_.settings().endpoints;
  return endpoints[endpoint_ % endpoints.size()];
}

void StreamConnection::next_endpoint() {
  channel_.reset();
  ++endpoint_;
}

raft::Result<std::shared_ptr<kv::rpc::Channel>> StreamConnection::connect(std::chrono::milliseconds timeout) {
  if (channel_ && channel_->connected()) return channel_;
  ASSIGN_OR_RETURN(channel_,
                   client_.dialer().dial(endpoint(), std::min(timeout, client_.settings().dial_timeout)));
  return channel_;
}

Outcome<kv::rpc::CallOptions> StreamConnection::call_options(
    std::optional<std::chrono::milliseconds> timeout) {
  TRY_ASSIGN(token_, timeout ? client_.token(*timeout) : client_.token());
  kv::rpc::CallOptions options;
  options.timeout = timeout;
  if (!token_.empty()) options.metadata.emplace_back("token", token_);
  return options;
}

bool StreamConnection::discard_refused_token(std::string_view message) {
  if (client_.settings().user.empty() || !is_refused_token(message, token_)) return false;
  client_.forget_token(token_);
  return true;
}

}  // namespace tools::kvctl
