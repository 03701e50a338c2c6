// Resolves host names and listens on all of their addresses. This header includes Asio, so it may only be
// included by .cc files and by headers that only .cc files include.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <vector>

#include "libraft/base/log_event.h"
#include "libraft/base/result.h"
#include "libraft/export.h"
#include "libraft/socket/endpoint.h"
#include "libraft/socket/lookup.h"

namespace raft {

/// Like describe(Endpoint).
[[nodiscard]] RAFT_EXPORT std::string describe(const boost::asio::ip::tcp::endpoint& address);

/// Returns all addresses of `endpoint` without duplicates, in the order in which the system prefers them.
/// Blocks during DNS lookups. kUnavailable if the host name cannot be resolved.
RAFT_EXPORT Result<Addresses> resolve(const Endpoint& endpoint);

/// Returns the deadline for the next connection attempt, if `left` addresses remain to be tried until
/// `limit`. The remaining time is divided equally, so that an address that does not respond leaves time for
/// the others.
RAFT_EXPORT std::chrono::steady_clock::time_point next_attempt_deadline(
    std::chrono::steady_clock::time_point limit, std::size_t left);

/// Returns one listening socket for each of `addresses`, which must belong to the same endpoint. With port 0,
/// all get the same free port. Addresses that this machine does not have, such as ::1 without IPv6, are
/// skipped and logged, but at least one must be usable. kUnavailable names the address that cannot be used.
RAFT_EXPORT Result<std::vector<boost::asio::ip::tcp::acceptor>> listen(boost::asio::io_context& io,
                                                                       Addresses addresses,
                                                                       const LogSink& log);

}  // namespace raft
