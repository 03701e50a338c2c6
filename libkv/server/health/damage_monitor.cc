#include "libkv/server/health/damage_monitor.h"

#include <algorithm>
#include <condition_variable>

#include "libraft/base/descriptors.h"
#include "libraft/base/thread.h"
#include "libraft/base/thread_priority.h"
#include "libraft/disk/direct_reads.h"
#include "libraft/repair/check.h"

namespace kv {
namespace {

/// A check that was given up is repeated as soon as one that is so many times smaller.
constexpr std::uint64_t kRetriesPerCheck = 10;

}  // namespace

raft::Result<void> DamageMonitor::start() {
  ASSIGN_OR_RETURN(thread_, raft::start_thread("verify", [this](const std::stop_token& stop) { run(stop); }));
  return {};
}

void DamageMonitor::run(const std::stop_token& stop) {
  raft::lower_thread_priority();
  std::mutex unshared;
  std::unique_lock lock(unshared);
  std::condition_variable_any stopping;
  Clock::time_point last = Clock::now();
  bool was_given_up = false;
  while (!stopping.wait_for(lock, stop, raft::kDamageCheckIntervalMin,
                            [&stop] { return stop.stop_requested(); })) {
    report_returned_records();
    const std::uint64_t bytes = options_.bytes_to_check() / (was_given_up ? kRetriesPerCheck : 1);
    if (Clock::now() < last + raft::damage_check_interval(bytes)) continue;
    const auto verified = check(stop);
    was_given_up = !verified && verified.error().code == raft::ErrorCode::kCancelled;
    last = Clock::now();
  }
}

void DamageMonitor::report_returned_records() {
  const std::uint64_t returned = machine_.view().write_counts().returned;
  if (returned <= std::exchange(returned_records_, returned)) return;
  context_.report(raft::LogLevel::kWarning, "returned-records-deleted",
                  {{"records", std::to_string(returned)},
                   {"action", "the database is repaired; verify older backups with kvsnap verify"}});
}

void DamageMonitor::on_tick(Clock::time_point now) {
  if (const auto damage = machine_.take_damage(); damage && !condition(now)) report(raft::fail(*damage));
}

raft::Result<void> DamageMonitor::check(const std::stop_token& stop) {
  const raft::DirectReads from_disk;
  auto verified = machine_.verify([&] { return !stop.stop_requested() && !options_.is_rewriting(); });
  if (verified && options_.verify_files) {
    const std::vector<std::string> state = machine_.directories();
    verified = options_.verify_files(state, machine_.state_hash().index);
    const std::vector<std::string> now = machine_.directories();
    const auto explains_error = [&](const std::string& path) {
      return std::ranges::find(now, path) == now.end() &&
             (path == state.front() || (!verified && verified.error().where.starts_with(path)));
    };
    if (std::ranges::any_of(state, explains_error))
      verified = raft::fail(raft::ErrorCode::kCancelled, state.front(), "was replaced while it was verified");
  }
  if (!verified && raft::is_shortage(verified.error().cause))
    verified.error().code = raft::ErrorCode::kCancelled;
  if (verified || verified.error().code != raft::ErrorCode::kCancelled) report(verified);
  return verified;
}

void DamageMonitor::report(const raft::Result<void>& verified) {
  const auto damage = verified ? std::nullopt : std::optional(verified.error().text());
  std::unique_lock lock(mutex_);
  if (!damage_) damaged_since_ = Clock::now();
  const std::optional<std::string> before = std::exchange(damage_, damage);
  if (before != damage && options_.changed)
    options_.changed(verified ? std::nullopt : std::optional(verified.error()));
  if (before.has_value() == damage.has_value()) return;
  lock.unlock();
  if (!damage) return context_.report(raft::LogLevel::kInfo, "condition-ended", {{"condition", "damaged"}});
  context_.report(raft::LogLevel::kError, "condition-began",
                  {{"condition", "damaged"},
                   {"error", *damage},
                   {"action", "unless this member repairs itself, see DAMAGED DATA in kvd-recovery(7)"}});
}

std::optional<Condition> DamageMonitor::condition(Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  if (!damage_) return std::nullopt;
  return Condition{.kind = Condition::Kind::kDamaged,
                   .part = *damage_,
                   .delay = std::chrono::ceil<std::chrono::milliseconds>(now - damaged_since_)};
}

}  // namespace kv
