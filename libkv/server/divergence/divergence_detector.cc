#include "libkv/server/divergence/divergence_detector.h"

#include <algorithm>
#include <utility>

#include "libraft/base/text.h"
#include "libraft/core/describe.h"

namespace kv {
namespace {

/// The minimum time between proposals, so that they do not accumulate while there is no leader.
constexpr std::chrono::seconds kAlarmPause{2};

std::string hash_text(std::uint64_t hash) {
  return raft::describe(raft::NodeId(hash));
}

std::vector<MemberInfo> members_of(const raft::Membership& configuration) {
  std::vector<MemberInfo> members;
  for (const raft::NodeId id : configuration.peers_of(raft::NodeId()))
    members.push_back({.id = id, .learner = !raft::is_in(configuration.voters, id)});
  return members;
}

raft::LogFields fields(const Comparison& found, std::string action) {
  return {
      {"index", std::to_string(found.index.value())},
      {"own_hash", hash_text(found.own_hash)},
      {"other_hash", hash_text(found.other_hash)},
      {"other_members", raft::joined(found.others, ",", [](raft::NodeId id) { return raft::describe(id); })},
      {"action", std::move(action)}};
}

}  // namespace

void DivergenceDetector::on_applied(AppliedBatch& batch) {
  if (batch.state_hashes.empty()) return;
  const std::lock_guard lock(mutex_);
  for (const StateHash& state_hash : batch.state_hashes) comparison_.add_own(state_hash);
}

void DivergenceDetector::on_snapshot_installed() {
  const std::lock_guard lock(mutex_);
  comparison_.clear_own();
  ++incarnation_;
}

void DivergenceDetector::on_message(raft::NodeId from, const ComponentMessage& received) {
  auto message = decode_state_hash_message(received);
  if (!message) return;
  // The other member runs a version that computes the hashes differently, so they cannot be compared.
  if (message->hash_version != options_.hash_version) message->state_hashes.clear();
  const std::lock_guard lock(mutex_);
  if (comparison_.add_received(from, message->incarnation, message->state_hashes))
    has_new_member_.store(true, std::memory_order_relaxed);
}

bool DivergenceDetector::due(Clock::time_point now) {
  if (!started_at_) started_at_ = now;
  const bool first =
      agreed_index().value() == 0 && !has_diverged() && now - *started_at_ < kFirstComparisonPeriod;
  if (now - compared_at_ < kFirstComparisonInterval) return false;
  return has_new_member_.exchange(false, std::memory_order_relaxed) || first ||
         now - compared_at_ >= kComparisonInterval;
}

void DivergenceDetector::on_tick(Clock::time_point now) {
  if (!due(now)) return;
  compared_at_ = now;
  const auto members = options_.configuration ? members_of(options_.configuration()) : context_.members();
  StateHashMessage message;
  Comparison found;
  {
    const std::lock_guard lock(mutex_);
    comparison_.keep_only(members);
    comparison_.add_own(options_.state());
    message = {.incarnation = incarnation_,
               .state_hashes = comparison_.hashes_to_send(),
               .hash_version = options_.hash_version};
    found = comparison_.compare(members);
  }
  const std::string body = encode_state_hash_message(message);
  context_.send_to_others(members, {.kind = ComponentMessageKind::kStateHashes, .body = body});
  if (!has_diverged()) handle_result(now, found);
  if (!has_diverged() || !options_.resign || !context_.is_leader() || now < next_proposal_at_) return;
  next_proposal_at_ = now + 3 * options_.election_timeout;  // writes wait during each attempt
  options_.resign();
}

void DivergenceDetector::handle_result(Clock::time_point now, const Comparison& found) {
  if (found.result != Comparison::Result::kNoMajority) no_majority_since_.reset();
  switch (found.result) {
    case Comparison::Result::kUnknown:
      return;
    case Comparison::Result::kAgrees:
      agreed_index_.store(found.index.value(), std::memory_order_relaxed);
      return disarm_own_alarm(now);
    case Comparison::Result::kDiverged:
      return report_divergence(found);
    case Comparison::Result::kNoMajority:
      return report_missing_majority(now, found);
  }
}

/// Disarms this member's alarm if it was raised automatically. An alarm that an administrator raised must be
/// disarmed by an administrator.
void DivergenceDetector::disarm_own_alarm(Clock::time_point now) {
  const auto alarm = context_.find_alarm(context_.self(), AlarmType::kCorrupt);
  if (!alarm || !alarm->automatic || !context_.has_leader() || now < next_proposal_at_) return;
  next_proposal_at_ = now + kAlarmPause;
  context_.report(raft::LogLevel::kInfo, "alarm-disarmed",
                  {{"alarm", "CORRUPT"},
                   {"index", std::to_string(agreed_index().value())},
                   {"reason", "the state of this member matches that of a majority"}});
  context_.propose(AlarmOp{.deactivate = true, .alarm = *alarm}, [](const auto&) {});
}

/// Raises no alarm, which would stop the majority as well.
void DivergenceDetector::report_divergence(const Comparison& found) {
  has_diverged_.store(true, std::memory_order_relaxed);
  context_.report(
      raft::LogLevel::kError, "state-diverged",
      fields(found, "this member rejects requests, sets its data aside, and joins again as a new member"));
  if (!options_.diverged) return;
  options_.diverged({.index = found.index,
                     .own_hash = found.own_hash,
                     .other_hash = found.other_hash,
                     .majority = found.others});
}

/// Without a majority it is not known which state is correct, so an administrator must decide.
void DivergenceDetector::report_missing_majority(Clock::time_point now, const Comparison& found) {
  if (!context_.is_leader()) return no_majority_since_.reset();
  if (!no_majority_since_) no_majority_since_ = now;
  const auto timeout = std::max<Clock::duration>(kNoMajorityTimeout, 10 * options_.election_timeout);
  if (now - *no_majority_since_ < timeout || now < next_proposal_at_) return;
  for (const raft::NodeId other : found.others) {
    if (context_.find_alarm(other, AlarmType::kCorrupt)) continue;
    next_proposal_at_ = now + kAlarmPause;
    context_.report(
        raft::LogLevel::kError, "state-diverged-without-majority",
        fields(found,
               "alarm CORRUPT raised for member " + raft::describe(other) +
                   "; no majority has the same state: find out which member is wrong, and replace it"));
    const Alarm alarm{.member = other, .type = AlarmType::kCorrupt, .automatic = true};
    context_.propose(AlarmOp{.alarm = alarm}, [](const auto&) {});
  }
}

}  // namespace kv
