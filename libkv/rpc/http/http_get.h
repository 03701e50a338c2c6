// Requests a plain HTTP page, such as /metrics, from a server.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "libkv/export.h"
#include "libkv/rpc/client.h"
#include "libraft/base/result.h"

namespace kv::rpc {

struct HttpPage {
  int status = 0;
  std::string body;
  /// The server's clock when it responded, with the precision of a second: the Date header, if there is one.
  std::optional<std::chrono::sys_seconds> date;
};

/// Uses HTTP/1.1 and a connection of its own, because etcd serves such pages only in this way. The page must
/// not be larger than 64 MiB. Blocks for at most connect_timeout, which includes the response. kUnavailable
/// if there is no complete response.
KV_EXPORT raft::Result<HttpPage> http_get(const ChannelOptions& server, const std::string& target);

}  // namespace kv::rpc
