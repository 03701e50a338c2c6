// Accepts the connections of other members and of clients. This header includes Asio, so it may only be
// included by .cc files and by headers that only .cc files include.
#pragma once

#include <boost/asio/basic_socket_acceptor.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libraft/base/log_event.h"
#include "libraft/base/result.h"
#include "libraft/export.h"
#include "libraft/socket/endpoint.h"
#include "libraft/socket/handshakes.h"
#include "libraft/socket/lookup.h"
#include "libraft/socket/stream.h"

namespace raft {

/// Like describe(Endpoint).
[[nodiscard]] RAFT_EXPORT std::string describe(const boost::asio::ip::tcp::endpoint& address);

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

/// Whether the connections to a listening socket are encrypted.
enum class TlsUse : std::uint8_t { kNone, kOptional, kRequired };

struct ListenerOptions {
  std::optional<TlsContext> tls;  ///< none: connections are not encrypted
  bool tls_is_optional = false;   ///< with `tls`: also accept connections that are not encrypted
  TcpTimeouts timeouts;
  std::string clients;  ///< who connects, for the log: "new clients"
  LogSink log;          ///< null: nothing is logged
  /// Connections are refused if the file descriptor of their socket is this number or a higher one. A socket
  /// gets the lowest free number, so all higher ones remain for other sockets and for files.
  int descriptors_max = std::numeric_limits<int>::max();
  /// Returns why the connection from `remote` cannot be served; an empty text if it can. Null: there is no
  /// such limit.
  std::function<std::string(const std::string& remote)> is_full;
  std::function<void()> on_refused;   ///< called for each refused connection; may be null
  std::size_t handshake_threads = 1;  ///< with `tls`: see Handshakes
  /// Returns what a refused connection is sent, unless it may use TLS. May be null.
  std::string (*refusal)(std::string_view reason) = nullptr;
  /// Called first for each connection. If it returns true, it tries to close another one for it, and the
  /// listener waits until `done` is called on its thread. May be null.
  std::function<bool(int descriptor, const std::string& remote, const std::function<void()>& done)>
      make_room = nullptr;
};

/// Every connection from outside enters the process here. All sockets of a listener have the same limits.
/// Connections that cannot be served are refused: they are closed immediately, and the log says so. Used on
/// the thread of its io_context; before that runs, on any thread. Must be destroyed after the io_context has
/// stopped.
class RAFT_EXPORT Listener {
 public:
  /// Returns the io_context for the next connection.
  using ChooseContext = std::function<boost::asio::io_context&()>;
  /// Receives a connection on the thread of the listener, before its handshake. `remote` is the address of
  /// the other side; for Unix domain sockets, its user and process.
  using AcceptHandler = std::function<void(std::unique_ptr<Stream> stream, std::string remote)>;

  Listener(boost::asio::io_context& io, ListenerOptions options);
  ~Listener();
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  /// Binds all addresses of `endpoint` and returns the port. Until start(), new connections wait in the
  /// kernel. kUnavailable names the address that cannot be used.
  Result<std::uint16_t> listen(const Endpoint& endpoint) { return listen(endpoint, usual_tls_use()); }
  /// The same for sockets that differ from the options. Only kNone is possible without options.tls.
  Result<std::uint16_t> listen(const Endpoint& endpoint, TlsUse tls);
  /// The same for a Unix domain socket. Its file is removed by stop().
  Result<void> listen_unix(const std::string& path);

  void start(ChooseContext choose_context, AcceptHandler on_accepted);
  /// Accepts no more connections. Those that were accepted remain.
  void stop();

 private:
  using Acceptor = boost::asio::basic_socket_acceptor<boost::asio::generic::stream_protocol>;
  struct AcceptLoop {
    AcceptLoop(boost::asio::io_context& io, Acceptor bound, TlsUse use)
        : acceptor(std::move(bound)), tls(use), retry_timer(io) {}
    Acceptor acceptor;
    TlsUse tls;
    boost::asio::steady_timer retry_timer;  // delays the next attempt after an error
    std::optional<StreamSocket> accepted;   // until it is admitted or refused
  };

  [[nodiscard]] TlsUse usual_tls_use() const;
  void refresh_certificates();
  void accept(AcceptLoop& loop);
  void on_accept(AcceptLoop& loop, const boost::system::error_code& error, StreamSocket socket);
  void admit_or_refuse(AcceptLoop& loop, std::string remote);
  void report(const boost::system::error_code& error);
  [[nodiscard]] std::string reason_to_refuse(int descriptor, const std::string& remote) const;
  void report_refused(const std::string& remote, const std::string& reason);

  boost::asio::io_context& io_;
  const ListenerOptions options_;
  std::optional<boost::asio::steady_timer> refresh_timer_;  // with TLS, from start() to stop()
  std::shared_ptr<Handshakes> handshakes_;                  // shared with the connections; null without TLS
  std::vector<std::unique_ptr<AcceptLoop>> accept_loops_;
  std::vector<std::unique_ptr<UnixSocketFile>> files_;
  ChooseContext choose_context_;
  AcceptHandler on_accepted_;
  std::chrono::steady_clock::time_point next_report_;          // of a failed accept
  std::chrono::steady_clock::time_point next_refusal_report_;  // of refused connections
  std::uint64_t refused_ = 0;                                  // since the last report
};

}  // namespace raft
