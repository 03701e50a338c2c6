#include "libkv/server/requests/requests.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "libkv/machine/apply/unread_results.h"
#include "libkv/machine/command_table.h"
#include "libkv/machine/tables/alarm_table.h"

namespace kv {
namespace {

raft::ProposalLane lane_by_size(std::size_t bytes) {
  constexpr std::size_t kSmallBytesMax = 32U << 10U;
  return bytes > kSmallBytesMax ? raft::ProposalLane::kLarge : raft::ProposalLane::kSmall;
}

WriteDone with_whole_result(WriteDone done) {
  return [done = std::move(done)](std::expected<Outcome, RequestFailure> outcome) {
    if (outcome && !read_unread(*outcome))
      outcome = std::unexpected(RequestFailure{ServerError::kCorrupt, Stage::kProposed});
    done(std::move(outcome));
  };
}

}  // namespace

// Writes: admitted.

void Requests::write(Operation operation, WriteDone done, const WriteOptions& options) {
  if (!options.accepts_unread) done = with_whole_result(std::move(done));
  // In a session, an earlier attempt may have been proposed.
  const Stage stage = options.session ? Stage::kProposed : Stage::kQueued;
  if (parts_.divergence.has_diverged())
    return done(std::unexpected(RequestFailure{ServerError::kCorrupt, stage}));
  if (!parts_.space.disks_admit(operation, done))
    return done(std::unexpected(RequestFailure{ServerError::kNoSpace, stage}));
  if (options.session) return write_in_session(std::move(operation), std::move(done), options);
  if (!parts_.space.admits(operation)) return parts_.space.refuse(std::move(done));
  const std::uint32_t needed = options_.required_version(operation);
  if (needed > kBaseVersion && needed > parts_.machine.command_version()) {
    return refuse_for_version(needed, done);
  }
  if (info_of(operation).access == CommandAccess::kAdmin) done = once_leader_has_applied(std::move(done));
  propose(std::move(operation), std::move(done), options);
}

/// A follower can commit before the leader does, and members check permissions with their own state. So it
/// answers a change of users or roles only when the leader has applied it. To wait for that, it asks for the
/// TTL of lease 0: unlike a read index, the leader sends that only after it has applied what is committed.
/// The change stands even if this request fails.
WriteDone Requests::once_leader_has_applied(WriteDone done) {
  return [this, done = std::move(done)](std::expected<Outcome, RequestFailure> outcome) {
    const bool leads = driver_->status().role == raft::RoleName::kLeader;
    if (leads || !outcome || !outcome->result) return done(std::move(outcome));
    parts_.leases.time_to_live(0, [done, outcome = std::move(outcome)](const auto&) { done(outcome); });
  };
}

/// A write that exceeds the quota is not rejected here: an earlier attempt may have been applied, and then
/// the retry must return its outcome. This is only known when the command is applied.
void Requests::write_in_session(Operation operation, WriteDone done, const WriteOptions& options) {
  if (parts_.machine.command_version() < kSessionsVersion) return refuse_for_version(kSessionsVersion, done);
  if (parts_.space.admits(operation) || parts_.space.alarm()) {
    return propose(std::move(operation), std::move(done), options);
  }
  parts_.space.raise_alarm(
      [this, options, operation = std::move(operation), done = std::move(done)](const auto&) mutable {
        propose(std::move(operation), std::move(done), options);
      });
}

void Requests::refuse_for_version(std::uint32_t needed, const WriteDone& done) const {
  const std::uint32_t has = parts_.machine.command_version();
  const auto missing =
      parts_.versions.missing_support(VersionMonitor::Clock::now(), parts_.machine.members(), needed);
  done(std::unexpected(RequestFailure{
      missing.ends_soon ? ServerError::kNotYetCapable : ServerError::kNotCapable, Stage::kQueued,
      "the request requires command version " + std::to_string(needed) + ", the cluster uses " +
          std::to_string(has) + ": " + missing.text}));
}

// Writes: proposed, and from then on waiting.

void Requests::propose(Operation operation, WriteDone done, const WriteOptions& options) {
  const bool is_upkeep = info_of(operation).access == CommandAccess::kAdminOrMember;
  if (!is_upkeep && driver_->backlog() > options_.backlog_entries_max) {
    return done(std::unexpected(RequestFailure{ServerError::kTooManyRequests, Stage::kQueued}));
  }
  const auto ticket = writes_.add(std::move(done));
  if (!ticket) return;
  const std::uint32_t version = command_version_.load(std::memory_order_relaxed);
  raft::ProposedWrites::Write write{.command = {},
                                    .saved_bytes = compress_values(operation, version),
                                    .has_term = version >= kTermVersion,
                                    .is_abandoned = options.is_abandoned};
  write.command =
      encode_command(options_.replica.self, *ticket, operation, options.session, options.principal,
                     write.has_term ? std::optional<raft::Term>(0) : std::nullopt);
  const std::size_t bytes = write.command.size() + write.saved_bytes;
  if (bytes > options_.request_bytes_max) return writes_.refuse(*ticket, ServerError::kTooLarge);
  write.lane = is_upkeep ? raft::ProposalLane::kUpkeep : lane_by_size(bytes);
  bool is_accepted = false;
  update_proposed(
      [&](Clock::time_point now) { is_accepted = proposed_.add(*ticket, std::move(write), now); });
  if (!is_accepted) writes_.refuse(*ticket, ServerError::kTooManyRequests);
}

/// Calls `change` with the lock held, and then proposes what is due. The bound of proposed_ is far below that
/// of the driver's inbox, so this only refuses a proposal once the member stops.
template <class Change>
void Requests::update_proposed(Change change) {
  std::unique_lock lock(proposed_mutex_);
  const auto now = Clock::now();
  change(now);
  std::vector<raft::SharedBytes> due;
  proposed_.propose_due(now,
                        [&](raft::SharedBytes payload, raft::Term) { due.push_back(std::move(payload)); });
  lock.unlock();
  for (raft::SharedBytes& payload : due) static_cast<void>(driver_->propose(std::move(payload)));
}

void Requests::update_command_version() {
  command_version_.store(parts_.machine.command_version(), std::memory_order_relaxed);
}

// Writes: answered.

void Requests::on_applied(AppliedBatch& batch) {
  std::vector<std::pair<std::uint64_t, Outcome>> answers;
  answers.reserve(batch.outcomes.size());
  for (AppliedCommand& one : batch.outcomes) {
    const bool is_repeated = one.outcome.result == std::unexpected(KvError::kOtherTerm);
    if (one.origin == options_.replica.self && !is_repeated)
      answers.emplace_back(one.sequence, std::move(one.outcome));
  }
  if (batch.holds<RaiseVersionResult>()) update_command_version();
  update_proposed([&](Clock::time_point now) {
    for (const auto& [ticket, outcome] : answers) proposed_.applied(ticket, now);
    proposed_.applied_entry_of(batch.entries.back().term);
  });
  applied_writes_.fetch_add(batch.outcomes.size(), std::memory_order_relaxed);
  writes_.answer(std::move(answers));
}

/// The snapshot may contain writes of this member, which then time out.
void Requests::on_snapshot_installed() {
  update_command_version();
  update_proposed([this](Clock::time_point) { proposed_.forget_proposed(); });
}

void Requests::on_status_changed(const raft::CoreStatus& status) {
  update_proposed([&](Clock::time_point) { proposed_.enter(status.term, status.leader.has_value()); });
}

// Reads: admitted and waiting, and then answered.

std::optional<std::uint64_t> Requests::add_read(ReadDone done) {
  if (!parts_.divergence.has_diverged()) return reads_.add(std::move(done));
  done(std::unexpected(RequestFailure{ServerError::kCorrupt, Stage::kQueued}));
  return std::nullopt;
}

void Requests::read(ReadDone done) {
  const auto ticket = add_read(std::move(done));
  if (ticket && !driver_->read(*ticket)) reads_.refuse(*ticket, ServerError::kTooManyRequests);
}

void Requests::read_for(raft::NodeId asker, raft::Term term, ReadDone done) {
  const auto ticket = add_read(std::move(done));
  if (ticket && !driver_->read_for(*ticket, asker, term))
    reads_.refuse(*ticket, ServerError::kTooManyRequests);
}

void Requests::reads_ready(std::span<const std::uint64_t> tickets) {
  const ReadView view = parts_.machine.view();
  std::vector<std::pair<std::uint64_t, ReadView>> answers;
  answers.reserve(tickets.size());
  for (std::uint64_t ticket : tickets) answers.emplace_back(ticket, view);
  reads_.answer(std::move(answers));
}

// Writes and reads: answered with an error.

void Requests::on_tick(Clock::time_point now) {
  std::vector<std::uint64_t> refused;
  update_proposed([&](Clock::time_point) { refused = proposed_.expire(now); });
  for (const std::uint64_t ticket : refused) writes_.refuse(ticket, ServerError::kTooManyRequests);
  writes_.expire(now, [this](Clock::time_point since) {
    failed_writes_.fetch_add(1, std::memory_order_relaxed);
    return timeout_error(since);
  });
  reads_.expire(now, [this](Clock::time_point since) {
    failed_reads_.fetch_add(1, std::memory_order_relaxed);
    return timeout_error(since);
  });
}

ServerError Requests::timeout_error(Clock::time_point since) const {
  if (parts_.leader.changed_since(since)) return ServerError::kTimeoutLeaderFailure;
  return parts_.members.quorum_connected() ? ServerError::kTimeout : ServerError::kTimeoutConnectionLost;
}

void Requests::fail_requests() {
  update_proposed([this](Clock::time_point) { proposed_.enter({}, false); });
  writes_.fail_all(ServerError::kStopped);
  reads_.fail_all(ServerError::kStopped);
}

void Requests::fill_counts(ServerStatus& status) const {
  status.proposals_pending = writes_.size();
  status.proposals_applied = applied_writes_.load(std::memory_order_relaxed);
  status.proposals_failed = failed_writes_.load(std::memory_order_relaxed);
  status.reads_failed = failed_reads_.load(std::memory_order_relaxed);
  const std::lock_guard lock(proposed_mutex_);
  status.proposals_repeated = proposed_.repeated();
}

}  // namespace kv
