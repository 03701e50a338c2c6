#include "libkv/server/space/disk_monitor.h"

#include <algorithm>
#include <utility>

#include "libkv/machine/tables/alarm_table.h"
#include "libkv/server/waiting_writes.h"
#include "libraft/base/thread.h"
#include "libraft/base/units.h"
#include "libraft/disk/budget.h"
#include "libraft/membership/reconfiguration.h"

namespace kv {
namespace {

/// A write that waits for a slow disk may have yet to take space in the log and in the state.
constexpr std::uint64_t kCopiesOfWrite = 2;

constexpr std::chrono::milliseconds kDiskCheckInterval{500};
constexpr std::chrono::milliseconds kIdleDiskCheckIntervalMax{5000};
constexpr std::uint64_t kFilledBytesPerMs = 1U << 20U;
/// The time after which the report of a full disk is no longer valid, unless three election timeouts are
/// longer. Members repeat it with each check.
constexpr std::chrono::milliseconds kFullDiskReportLifetime{3000};
constexpr std::chrono::hours kLowDiskWarningInterval{1};
constexpr std::chrono::seconds kRefusalWarningInterval{10};

/// The margin of the reserve covers requests that need less space than this.
constexpr std::uint64_t kCountedRequestBytes = 16U << 10U;
/// The size of a tombstone without its key, and the number of keys from which the sizes of all are estimated.
constexpr std::uint64_t kTombstoneBytes = 40;
constexpr std::int64_t kSampledKeys = 32;
/// For each byte of tombstones in the reserve, this many must stay free. Deletions thus take a seventh of the
/// reserve, and leave the rest for the flush and the copy that follow a compaction.
constexpr std::uint64_t kKeptPerTombstoneByte = 6;
/// The first tombstones are exempt, so that deletions work on a disk that others have filled.
constexpr std::uint64_t kExemptBytes = raft::budget::kMarginBytes / 2;

/// Reads only the index, in logarithmic time.
std::uint64_t tombstone_bytes(const KvStateMachine& machine, const DeleteRangeOp& op) {
  if (op.range_end.empty()) return kTombstoneBytes + op.key.size();
  const auto found = machine.view().range(
      {.key = op.key, .range_end = op.range_end, .limit = kSampledKeys, .keys_only = true});
  if (!found || found->kvs.empty()) return 0;
  std::uint64_t sampled = 0;
  for (const KeyValue& one : found->kvs) sampled += kTombstoneBytes + one.key.size();
  return sampled * static_cast<std::uint64_t>(found->count) / found->kvs.size();
}

template <class... Ops>
std::uint64_t tombstone_bytes(const KvStateMachine& machine, const std::variant<Ops...>& operation) {
  if (const auto* deletion = std::get_if<DeleteRangeOp>(&operation))
    return tombstone_bytes(machine, *deletion);
  const auto* txn = std::get_if<TxnOp>(&operation);
  if (txn == nullptr) return 0;
  std::uint64_t highest = 0;
  for (const auto* branch : {&txn->success, &txn->failure}) {
    std::uint64_t total = 0;
    for (const Op& op : *branch) total += tombstone_bytes(machine, op.value);
    highest = std::max(highest, total);
  }
  return highest;
}

/// Measures what deletions through any member have written since the disks became full, or since the last
/// compaction.
class TombstonesInReserve {
 public:
  /// Returns their bytes. A compaction counts only once `is_quiet`, so that a client which compacts after
  /// every deletion cannot outrun the copies.
  std::uint64_t measure(const KvStateMachine& machine, bool is_quiet) {
    const ReadView view = machine.view();
    const std::string all(1, '\0');
    const auto found = view.range({.key = all, .range_end = all, .limit = 1, .keys_only = true});
    if (!found) return bytes_;
    const std::uint64_t written = machine.bytes_written();
    if (found->count < keys_) bytes_ += written - std::min(written, written_);
    keys_ = found->count;
    written_ = written;
    if (view.compacted_revision() != compacted_ && (is_quiet || bytes_ == 0)) {
      compacted_ = view.compacted_revision();
      bytes_ = 0;
    }
    return bytes_;
  }

 private:
  std::uint64_t bytes_ = 0;
  std::uint64_t written_ = 0;
  std::int64_t keys_ = 0;
  std::int64_t compacted_ = 0;
};

}  // namespace

std::uint64_t needed_for_expiry(const KvStateMachine& machine) {
  return machine.leases().read([](const LeaseTable& leases) {
    return raft::budget::needed_for_request(0, leases.key_count() * kTombstoneBytes + leases.key_bytes());
  });
}

DiskMonitor::DiskMonitor(Measure measure, std::chrono::milliseconds election_timeout, MemberContext& context,
                         const KvStateMachine& machine)
    : measure_(std::move(measure)),
      report_lifetime_(std::max(kFullDiskReportLifetime, 3 * election_timeout)),
      context_(context),
      machine_(machine) {}

raft::Result<void> DiskMonitor::start() {
  const auto run = [this](const std::stop_token& stop) {
    TombstonesInReserve tombstones;
    std::uint64_t kept = 0;  // the part of `promised_` that is for the work after the next compaction
    for (std::vector<int> requests; !stop.stop_requested();) {
      check();
      const std::uint64_t kept_before = std::exchange(kept, 0);
      if (disks_are_full()) {
        const std::uint64_t bytes = tombstones.measure(machine_, requests.empty());
        kept = kKeptPerTombstoneByte * (bytes - std::min(bytes, kExemptBytes));
      } else {
        tombstones = {};
      }
      *promised_ += kept - kept_before;  // modular, so it may also subtract
      requests.clear();
      requested_checks_.pop_all_until(requests, Clock::now() + time_to_next_check());
    }
  };
  ASSIGN_OR_RETURN(thread_, raft::start_thread("disk-space", run));
  return {};
}

std::chrono::milliseconds DiskMonitor::time_to_fill() const {
  const std::chrono::milliseconds time(static_cast<std::int64_t>(headroom_ / kFilledBytesPerMs));
  return std::clamp(time, kDiskCheckInterval, kIdleDiskCheckIntervalMax);
}

std::chrono::milliseconds DiskMonitor::time_to_next_check() {
  const std::lock_guard lock(reports_mutex_);
  const bool has_much_room = !is_low_ && reports_.empty() && time_to_fill() > kDiskCheckInterval;
  return has_much_room && idle_.may_sleep() ? time_to_fill() : kDiskCheckInterval;
}

void DiskMonitor::stop() {
  thread_.request_stop();
  requested_checks_.close();
  if (thread_.joinable()) thread_.join();
}

bool DiskMonitor::admit(const Operation& operation, WriteDone& done) {
  if (disks_are_full() && cost_of(operation) > 0) return false;
  const std::uint64_t available = free_;
  if (available >= raft::budget::kPlentyBytes) return true;
  const std::uint64_t tombstones = tombstone_bytes(machine_, operation);
  const std::uint64_t in_reserve = tombstones - std::min(tombstones, headroom());
  const std::uint64_t beyond_margin = in_reserve - std::min(in_reserve, raft::budget::kMarginBytes);
  const std::uint64_t needed = raft::budget::needed_for_request(cost_of(operation), tombstones) +
                               kKeptPerTombstoneByte * beyond_margin;
  // Small deletions count too once many of them have used up the margin.
  const bool lacks_margin = in_reserve > 0 && *promised_ > kKeptPerTombstoneByte * kExemptBytes;
  if (needed < kCountedRequestBytes && !lacks_margin) return true;
  const std::uint64_t total = *promised_ += needed;
  std::shared_ptr<void> promise(nullptr, [promised = promised_, needed](void*) { *promised -= needed; });
  if (total <= available) {
    done = [answer = std::move(done), promise = std::move(promise)](auto outcome) mutable {
      promise.reset();
      answer(std::move(outcome));
    };
    return true;
  }
  if (const auto now = Clock::now(); now >= next_refusal_warning_.load()) {
    next_refusal_warning_ = now + kRefusalWarningInterval;
    context_.report(
        raft::LogLevel::kWarning, "request-exceeds-disk",
        {{"error", "No space left: a request and those before it need " + raft::format_bytes(total) +
                       ", but only " + raft::format_bytes(available) + " are free"},
         {"action", "compact the history, write or delete fewer keys at a time, or free disk space"}});
  }
  return false;
}

void DiskMonitor::request_check() {
  static_cast<void>(requested_checks_.push(0));  // otherwise one is requested already
}

void DiskMonitor::on_applied() {
  const std::uint64_t written = machine_.bytes_written() - written_at_check_;
  if (written < raft::budget::kSmallBytes) return;
  const bool is_urgent =
      headroom_ < raft::budget::kPlentyBytes && raft::budget::needed_for_request(written, 0) >= headroom_ / 2;
  if (idle_.note_change() || is_urgent) request_check();
}

void DiskMonitor::on_report(raft::NodeId from) {
  const std::lock_guard lock(reports_mutex_);
  if (reports_.insert_or_assign(from, Clock::now()).second) request_check();
}

void DiskMonitor::check() {
  const std::lock_guard lock(check_mutex_);
  written_at_check_ = machine_.bytes_written();
  // A copy may begin or end during the measurement.
  const auto lent = [this] {
    return free_ < raft::budget::kPlentyBytes ? machine_.measure_unused_bytes() : 0;
  };
  const std::uint64_t lent_before = lent();
  const std::uint64_t waiting = kCopiesOfWrite * waiting_bytes(machine_);
  auto disk = measure_ ? measure_() : std::nullopt;
  if (disk) disk->free -= std::min(disk->free, waiting);
  free_ = disk ? disk->free : UINT64_MAX;
  headroom_ =
      disk ? raft::budget::headroom(disk->free, disk->required, std::max(lent_before, lent())) : UINT64_MAX;
  const bool lacks_inodes = disk && disk->free_inodes.value_or(UINT64_MAX) < raft::DiskSpace::kRequiredInodes;
  const auto now = Clock::now();
  count_full_disks(headroom_ == 0 || lacks_inodes, now);
  is_low_ = lacks_inodes || (disk && disk->is_low());
  if (!disk || !disk->is_low() || now < next_warning_) return;
  next_warning_ = now + kLowDiskWarningInterval;
  warn_of_low_disk(*disk);
}

void DiskMonitor::warn_of_low_disk(const raft::DiskSpace& disk) {
  const auto megabytes = [](std::uint64_t bytes) { return std::to_string(bytes / 1'000'000) + " MB"; };
  const std::string left =
      disk.has_few_inodes()
          ? std::to_string(disk.free_inodes.value_or(0)) + " inodes are free on the disk; with fewer than " +
                std::to_string(raft::DiskSpace::kRequiredInodes)
          : megabytes(disk.free) + " are free on the disk; with less than " + megabytes(disk.required);
  context_.report(raft::LogLevel::kWarning, "space-low",
                  {{"reason", "only " + left + ", clients cannot add data"},
                   {"action", "free space on the disk, or enlarge it"}});
}

void DiskMonitor::count_full_disks(bool is_own_full, Clock::time_point now) {
  const std::vector<MemberInfo> members = context_.members();
  if (is_own_full) {
    context_.send_to_others(members, {.kind = ComponentMessageKind::kDiskNearlyFull, .body = {}});
  }
  std::unique_lock lock(reports_mutex_);
  std::erase_if(reports_, [&](const auto& one) { return now - one.second > report_lifetime_; });
  const auto reports = reports_;
  lock.unlock();
  const auto is_full = [&](const MemberInfo& member) {
    return member.id == context_.self() ? is_own_full : reports.contains(member.id);
  };
  const std::size_t full = count_voters(members, is_full);
  const auto can_store = [&](const MemberInfo& member) {
    return !is_full(member) && (member.id == context_.self() || context_.connected(member.id));
  };
  const std::size_t voters = count_voters(members);
  const bool are_full = full > 0 && 2 * count_voters(members, can_store) <= voters;
  if (disks_are_full_.exchange(are_full, std::memory_order_relaxed) == are_full) return;
  if (!are_full)
    return context_.report(raft::LogLevel::kInfo, "disks-have-space",
                           {{"action", "clients can add data again"}});
  context_.report(raft::LogLevel::kError, "disks-full",
                  {{"error", "No space left: the disks of " + std::to_string(full) + " of " +
                                 std::to_string(voters) + " voting members are nearly full"},
                   {"action", "clients can read and delete, but not add data"}});
}

}  // namespace kv
