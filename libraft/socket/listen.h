// Resolves host names and listens on all of their addresses, or on Unix domain sockets. This header includes
// Asio, so it may only be included by .cc files and by headers that only .cc files include.
#pragma once

#include <sys/types.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <chrono>
#include <memory>
#include <string>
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

/// The file of a bound Unix domain socket. The destructor removes it, unless another server has replaced it
/// in the meantime.
class RAFT_EXPORT UnixSocketFile {
 public:
  explicit UnixSocketFile(std::string path);
  UnixSocketFile(const UnixSocketFile&) = delete;
  UnixSocketFile& operator=(const UnixSocketFile&) = delete;
  ~UnixSocketFile();

 private:
  const std::string path_;
  dev_t device_ = 0;
  ino_t inode_ = 0;
};

struct UnixListener {
  boost::asio::local::stream_protocol::acceptor acceptor;
  std::unique_ptr<UnixSocketFile> file;
};

/// Creates a socket at `path` and listens on it. Replaces a socket file that was left behind by a killed
/// server. kUnavailable if another process is listening on it, if the file is not a socket, or if the socket
/// cannot be created.
RAFT_EXPORT Result<UnixListener> listen_unix(boost::asio::io_context& io, const std::string& path);

}  // namespace raft
