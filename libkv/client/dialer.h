// Connects to whichever of several endpoints responds first.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "libkv/client/client.h"
#include "libkv/client/failover.h"

namespace kv::client {

/// How long an attempt to connect makes no progress before the next endpoint is tried as well.
inline constexpr std::chrono::milliseconds kHeadStart{100};

/// The index of the endpoint at which a client begins its next call. Streams begin there too, and change it
/// when they find that endpoint faulty, so that a process pays for a fault only once. Thread-safe.
struct PreferredEndpoint {
  KV_EXPORT static std::size_t of(Client& client);
  static void set(Client& client, std::size_t endpoint);
};

/// Makes the connections for one call or stream. Used by one thread.
///
/// A machine that has vanished does not refuse a connection; it is silent until the dial timeout. So when an
/// attempt has been silent for kHeadStart, the next one begins beside it, as in RFC 8305. The first attempt
/// goes on, because its endpoint may only be far away, and may be the only one that can serve. A healthy
/// endpoint responds within the head start, and then no other one is contacted. Only connections race: the
/// caller decides where it sends a request, so this cannot duplicate a write.
///
/// For example, A is silent, B refuses connections, and C works. next() begins with A, adds B after 100 ms,
/// and returns B's error. The next call returns the connection to C, unless A has connected by then.
///
/// Each attempt has a thread, unless there is only one endpoint. The destructor cancels those that are left.
class Dialer {
 public:
  struct Options {
    SteadyTime deadline = SteadyTime::max();           ///< shortens Settings::dial_timeout
    std::chrono::milliseconds timeout = kDurationMax;  ///< does so for each attempt
    /// Optional. Whether the caller can use an endpoint without a new connection.
    std::function<bool(std::size_t endpoint)> is_connected;
    decltype(ClientHooks::dial) hook;  ///< if set, it is called instead, on the caller's thread
  };
  struct Dialed {
    std::size_t endpoint = 0;
    raft::Result<std::shared_ptr<rpc::Channel>> channel;  ///< null if Options::is_connected said so
  };
  /// What next() does if all candidates have used up their head start.
  enum class IfSilent : std::uint8_t { kWait, kReturn };

  /// `settings` and `loop` must outlive this object.
  Dialer(const Settings& settings, rpc::ClientLoop& loop, Options options)
      : settings_(settings), loop_(loop), options_(std::move(options)) {}

  /// Tries `candidates` in their order. Returns the first one that is connected or has failed, and removes it
  /// from the list. Returns nothing if the list is empty, or because of `if_silent` or `until`. The other
  /// attempts go on, and a later call returns their results.
  std::optional<Dialed> next(std::vector<std::size_t>& candidates, IfSilent if_silent, const Until& until);
  /// The same for the candidates of `failover`. Members that have responded may be able to serve soon, so a
  /// silent one does not delay the next round. If this returns nothing, the round is over.
  std::optional<Dialed> next(Failover& failover, const Until& until);
  /// Connects to one endpoint, on this thread.
  raft::Result<std::shared_ptr<rpc::Channel>> connect(std::size_t endpoint, const std::stop_token& stop);

 private:
  struct Progress {
    SteadyTime head_start_end = SteadyTime::max();  // loading certificates is not the server's delay
    std::optional<raft::Result<std::shared_ptr<rpc::Channel>>> result;
  };

  std::optional<Dialed> take_result(const std::vector<std::size_t>& candidates, const std::stop_token& stop);
  /// Begins an attempt on a thread. Returns the result instead if it is known at once, or needs no thread.
  std::optional<Dialed> start(std::size_t endpoint, const std::stop_token& stop);
  [[nodiscard]] rpc::ChannelOptions options_for(std::size_t endpoint) const;

  const Settings& settings_;
  rpc::ClientLoop& loop_;
  const Options options_;
  std::mutex mutex_;  // guards the members down to progress_
  std::condition_variable_any changed_;
  bool has_changed_ = false;
  std::map<std::size_t, Progress> progress_;
  std::map<std::size_t, std::jthread> threads_;  // last, because they use the other members
};

}  // namespace kv::client
