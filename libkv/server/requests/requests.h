// The way of a client's request through this member. A write has four stages, and requests.cc has them in
// this order:
//   admitted  write() checks the state of this member, the disk quota and the command version
//   proposed  propose() gives it a ticket and queues it (libraft/replica/proposal_queue.h). In its turn, it
//   is
//             passed to Raft, which forwards it to the leader
//   waiting   in writes_, until this member has applied the log entry with this ticket (Command::sequence)
//   answered  on_applied() returns the outcome; on_tick() and fail_requests() return errors
// A linearizable read has the same stages: read() admits it and requests the commit index of the leader. The
// read waits in reads_ until this member has applied all entries up to this index. Then reads_ready() answers
// it.
//
// If the leader changes while they wait, Raft repeats the request for a read
// (libraft/replica/pending_reads.h). A write that was lost with the old leader is proposed again as soon as
// this is certain (libraft/replica/proposed_writes.h).
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "libkv/server/divergence/divergence_detector.h"
#include "libkv/server/leases/lease_service.h"
#include "libkv/server/member_component.h"
#include "libkv/server/membership/version_monitor.h"
#include "libkv/server/replica_server.h"
#include "libkv/server/requests/leader_tracker.h"
#include "libkv/server/requests/pending_requests.h"
#include "libkv/server/server.h"
#include "libkv/server/space/space_monitor.h"
#include "libraft/cluster/membership_manager.h"
#include "libraft/replica/driver.h"
#include "libraft/replica/proposed_writes.h"

namespace kv {

/// Thread-safe. Callbacks run without a lock.
class Requests final : public MemberComponent {
 public:
  /// The parts of the member that decide whether a request is admitted, when it is answered, and why it has
  /// timed out. Not owned.
  struct Parts {
    const KvStateMachine& machine;
    const DivergenceDetector& divergence;
    const VersionMonitor& versions;
    const raft::MembershipManager& members;
    const LeaderTracker& leader;
    SpaceMonitor& space;
    LeaseService& leases;
  };

  /// Does not own `options`.
  Requests(const ReplicaServerOptions& options, const Parts& parts)
      : options_(options),
        parts_(parts),
        writes_(options.request_timeout, options.first_sequence),
        reads_(options.request_timeout, 1) {
    update_command_version();
    proposed_.enter({}, false);
  }

  /// Must be called before the first request. The driver must exist until the last one is completed.
  void set_driver(raft::Driver& driver) { driver_ = &driver; }

  /// See KvServer.
  void write(Operation operation, WriteDone done, const WriteOptions& options);
  void read(ReadDone done);
  /// See raft::Driver::read_for.
  void read_for(raft::NodeId asker, raft::Term term, ReadDone done);
  /// Proposes a write that is admitted already, or that the member itself needs (MemberContext::propose).
  void propose(Operation operation, WriteDone done, const WriteOptions& options = {});

  /// See IsAwaited.
  [[nodiscard]] bool is_awaited(raft::NodeId origin, std::uint64_t sequence) const {
    return origin == options_.replica.self && writes_.contains(sequence);
  }
  /// For raft::DriverEvents.
  void reads_ready(std::span<const std::uint64_t> tickets);
  // MemberComponent
  void on_applied(AppliedBatch& batch) override;
  void on_snapshot_installed() override;
  void on_status_changed(const raft::CoreStatus& status) override;
  void on_tick(Clock::time_point now) override;
  void fail_requests() override;

  /// Fills in the fields that count requests.
  void fill_counts(ServerStatus& status) const;
  /// The Command::sequence of the next write that is proposed.
  [[nodiscard]] std::uint64_t next_sequence() const { return writes_.next_ticket(); }

 private:
  /// Returns the ticket of a new read, or nothing if it has been refused.
  std::optional<std::uint64_t> add_read(ReadDone done);
  WriteDone once_leader_has_applied(WriteDone done);
  void write_in_session(Operation operation, WriteDone done, const WriteOptions& options);
  void refuse_for_version(std::uint32_t needed, const WriteDone& done) const;
  template <class Change>
  void update_proposed(Change change);
  void update_command_version();
  [[nodiscard]] ServerError timeout_error(Clock::time_point since) const;

  const ReplicaServerOptions& options_;
  const Parts parts_;
  raft::Driver* driver_ = nullptr;
  PendingRequests<Outcome> writes_;
  PendingRequests<ReadView> reads_;
  std::atomic<std::uint32_t> command_version_ = 0;  // of the cluster
  mutable std::mutex proposed_mutex_;               // guards the next member
  raft::ProposedWrites proposed_{{.timeout = options_.request_timeout, .set_term = set_term}};
  std::atomic<std::uint64_t> applied_writes_ = 0;
  std::atomic<std::uint64_t> failed_writes_ = 0;
  std::atomic<std::uint64_t> failed_reads_ = 0;
};

}  // namespace kv
