#include "libkv/server/health/damage_monitor.h"

#include <algorithm>

#include "libraft/base/descriptors.h"
#include "libraft/base/thread.h"
#include "libraft/base/thread_priority.h"
#include "libraft/disk/direct_reads.h"
#include "libraft/repair/check.h"

namespace kv {
namespace {

/// A check that was given up is repeated as soon as one that is so many times smaller.
constexpr std::uint64_t kRetriesPerCheck = 10;

bool was_given_up(const raft::Result<void>& verified) {
  return !verified &&
         (verified.error().code == raft::ErrorCode::kCancelled || raft::is_shortage(verified.error().cause));
}

}  // namespace

raft::Result<void> DamageMonitor::start() {
  ASSIGN_OR_RETURN(thread_, raft::start_thread("verify", [this](const std::stop_token& stop) { run(stop); }));
  return {};
}

void DamageMonitor::run(const std::stop_token& stop) {
  raft::lower_thread_priority();
  Clock::time_point last = Clock::now();
  bool is_retry = false;
  while (await_work(stop)) {
    report_returned_records();
    const std::uint64_t bytes = options_.bytes_to_check() / (is_retry ? kRetriesPerCheck : 1);
    if (!requests_.needs_check() && Clock::now() < last + raft::damage_check_interval(bytes)) continue;
    is_retry = was_given_up(check(stop));
    last = Clock::now();
  }
}

bool DamageMonitor::await_work(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  requested_.wait_for(lock, stop, raft::kDamageCheckIntervalMin, [this] { return requests_.needs_check(); });
  return !stop.stop_requested();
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

bool DamageMonitor::request_check(std::uint64_t nonce) {
  const std::lock_guard lock(mutex_);
  if (requests_.ask(nonce, Clock::now())) return true;
  requested_.notify_one();
  return false;
}

raft::Result<void> DamageMonitor::verify_files() const {
  if (!options_.verify_files) return {};
  const std::vector<std::string> state = machine_.directories();
  auto verified = options_.verify_files(state, machine_.stored());
  const std::vector<std::string> now = machine_.directories();
  const auto explains_error = [&](const std::string& path) {
    return std::ranges::find(now, path) == now.end() &&
           (path == state.front() || (!verified && verified.error().where.starts_with(path)));
  };
  if (std::ranges::none_of(state, explains_error)) return verified;
  return raft::fail(raft::ErrorCode::kCancelled, state.front(), "was replaced while it was verified");
}

/// The log is read even if the rows are damaged, because other members count on it for their repairs.
raft::Result<void> DamageMonitor::check(const std::stop_token& stop) {
  const raft::DirectReads from_disk;
  requests_.begin_check();
  const auto of_rows = machine_.verify([&] { return !stop.stop_requested() && !options_.is_rewriting(); });
  const auto of_files = was_given_up(of_rows) ? of_rows : verify_files();
  if (from_disk.has_fallen_back() && !std::exchange(has_logged_fallback_, true))
    context_.report(raft::LogLevel::kInfo, "direct-reads-unavailable",
                    {{"msg", std::string(raft::kNoDirectReadsText)}});
  const bool has_bad_file = !of_files && !was_given_up(of_files);
  raft::Result<void> verified = of_rows || has_bad_file ? of_files : of_rows;
  if (was_given_up(verified)) {
    verified.error().code = raft::ErrorCode::kCancelled;
  } else {
    report(verified);
  }
  // After kIo, as for a file that may not be opened, nothing is known about the log.
  requests_.end_check(of_files || (has_bad_file && of_files.error().code != raft::ErrorCode::kIo),
                      Clock::now());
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
