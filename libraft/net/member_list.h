// Requests the list of members from nodes. Used before this node belongs to a cluster, and so without a
// handshake.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "libraft/base/result.h"
#include "libraft/export.h"
#include "libraft/net/options.h"

namespace raft {

/// Maximum size of the response in bytes, far more than any cluster needs.
inline constexpr std::size_t kMemberListBytesMax = 1U << 20U;
/// Maximum size of the body of a request in bytes.
inline constexpr std::size_t kMemberListRequestBytesMax = 1024;

/// Sends requests to several nodes at the same time. Used by one thread, except wake().
class RAFT_EXPORT MemberListClient {
 public:
  /// The response, see AsioTransportOptions::member_list. Errors: kUnavailable (no connection or no
  /// response), kCorruption (the node does not speak this protocol).
  using Done = std::function<void(Result<std::string>)>;

  /// Errors: kInvalidArgument (certificates), kUnavailable (too many open files).
  static Result<std::unique_ptr<MemberListClient>> create(const std::optional<TlsOptions>& tls);
  virtual ~MemberListClient() = default;  ///< gives up all requests

  /// Sends `body`, which has at most kMemberListRequestBytesMax bytes. run_until() calls `done` once, at most
  /// `timeout` after the DNS lookup.
  virtual void request(const Endpoint& endpoint, const std::string& body, std::chrono::milliseconds timeout,
                       Done done) = 0;
  /// Works on the requests until one of them is done, wake() is called, or the time has come.
  virtual void run_until(std::chrono::steady_clock::time_point time) = 0;
  /// Ends run_until(). May be called by any thread.
  virtual void wake() = 0;
  /// Like request(), which uses TLS whenever there are options for it, but the scheme decides. The default is
  /// for clients that have no TLS of their own: it calls request().
  virtual void request_url(const Url& url, const std::string& body, std::chrono::milliseconds timeout,
                           Done done);
};

}  // namespace raft
