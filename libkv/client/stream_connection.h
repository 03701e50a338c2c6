// The connection for a streaming call. Client makes only unary calls.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/client/client.h"
#include "libkv/rpc/client.h"
#include "libraft/base/result.h"
#include "tools/common/outcome.h"

namespace tools::kvctl {

/// Connects to one endpoint at a time, and authenticates the calls. Not thread-safe.
class StreamConnection {
 public:
  /// `client` provides the settings, the dialer and the token, and must outlive this object.
  explicit StreamConnection(Client& client) : client_(client) {}

  /// The endpoint that connect() uses.
  [[nodiscard]] const Endpoint& endpoint() const;
  /// Closes the connection. The next one is made to the next endpoint, and after the last one to the first.
  void next_endpoint();
  /// Returns the connection to endpoint(). If there is none, connects within `timeout` and
  /// settings.dial_timeout.
  raft::Result<std::shared_ptr<kv::rpc::Channel>> connect(
      std::chrono::milliseconds timeout = std::chrono::milliseconds::max());

  /// Returns options with the token of the user, if there is one. `timeout` applies to the call, and also to
  /// the request for a new token, for which the default is settings.timeout.
  Outcome<kv::rpc::CallOptions> call_options(std::optional<std::chrono::milliseconds> timeout = {});
  /// Whether a call with the last call_options() failed because of its token (see is_refused_token). The next
  /// call_options() then have a new token.
  bool discard_refused_token(std::string_view message);

 private:
  Client& client_;
  std::size_t endpoint_ = 0;
  std::string token_;
  std::shared_ptr<kv::rpc::Channel> channel_;  // shared with its calls
};

}  // namespace tools::kvctl
