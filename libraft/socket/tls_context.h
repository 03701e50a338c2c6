// The certificates and rules with which TLS connections begin.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "libraft/base/log_event.h"
#include "libraft/base/result.h"
#include "libraft/export.h"
#include "libraft/socket/tls_options.h"

// OpenSSL's SSL. Its headers are not needed here.
struct ssl_st;

namespace raft {

struct RAFT_EXPORT FreeTls {
  void operator()(ssl_st* connection) const;
};
using TlsConnection = std::unique_ptr<ssl_st, FreeTls>;

/// The TLS settings of a member. The other members are taken to have the same authorities and rules.
struct PeerTlsOptions {
  TlsOptions tls;
  bool listens = false;            ///< whether it accepts connections with TLS
  std::vector<std::string> hosts;  ///< at which the others reach it; empty: not known
  bool verify_peer_hosts = true;   ///< see AsioTransportOptions
};

/// Loads the files, and returns why the other members would refuse this member's certificate. Empty if they
/// would not, or if the files cannot be loaded.
RAFT_EXPORT std::string find_refusal_by_peers(const PeerTlsOptions& options);

class TlsSession;

/// The part of a TlsContext that streams and listeners use. They do not link to its implementation.
class TlsSessionSource {
 public:
  TlsSessionSource() = default;
  TlsSessionSource(const TlsSessionSource&) = delete;
  TlsSessionSource& operator=(const TlsSessionSource&) = delete;
  virtual ~TlsSessionSource() = default;

  /// See TlsContext::refresh().
  virtual void refresh(std::chrono::steady_clock::time_point now) = 0;
  /// Runs the result of TlsContext::begin() on `socket`. `refusal` gets the reason if the other side's
  /// certificate is refused, and must outlive the session.
  virtual std::unique_ptr<TlsSession> open(const std::string& host, int socket, std::string& refusal) = 0;
};

/// Certificates are loaded here, for members and clients of both libraries, and every TLS connection gets its
/// certificates from begin(). When the files have changed on disk, new connections use the new ones; this is
/// checked at most once a second. Only for_server() lets clients resume sessions, until the files change or a
/// certificate expires. Thread-safe. Copies share the loaded files.
class RAFT_EXPORT TlsContext {
 public:
  using Clock = std::chrono::steady_clock;

  static constexpr std::chrono::seconds kCheckInterval{1};
  /// A certificate and its key are replaced one after the other. So if files cannot be used, but one of them
  /// has just changed, the first load tries again until that change is this old.
  static constexpr std::chrono::milliseconds kReplacementTime{2000};

  /// Loads the files of a server or of a client. `protocols` are the protocols that ALPN negotiates, in its
  /// format and in order of preference, as a string literal; null: none. `log` learns when changed files are
  /// loaded, or cannot be loaded; null: nothing is logged. kInvalidArgument names the file or option that
  /// cannot be used.
  static Result<TlsContext> for_server(TlsOptions options, const char* protocols = nullptr,
                                       LogSink log = nullptr);
  static Result<TlsContext> for_client(TlsOptions options, const char* protocols = nullptr,
                                       LogSink log = nullptr,
                                       std::chrono::milliseconds replacement_time = kReplacementTime);
  /// For both directions between members. A certificate that the others would refuse causes a warning, and
  /// does not replace one that they would still accept. New authorities and lists take effect in any case.
  static Result<TlsContext> for_peers(PeerTlsOptions options, LogSink log);

  /// Checks the files in the background, at most once in kCheckInterval. Never waits: the next call, or
  /// begin(), uses the result.
  void refresh() const { loaded_->refresh(Clock::now()); }
  [[nodiscard]] TlsSessionSource& sessions() const { return *loaded_; }

  /// Returns the state of a new connection, before its handshake. `host` is the name or address that the
  /// certificate of the server must contain; empty for servers. If the files cannot be checked within
  /// `wait_max`, the check goes on in the background, and the connection uses those that were loaded before.
  [[nodiscard]] TlsConnection begin(const std::string& host, Clock::time_point now = Clock::now(),
                                    std::chrono::milliseconds wait_max = std::chrono::milliseconds(50)) const;

 private:
  class Loaded;
  explicit TlsContext(std::shared_ptr<TlsSessionSource> loaded) : loaded_(std::move(loaded)) {}

  /// A Loaded, shared by the listeners and connections that use the same files.
  std::shared_ptr<TlsSessionSource> loaded_;
};

/// For libkv-client.so, which looks these up when it first needs TLS.
struct TlsFactories {
  decltype(&TlsContext::for_server) for_server;
  decltype(&TlsContext::for_client) for_client;
};
extern "C" RAFT_EXPORT const TlsFactories* raft_tls_factories();

}  // namespace raft
