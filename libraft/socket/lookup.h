// Resolves host names, also without blocking the caller. This header includes Asio, so it may only be
// included by .cc files and by headers that only .cc files include.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"
#include "libraft/socket/endpoint.h"

namespace raft {

using Addresses = std::vector<boost::asio::ip::tcp::endpoint>;

struct LookupResult {
  Addresses addresses;              ///< without duplicates, in the order in which the system prefers them
  boost::system::error_code error;  ///< set if there are none
};
using Lookup = std::shared_future<LookupResult>;

/// Interval at which an event loop checks whether a lookup has ended.
inline constexpr std::chrono::milliseconds kLookupPollInterval{5};

/// The lookups in progress. Each has a thread of its own, because getaddrinfo() cannot be cancelled, and a
/// name without an answer must not delay the others. There is at most one for each endpoint. Thread-safe.
class RAFT_EXPORT Lookups {
 public:
  using Resolver = std::function<LookupResult(const Endpoint&)>;

  explicit Lookups(Resolver resolver) : resolver_(std::move(resolver)) {}
  /// The lookups of this process, which use the resolver of the system.
  static Lookups& of_process();

  /// Begins a lookup, or returns the one in progress. The result for an IP address is ready at once.
  Lookup begin(const Endpoint& endpoint);
  /// Waits for a lookup, at most until `limit`. kUnavailable if there is no address by then.
  Result<Addresses> resolve(const Endpoint& endpoint, std::chrono::steady_clock::time_point limit);

 private:
  const Resolver resolver_;
  std::mutex mutex_;  // guards running_
  std::map<std::string, Lookup> running_;
};

/// Returns all addresses of `endpoint` without duplicates, in the order in which the system prefers them.
/// Blocks during DNS lookups. kUnavailable if the host name cannot be resolved.
RAFT_EXPORT Result<Addresses> resolve(const Endpoint& endpoint);

/// Returns the deadline for the next connection attempt, if `left` addresses remain to be tried until
/// `limit`. The remaining time is divided equally, so that an address that does not respond leaves time for
/// the others.
RAFT_EXPORT std::chrono::steady_clock::time_point next_attempt_deadline(
    std::chrono::steady_clock::time_point limit, std::size_t left);

/// Returns the reason for the log and for errors: "cannot resolve the host name: ...".
[[nodiscard]] RAFT_EXPORT std::string describe_lookup_error(const boost::system::error_code& error);

}  // namespace raft
