// Sends requests (peer_requests.h) to other members, and waits for their responses.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "libraft/base/log_sink.h"
#include "libraft/base/result.h"
#include "libraft/cluster/config.h"
#include "libraft/cluster/member_list.h"
#include "libraft/export.h"

namespace raft {

/// Called repeatedly with the reason why a start is waiting.
using WaitingSink = std::function<void(const std::string& reason)>;

/// Asks several peers at the same time, so that one that is silent, or whose name is slow to resolve, does
/// not delay the others. Each request gets one response, which is an error after request_timeout().
///
/// A peer is asked again only after next() has returned its previous response. So every response counts,
/// however long it takes, and what the caller knows about a peer never becomes older.
///
/// Used by one thread, except for wake().
class RAFT_EXPORT PeerPoll {
 public:
  using Clock = std::chrono::steady_clock;
  /// Returns the request for a peer, at the moment when it is sent.
  using Request = std::function<std::string(const std::string& peer)>;

  struct Response {
    std::string peer;
    Result<std::string> bytes;
    Result<MemberList> list;  ///< `bytes` as decode_member_list() reads them
  };

  /// What a member does while it waits for its peers. See wait().
  struct Wait {
    /// Called at the beginning, after each response, and at least once in `interval`. It is the place to
    /// store what the responses have changed, because no request is sent before it has returned.
    std::function<Result<bool>()> is_over;
    std::function<void(Response)> on_response;
    /// Says what the member waits for. It may contain text from other members, or be empty.
    std::function<std::string()> reason;
    std::chrono::milliseconds interval;
    /// The reason is not logged before this time, so that an ordinary start logs no warning.
    std::chrono::milliseconds quiet_time;
  };

  /// `config` must outlive this object.
  PeerPoll(const ClusterConfig& config, Request request) : config_(config), request_(std::move(request)) {}
  PeerPoll(const ClusterConfig& config, std::string request);

  /// Must succeed before next() or wake() is called. Errors: see MemberListClient::create.
  Result<void> open();

  /// Adds a peer under a name of the caller's choice. next() asks it, and after each failure at its next URL.
  void add(const std::string& peer, std::vector<Url> urls);
  /// Has next() ask the peer again at this time, or as soon after it as its last response has arrived.
  void ask_again(const std::string& peer, Clock::time_point time);
  /// The last response came from the wrong server, which counts as a failure.
  void try_next_url(const std::string& peer) { ++peers_.at(peer).failures; }
  /// Calls open(), and asks those of the URLs that are not being asked already. Each is a peer, named by its
  /// text.
  Result<void> ask(const std::vector<std::string>& urls);

  /// Sends the requests that are due, and returns the next response. Returns nothing after `limit`, after
  /// wake(), or when another request is due.
  std::optional<Response> next(std::chrono::milliseconds limit);
  /// Whether next() has returned the responses to all requests that were sent.
  [[nodiscard]] bool is_done() const;
  void wake();

  /// Passes the responses to `steps` until the wait is over. Meanwhile, tells `waiting` the reason, and logs
  /// it from time to time. Returns kCancelled if `stop` is requested.
  Result<void> wait(const Wait& steps, const WaitingSink& waiting, const LogSink& log,
                    const std::stop_token& stop);

 private:
  struct Peer {
    std::vector<Url> urls;
    std::size_t failures = 0;
    std::optional<Clock::time_point> ask_at;
    bool is_pending = false;  // next() has not returned the response to its last request
  };

  void send_due_requests();

  const ClusterConfig& config_;
  const Request request_;
  std::map<std::string, Peer> peers_;
  std::deque<Response> responses_;            // at most one for each peer
  std::unique_ptr<MemberListClient> client_;  // last, because its requests refer to this object
};

/// Sends `request` once to each of the `urls`, and passes the responses to `is_enough` until that returns
/// true, all have arrived, or `limit` has passed. Returns whether a response was enough.
RAFT_EXPORT bool ask_peers(const ClusterConfig& config, const std::vector<std::string>& urls,
                           std::string request,
                           const std::function<bool(const PeerPoll::Response&)>& is_enough,
                           std::optional<std::chrono::milliseconds> limit = std::nullopt);

}  // namespace raft
