// Renews all leases of a client on one stream. lease_table.h decides what is sent, and which lease is lost.
//
// A renewal that waits for a dead member loses the lease, but one that is made twice does no harm. So if the
// stream is silent for its share of LeaseTable::patience(), another one is opened at the next endpoint, and
// the silent one stays open. The first stream that answers is kept, and the others are closed. This goes on
// round after round, also at endpoints that have a silent stream: a follower of etcd may wait for a leader
// that is dead, although a new request would reach the next one.
//
// A stream never renews a lease twice, but is replaced on its connection before that:
// etcd's gRPC proxy would hold the second request back until it renews the lease by itself.
//
// The hub's thread connects, logs in and sends, and never calls the program. Because it can wait for the
// network, another thread watches the clock and reports losses. That runs the program's stop callbacks and
// handlers, and a slow one must not delay the loss of another lease, whose holder would go on without its
// lock. So stops are requested before any handler runs, and a spare thread takes over whenever a callback
// takes long.
//
// For example, the leases have a TTL of 9 s, and the first of three endpoints hangs. The second one is asked
// after 0.75 s, and renews them. The stream to the first is closed, and later renewals go to the second.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "libkv/client/client.h"
#include "libkv/client/dialer.h"
#include "libkv/client/failover.h"
#include "libkv/client/lease_table.h"

namespace kv::client {

/// Renews a lease once. In the response, the TTL is 0 if the lease does not exist. Fails like Client::call,
/// except that `timeout` takes the place of Settings::timeout.
KV_EXPORT Result<etcdserverpb::LeaseKeepAliveResponse> renew_lease(Client& client, std::int64_t id,
                                                                   std::chrono::milliseconds timeout);

/// Thread-safe. The functions for a lease are those of Lease.
class LeaseHub {
 public:
  explicit LeaseHub(Client& client) : client_(client) {}
  /// Ends all uses of the client.
  void stop();

  /// Keeps a lease alive whose grant was requested at `sent`.
  Result<void> add(KeptLease& lease, std::int64_t id, std::chrono::milliseconds ttl, BootTime sent);
  /// Stops renewing the lease. The caller reports its loss.
  void remove(KeptLease& lease, std::string reason);
  /// The same, but a thread of the hub reports the loss.
  void lose(KeptLease& lease, std::string reason);
  /// Must precede post_handler().
  Result<void> start();
  /// Runs the handler of a lease that is lost, on a thread that reports losses.
  void post_handler(std::function<void()> handler);
  void tolerate_outages(KeptLease& lease);
  [[nodiscard]] bool require_renewals(KeptLease& lease);
  template <class Value>
  [[nodiscard]] Value read(const KeptLease& lease, Value KeptLease::* field) {
    const Guard lock(mutex_);
    return lease.*field;
  }
  Result<etcdserverpb::LeaseKeepAliveResponse> renew_once(std::int64_t id, std::chrono::milliseconds timeout);

 private:
  using Guard = std::unique_lock<std::mutex>;

  struct Stream {
    std::size_t endpoint = 0;
    std::string token;
    std::shared_ptr<rpc::ClientStream> call;  // shared with its channel; null while it is started
    Renewals renewals;
    BootTime opened;
    SteadyTime silent_since;  // counts while requests are open
    std::optional<rpc::Status> end;
  };
  /// A call of renew_once().
  struct SingleRenewal {
    TimeLimit limit;
    std::optional<Result<etcdserverpb::LeaseKeepAliveResponse>> outcome;
  };

  Result<void> start_threads();
  Result<void> add_reporter();
  void wake();
  /// Ends the call of renew_once() for this lease, if there is one.
  void complete(KeptLease* lease, Result<etcdserverpb::LeaseKeepAliveResponse> outcome);
  void report_losses(const std::stop_token& stop);
  [[nodiscard]] bool has_report() const;
  void report_next(Guard& lock);

  // On the thread of the event loop.
  void on_message(std::uint64_t number, const std::string& bytes);
  void on_done(std::uint64_t number, rpc::Status status);

  // On the hub's thread.
  void run(const std::stop_token& stop);
  /// Does one thing that is due. Returns when to call it again.
  SteadyTime step(Guard& lock, const std::stop_token& stop);
  [[nodiscard]] bool is_retired(const Stream& stream) const;
  /// How long a stream or a login may be silent before it is given up.
  [[nodiscard]] std::chrono::milliseconds silence_limit() const;
  void send_due(Stream& stream);
  void ask_next_endpoint(Guard& lock, const std::stop_token& stop);
  void open_stream(Guard& lock, std::size_t endpoint, const std::stop_token& stop);
  void handle_end(Guard& lock, std::uint64_t number);
  void record(FailedAttempt attempt);
  void end_round();
  /// Keeps a stream that has answered, and closes the others.
  void settle(Guard& lock, std::uint64_t number);
  /// After a refusal. The next stream is opened without a pause, because the other leases are waiting.
  void begin_again_at(std::size_t endpoint);
  void close_stream(Guard& lock, std::uint64_t number);
  Failover& failover();

  Client& client_;

  // Used by the hub's thread.
  std::map<std::size_t, std::shared_ptr<rpc::Channel>> channels_;  // by endpoint
  std::optional<Failover> failover_;                               // until an endpoint answers
  std::optional<Dialer> dialer_;
  std::optional<std::size_t> home_;            // where the next stream is opened
  std::size_t open_max_ = 1;                   // see Renewals; a stream that is retired passes it on
  std::chrono::milliseconds last_silence_{0};  // that has ended an attempt for the leases that are due
  std::uint64_t last_stream_ = 0;

  std::mutex mutex_;  // guards the members below, and the leases
  LeaseTable table_;
  std::map<std::uint64_t, Stream> streams_;  // by number; only the hub's thread adds and removes them
  std::map<KeptLease*, SingleRenewal> singles_;
  std::optional<std::uint64_t> answered_;  // a stream, since the last step
  SteadyTime not_before_;                  // earliest time at which to ask another endpoint
  std::chrono::milliseconds login_pause_{0};
  std::deque<std::function<void()>> handlers_;  // at most one for each lease
  int tokens_refused_ = 0;                      // in a row
  bool has_work_ = false;
  bool is_idle_ = true;  // the threads wait for a lease
  bool is_stopped_ = false;
  std::size_t busy_reporters_ = 0;
  std::optional<SteadyTime> report_began_;  // the last one, while it runs
  std::condition_variable_any work_;
  std::condition_variable_any loss_;
  std::condition_variable completed_;
  std::vector<std::jthread> reporters_;
  std::jthread thread_;
};

}  // namespace kv::client
