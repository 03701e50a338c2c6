#include "libraft/replica/options.h"

#include <string_view>
#include <utility>

#include "libraft/base/format.h"

namespace raft {
namespace {

// The upper limits are far beyond any useful value. They keep the sums and multiples that the replica
// computes within their types, and each message within what the transport carries.
constexpr std::chrono::milliseconds kTickMax = std::chrono::hours(1);
constexpr std::chrono::milliseconds kElectionTimeoutMax = std::chrono::days(365);
constexpr std::uint64_t kTimeoutTicksMax = 10'000'000;
constexpr std::uint64_t kJitterTicksMax = 1'000'000'000;
constexpr std::uint64_t kAppendBytesMax = 16U << 20U;
constexpr std::uint64_t kCaughtUpEntriesMax = INT64_MAX;

struct OptionRange {
  std::string_view name;
  std::uint64_t value = 0;
  std::uint64_t min = 0;
  std::uint64_t max = UINT64_MAX;
};

std::unexpected<Error> invalid_option(std::string what) {
  return fail(ErrorCode::kInvalidArgument, "raft options", std::move(what));
}

}  // namespace

/// Every value works for the options that are not listed here or in CoreOptions::validate().
Result<void> check_options(const ReplicaOptions& options) {
  if (options.tick.count() < 1 || options.tick > kTickMax) {
    return invalid_option(
        formatted("tick is {} ms; it must be from 1 to {} ms", options.tick.count(), kTickMax.count()));
  }
  const CoreOptions& core = options.core;
  const SnapshotOptions& snapshots = options.snapshots;
  const OptionRange ranges[] = {
      {"election_ticks", core.election_ticks, 0, kTimeoutTicksMax},
      {"election_jitter_ticks", core.election_jitter_ticks, 0, kJitterTicksMax},
      {"heartbeat_ticks", core.heartbeat_ticks, 0, kTimeoutTicksMax},
      {"append_bytes_max", core.append_bytes_max, 0, kAppendBytesMax},
      {"reads_max", core.reads_max, 1},
      {"caught_up_entries", core.caught_up_entries, 0, kCaughtUpEntriesMax},
      {"held_reads_max", options.held_reads_max, 1},
      {"applying_bytes_max", options.applying_bytes_max, 1},
      {"inbox_items_max", options.inbox_items_max, 1},
      {"snapshots.chunk_bytes", snapshots.chunk_bytes, 1, kPayloadBytesMax},
      {"snapshots.window_chunks", snapshots.window_chunks, 1},
      {"snapshots.bytes_per_tick", snapshots.bytes_per_tick, 1},
      {"snapshots.transfers_max", snapshots.transfers_max, 1},
      {"snapshots.probe_ticks", snapshots.probe_ticks, 0, kTimeoutTicksMax},
      // A transfer that is given up before its first probe would not survive a single lost chunk.
      {"snapshots.give_up_ticks", snapshots.give_up_ticks, std::uint64_t{snapshots.probe_ticks} + 1},
  };
  for (const auto& [option, value, min, max] : ranges) {
    if (value < min) return invalid_option(formatted("{} is {}; it must be at least {}", option, value, min));
    if (value > max) return invalid_option(formatted("{} is {}; it must be at most {}", option, value, max));
  }
  if (core.election_ticks * options.tick > kElectionTimeoutMax)
    return invalid_option("election_ticks x tick must be at most a year");
  if (auto faults = core.validate(); !faults.empty()) return invalid_option(std::move(faults.front()));
  return {};
}

}  // namespace raft
