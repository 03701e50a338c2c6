// Serves requests that renew a lease or ask for its remaining time. Only the leader can answer them, so other
// members forward them.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "libkv/lease/shared_lease_table.h"
#include "libkv/server/leases/lease_timers.h"
#include "libkv/server/member_component.h"
#include "libkv/server/member_context.h"
#include "libkv/server/requests/forwarded_requests.h"
#include "libkv/server/server.h"
#include "libraft/core/status.h"

namespace kv {

/// The maximum number of requests of this member's clients that wait for the leader. Renewals have room for
/// as many more, so that no other request keeps them out.
inline constexpr std::size_t kLeaseRequestsMax = 65536;

/// Thread-safe. Callbacks run without the lock.
class LeaseService final : public MemberComponent {
 public:
  /// `leases` are those of the state machine. Does not own its arguments. `wake` is called when
  /// time_to_deadline() has dropped to zero.
  LeaseService(const LeaseTimerOptions& timers, const ForwardedRequestsOptions& requests,
               MemberContext& context, const SharedLeaseTable& leases, std::function<void()> wake);

  /// If the lease does not exist, keep_alive returns a TTL of 0, and time_to_live a TTL of -1.
  void keep_alive(std::int64_t lease, LeaseDone done) {
    requests_.submit({.kind = LeaseRequestKind::kKeepAlive, .lease = lease}, std::move(done),
                     kLeaseRequestsMax);
  }
  void time_to_live(std::int64_t lease, LeaseDone done) {
    requests_.submit({.kind = LeaseRequestKind::kTimeToLive, .lease = lease}, std::move(done));
  }

  /// Whether the requests of this member seem not to reach the leader, although it is known. This happens if
  /// the network has failed in one direction.
  [[nodiscard]] bool is_leader_unreachable(Clock::time_point now) {
    return requests_.leader_silence(now) >= 2 * election_timeout_;
  }

  /// For how long on_tick() has nothing to propose.
  [[nodiscard]] Clock::duration time_to_deadline(Clock::time_point now) const;

  // MemberComponent
  void on_status_changed(const raft::CoreStatus& status) override;
  void on_applied(AppliedBatch& batch) override;
  void on_message_of_term(raft::NodeId from, raft::Term term, const ComponentMessage& message) override {
    requests_.on_message(from, message, term);
  }
  void on_tick(Clock::time_point now) override;
  void fail_requests() override;

  /// The IDs of all leases. On the leader, they are in the order in which they expire.
  [[nodiscard]] std::vector<std::int64_t> ids() const;
  [[nodiscard]] LeaseCounts counts() const;

 private:
  using Asker = ForwardedRequests<LeaseMessage>::Asker;
  using Reply = ForwardedRequests<LeaseMessage>::Reply;
  struct Probe {
    Clock::time_point covers;  // leases that ended before this active time
    Clock::time_point valid_from = Clock::time_point::max();
  };

  void answer(const LeaseMessage& request, Asker asker, Reply reply);
  void renew(std::int64_t lease, Reply reply);
  [[nodiscard]] std::optional<LeaseTtl> local_ttl(std::int64_t lease) const;
  void process_result(const OperationResult& result, Clock::time_point now, std::vector<Reply>& ended);
  void probe_before_expiry(Clock::time_point now);
  void propose_due(Clock::time_point now);

  MemberContext& context_;
  const SharedLeaseTable& leases_;
  const std::function<void()> wake_;
  ForwardedRequests<LeaseMessage> requests_;
  const Clock::duration election_timeout_;
  raft::Term applied_term_;   // only for on_applied()
  mutable std::mutex mutex_;  // guards the following members
  LeaseTimers timers_;        // run once this leader has applied an entry of its term
  raft::Term term_;
  bool leads_ = false;
  std::optional<Probe> probe_;
  std::unordered_map<std::int64_t, std::vector<Reply>> awaiting_revoke_;
  std::deque<std::pair<Operation, WriteDone>> proposals_;  // proposed in this order, by on_tick()
  LeaseCounts counts_;
};

}  // namespace kv
