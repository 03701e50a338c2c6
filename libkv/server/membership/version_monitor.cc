#include "libkv/server/membership/version_monitor.h"

#include <algorithm>

#include "libkv/machine/command_version.h"
#include "libraft/core/describe.h"

namespace kv {

void VersionMonitor::on_applied(AppliedBatch& batch) {
  if (!batch.holds<RaiseVersionResult>()) return;
  for (const AppliedCommand& one : batch.outcomes) {
    if (!one.outcome.result) continue;
    const auto* const raised = std::get_if<RaiseVersionResult>(&*one.outcome.result);
    if (raised == nullptr) continue;
    context_.report(raft::LogLevel::kInfo, "command-version-changed",
                    {{"version", std::to_string(raised->version)}});
  }
}

void VersionMonitor::on_message(raft::NodeId from, const ComponentMessage& received) {
  const auto message = decode_version_message(received);
  if (!message) return;
  add_report(Clock::now(), from, *message);
  check_now_.store(true, std::memory_order_relaxed);
  if (auto checked = check_supported(message->cluster, supported_version_); !checked)
    context_.fail(checked.error());
}

/// A new leader may be waiting for this member's version, because a new cluster starts with the highest
/// version that all support.
void VersionMonitor::on_status_changed(const raft::CoreStatus& status) {
  if (status.leader == leader_) return;
  leader_ = status.leader;
  if (leader_) report_now_.store(true, std::memory_order_relaxed);
}

/// Reports the version to the other members. On the leader, also raises the version of the cluster if this is
/// possible and confirmed.
void VersionMonitor::on_tick(Time now) {
  if (needed_ != 0) answer_waiting(now);
  const bool report_due =
      report_now_.exchange(false, std::memory_order_relaxed) || now - reported_at_ >= kVersionReportInterval;
  const bool check_due = check_now_.exchange(false, std::memory_order_relaxed) || report_due;
  if (!check_due) return;
  const std::vector<MemberInfo> members = context_.members();
  const VersionMessage message{.supported = supported_version_, .cluster = cluster_()};
  if (report_due) {
    reported_at_ = now;
    const std::string body = encode_version_message(message);
    context_.send_to_others(members, {.kind = ComponentMessageKind::kVersion, .body = body});
  }
  const auto raise = due(now, members, message.cluster);
  if (!raise) return due_since_.reset();
  if (!due_since_) due_since_ = now;
  const bool confirmed = message.cluster == kBaseVersion || now - *due_since_ >= kRollbackPeriod;
  const bool is_needed = message.cluster < needed_ && needed_ <= raise->version;
  if (!(is_needed || (confirmed && context_.is_leader())) || now - proposed_at_ < kVersionReportInterval)
    return;
  proposed_at_ = now;
  context_.propose(*raise, [](const auto&) {});
}

void VersionMonitor::confirm_early(std::uint32_t version, Time now, std::function<void(bool)> done) {
  {
    const std::lock_guard lock(mutex_);
    waiting_.push_back({.deadline = now + kEarlyConfirmationWait, .done = std::move(done)});
  }
  needed_ = version;
  check_now_.store(true, std::memory_order_relaxed);
  answer_waiting(now);
}

void VersionMonitor::fail_requests() {
  is_stopped_ = true;
  answer_waiting(Time());
}

void VersionMonitor::answer_waiting(Time now) {
  const bool is_confirmed = needed_ != 0 && cluster_() >= needed_;
  std::vector<Waiting> ended;
  std::unique_lock lock(mutex_);
  std::erase_if(waiting_, [&](const Waiting& one) {
    const bool ends = is_confirmed || is_stopped_ || now >= one.deadline;
    if (ends) ended.push_back(one);
    return ends;
  });
  lock.unlock();
  for (const Waiting& one : ended) one.done(is_confirmed);
}

void VersionMonitor::add_report(Time now, raft::NodeId from, const VersionMessage& message) {
  const std::lock_guard lock(mutex_);
  // Also removes the entries of former members, so the map contains no more entries than there are members.
  std::erase_if(reports_, [now](const auto& one) { return now - one.second.at > kVersionReportLifetime; });
  reports_[from] = {.supported = message.supported, .at = now};
}

std::uint32_t VersionMonitor::version_of(Time now, raft::NodeId member) const {
  if (member == context_.self()) return supported_version_;
  const auto found = reports_.find(member);
  if (found != reports_.end() && now - found->second.at <= kVersionReportLifetime)
    return found->second.supported;
  return raft::is_in(late_, member) && cluster_() == kBaseVersion ? supported_version_ : 0;
}

std::optional<RaiseVersionOp> VersionMonitor::due(Time now, const std::vector<MemberInfo>& members,
                                                  std::uint32_t cluster) const {
  RaiseVersionOp op{.version = supported_version_, .members = {}};
  const std::lock_guard lock(mutex_);
  for (const MemberInfo& member : members) {
    op.version = std::min(op.version, version_of(now, member.id));
    op.members.push_back(member.id);
  }
  return op.version > cluster && !members.empty() ? std::optional(std::move(op)) : std::nullopt;
}

std::optional<RaiseVersionOp> VersionMonitor::unconfirmed(Time now) const {
  const std::uint32_t cluster = cluster_();
  return cluster == kBaseVersion ? std::nullopt : due(now, context_.members(), cluster);
}

VersionMonitor::MissingSupport VersionMonitor::missing_support(Time now,
                                                               const std::vector<MemberInfo>& members,
                                                               std::uint32_t version) const {
  std::string text;
  const std::lock_guard lock(mutex_);
  for (const MemberInfo& member : members) {
    const std::uint32_t supported = version_of(now, member.id);
    if (supported >= version) continue;
    text += (text.empty() ? "member " : ", member ") + raft::describe(member.id);
    if (!member.name.empty()) text += " (" + member.name + ")";
    text += supported == 0 ? " has not reported what it supports"
                           : " supports version " + std::to_string(supported);
  }
  if (!text.empty()) return {.text = text};
  if (cluster_() == kBaseVersion)
    return {.text = "all members support it, and are about to agree on it", .ends_soon = true};
  return {.text = "all members support it, but the upgrade is not confirmed (see kvctl upgrade status)"};
}

}  // namespace kv
