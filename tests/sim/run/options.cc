#include "tests/sim/run/options.h"

#include <algorithm>
#include <array>
#include <sstream>

#include "tests/sim/cluster/random.h"

namespace sim {
namespace {

constexpr std::uint64_t kOptionsRandomStream = 1000;
constexpr std::uint64_t kImpairmentRandomStream = 1001;
/// Every seed that is a multiple of this has an impairment instead of the other faults.
constexpr std::uint64_t kImpairedEvery = 7;
/// Of the others, those that follow a multiple of this have a careless operator.
constexpr std::uint64_t kCarelessEvery = 3;

constexpr std::array<std::string_view, 15> kImpairmentNames = {
    "none",        "far-members",    "narrow-links",  "slow-logs",  "far-member",
    "slow-log",    "slow-state",     "hung-log",      "hung-state", "silent",
    "cannot-send", "cannot-receive", "small-packets", "paused",     "crashed"};
static_assert(kImpairmentNames.size() == static_cast<std::size_t>(Impairment::kCrashed) + 1);

std::uint32_t narrow(std::uint64_t value) {
  return static_cast<std::uint32_t>(value);
}

void draw_replica(SimOptions& options, Random& random) {
  raft::ReplicaOptions& replica = options.replica;
  replica.core.election_ticks = narrow(random.between(10, 25));
  replica.core.election_jitter_ticks = narrow(random.between(5, 20));
  replica.core.heartbeat_ticks = narrow(random.between(1, replica.core.election_ticks / 5));
  replica.core.append_bytes_max = random.percent(50) ? random.between(64, 1024) : 1U << 20U;
  replica.core.inflight_messages_max = random.between(1, 16);
  replica.core.inflight_bytes_max = replica.core.append_bytes_max * random.between(1, 4);
  replica.core.cache_bytes_max = random.percent(50) ? random.between(0, 2048) : 1U << 20U;
  replica.core.caught_up_entries = random.between(1, 50);
  replica.core.disk_stall_ticks = random.percent(50) ? 2 * replica.core.election_ticks : 0;
  replica.core.lease_reads = random.percent(35);
  replica.held_ticks_max = narrow(random.between(5, 100));
  replica.read_retry_ticks = narrow(random.between(5, 60));
  replica.applying_bytes_max = random.percent(50) ? random.between(64, 4096) : 1U << 20U;
  replica.compaction.entries = random.percent(70) ? random.between(5, 100) : 1000;
  replica.compaction.keep_entries = random.between(0, replica.compaction.entries / 2);
  replica.snapshots.chunk_bytes = random.between(32, 2048);
  replica.snapshots.window_chunks = random.between(1, 8);
  replica.snapshots.bytes_per_tick = random.between(1024, 1U << 16U);
  replica.snapshots.probe_ticks = narrow(random.between(2, 20));
  replica.snapshots.give_up_ticks = narrow(random.between(50, 200));
}

void draw_network(NetworkOptions& network, Random& random) {
  network.delay_min = random.between(50, 500);
  network.delay_typical =
      random.percent(60) ? random.between(500, 5000) : random.between(5, 80) * kMillisecond;
  if (random.percent(50)) network.loss_permille = narrow(random.between(1, 150));
  if (random.percent(40)) network.duplicate_permille = narrow(random.between(1, 100));
  if (random.percent(40)) network.replay_permille = narrow(random.between(1, 30));
  network.in_order = random.percent(50);
}

/// Draws a low speed at which a chunk still arrives long before its transfer is given up.
void draw_snapshot_speed(SimOptions& options, Random& random) {
  const raft::SnapshotOptions& snapshots = options.replica.snapshots;
  const std::uint64_t lowest =
      10 * snapshots.chunk_bytes * kSecond / (options.tick * snapshots.give_up_ticks);
  options.network.snapshot_bytes_per_second = std::max(lowest, random.between(500, 10000));
}

/// Enables about half of the faults, each with its own rate.
void draw_faults(FaultOptions& faults, Random& random) {
  const auto maybe = [&random](Micros fast, Micros slow) -> Micros {
    return random.percent(55) ? random.between(fast, slow) : 0;
  };
  faults.crash = maybe(2 * kSecond, 20 * kSecond);
  faults.crash_in_disk_call = maybe(2 * kSecond, 20 * kSecond);
  faults.disk_error = maybe(5 * kSecond, 40 * kSecond);
  faults.partition = maybe(3 * kSecond, 20 * kSecond);
  faults.pause = maybe(3 * kSecond, 20 * kSecond);
  faults.clock_rate = maybe(5 * kSecond, 20 * kSecond);
  faults.disk_stall = maybe(5 * kSecond, 20 * kSecond);
  faults.transfer = maybe(3 * kSecond, 15 * kSecond);
  faults.bad_network = maybe(5 * kSecond, 20 * kSecond);
  faults.membership = maybe(4 * kSecond, 20 * kSecond);
}

/// A disk is only emptied while nothing else reduces the number of members that have the data.
void draw_first_starts(SimOptions& options, Random& random) {
  FaultOptions& faults = options.faults;
  const bool may_empty = options.members > 2 && faults.forgotten_writes == 0;
  if (may_empty && random.percent(faults.membership == 0 ? 60 : 25))
    faults.emptied_disk = random.between(5, 20) * kSecond;
  if (random.percent(70)) faults.first_start = random.between(300, 2000) * kMillisecond;
  options.founding = random.percent(50);
  options.grown = options.founding && faults.emptied_disk > 0 && random.percent(60);
  options.restored =
      options.members > 2 && !options.founding && faults.emptied_disk == 0 && random.percent(30);
}

/// Combines what draw_first_starts() keeps apart.
void draw_careless_operator(SimOptions& options, Random& random) {
  FaultOptions& faults = options.faults;
  const auto maybe = [&random](std::uint64_t percent) -> Micros {
    return random.percent(percent) ? random.between(5, 25) * kSecond : 0;
  };
  faults.is_careless = true;
  faults.emptied_disk = maybe(60);
  faults.forgotten_writes = maybe(40);
  faults.addresses = maybe(40);
  faults.clones = maybe(25);
}

}  // namespace

SimOptions fault_free_options(std::uint64_t seed) {
  SimOptions options;
  options.seed = seed;
  options.replica.seed = seed;
  options.replica.core.election_ticks = 20;
  options.replica.core.election_jitter_ticks = 20;
  options.replica.core.heartbeat_ticks = 4;
  options.replica.core.disk_stall_ticks = 0;
  options.replica.core.reads_max = 16;
  options.replica.held_ticks_max = 60;
  options.replica.read_retry_ticks = 20;
  options.replica.snapshots.chunk_bytes = 512;
  options.replica.snapshots.transit_ticks = 20;
  options.replica.snapshots.probe_ticks = 10;
  options.replica.snapshots.give_up_ticks = 100;
  options.replica.snapshots.bytes_per_tick = 1U << 16U;
  return options;
}

std::string_view name(Impairment impairment) {
  return kImpairmentNames.at(static_cast<std::size_t>(impairment));
}

SimOptions impaired_options(std::uint64_t seed, Impairment kind) {
  Random random(seed, kImpairmentRandomStream);
  SimOptions options;
  options.seed = seed;
  options.members = random.percent(75) ? 3 : 5;
  options.duration = 15 * kSecond;
  options.default_limits = options.late_ticks = true;
  options.tick = static_cast<Micros>(options.replica.tick.count()) * kMillisecond;
  options.replica.core.lease_reads = random.percent(25);
  options.write_typical = kMillisecond;
  options.network.delay_typical = 300;
  options.load.think_time = 200 * kMillisecond;
  options.load.lease_holders = 2;
  options.impairment = {.kind = kind,
                        .of_leader = random.percent(70),
                        .delay = random.between(500, 2000) * kMillisecond,
                        .lease_ttl = static_cast<std::int64_t>(random.between(3, 8))};
  if (kind == Impairment::kFarMember || kind == Impairment::kFarMembers)
    options.impairment.delay = random.between(100, 600) * kMillisecond;
  if (kind == Impairment::kSlowLogs) options.impairment.delay = random.between(100, 900) * kMillisecond;
  return options;
}

SimOptions options_of_seed(std::uint64_t seed) {
  if (seed % kImpairedEvery == 0) {
    const std::uint64_t kind = 1 + (seed / kImpairedEvery % (kImpairmentNames.size() - 1));
    return impaired_options(seed, static_cast<Impairment>(kind));
  }
  Random random(seed, kOptionsRandomStream);
  SimOptions options = fault_free_options(seed);
  static constexpr std::uint32_t kSizes[] = {1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 5, 7};
  options.members = random.pick(kSizes);
  options.duration = random.between(20, 90) * kSecond;
  options.tick = random.between(20, 60) * kMillisecond;
  draw_replica(options, random);
  options.wal_file_bytes = random.percent(50) ? 64U << 10U : 4U << 20U;
  // An election takes several writes. With slower disks, no leader could be elected in time.
  options.write_typical =
      std::min(random.percent(70) ? random.between(200, 5000) : random.between(10, 200) * kMillisecond,
               options.election_timeout() / 10);
  options.apply_typical =
      random.percent(70) ? random.between(50, 1000) : random.between(5, 100) * kMillisecond;
  draw_network(options.network, random);
  if (seed % 5 == 0) options.network.without_hints = 1 + (seed / 5 % options.members);
  options.load.clients = narrow(random.between(1, 6));
  options.load.keys = narrow(random.between(1, 6));
  options.load.value_bytes = narrow(random.percent(80) ? random.between(8, 64) : random.between(500, 3000));
  options.load.think_time = random.between(20, 400) * kMillisecond;
  options.load.timeout = random.between(1, 3) * options.election_timeout();
  options.load.compact_history = random.percent(50);
  draw_faults(options.faults, random);
  if (random.percent(60)) options.load.lease_holders = narrow(random.between(1, 4));
  options.load.lease_think_time = random.between(100, 1500) * kMillisecond;
  if (random.percent(60)) options.load.lease_checkpoints = random.between(0, 5) * kSecond;
  options.priorities = random.percent(40);
  if (random.percent(40)) options.faults.stale_replies = random.between(4, 15) * kSecond;
  if (random.percent(20)) options.load.session_clients = narrow(random.between(1, 6));
  options.load.session_think_time = random.between(50, 800) * kMillisecond;
  options.load.session_retry = random.between(100, 2000) * kMillisecond;
  if (random.percent(50)) options.sessions.sessions_max = random.between(1, 8);
  if (random.percent(30)) options.sessions.sequences_max = random.between(1, 8);
  if (random.percent(20)) options.sessions.result_bytes_max = random.between(8, 40);
  if (random.percent(70)) options.load.watchers = narrow(random.between(1, 5));
  options.load.watch_think_time = random.between(10, 400) * kMillisecond;
  if (random.percent(35)) options.load.auth_clients = narrow(random.between(1, 4));
  options.load.auth_think_time = random.between(50, 600) * kMillisecond;
  const bool has_old_commands = !random.percent(85);
  if (random.percent(20)) draw_snapshot_speed(options, random);
  if (random.percent(30)) options.faults.forgotten_writes = random.between(3, 15) * kSecond;
  draw_first_starts(options, random);
  if (random.percent(25)) {
    options.network.bytes_per_second = random.between(20, 200) * 1000;
    options.network.queue_bytes_max = random.between(4, 200) * 1000;
  }
  options.mixed_settings = random.percent(30);
  options.late_ticks = !options.mixed_settings && !options.replica.core.lease_reads;
  if (has_old_commands) {
    options.command_version = random.percent(50)
                                  ? kv::kTermVersion - 1
                                  : narrow(random.between(kv::kTermVersion, kv::kSupportedVersion - 1));
  }
  if (seed % kCarelessEvery == 1) draw_careless_operator(options, random);
  // With these commands, a server that loses its disk twice can lose its place, which needs an operator.
  options.faults.is_careless |=
      options.command_version < kv::kInheritedUrlsVersion && options.faults.emptied_disk > 0;
  // The simulated operator admits no strangers, so keys are only checked if no disk is lost.
  const FaultOptions& faults = options.faults;
  options.trusts_network = faults.is_careless || faults.emptied_disk > 0 || faults.forgotten_writes > 0;
  options.needs_certificates = !options.trusts_network && random.percent(50);
  options.hellos_have_urls = random.percent(75);
  return options;
}

std::string describe(const SimOptions& o) {
  const raft::CoreOptions& core = o.replica.core;
  std::ostringstream out;
  out << "seed=" << o.seed << " members=" << o.members << " founding=" << o.founding << " grown=" << o.grown
      << " restored=" << o.restored << " duration_s=" << o.duration / kSecond << " tick_us=" << o.tick << "\n"
      << "core: election_ticks=" << core.election_ticks << "+" << core.election_jitter_ticks
      << " heartbeat_ticks=" << core.heartbeat_ticks << " append_bytes_max=" << core.append_bytes_max
      << " inflight=" << core.inflight_messages_max << "/" << core.inflight_bytes_max
      << " cache_bytes_max=" << core.cache_bytes_max << " caught_up_entries=" << core.caught_up_entries
      << " disk_stall_ticks=" << core.disk_stall_ticks << " lease_reads=" << core.lease_reads
      << " priorities=" << o.priorities << " mixed_settings=" << o.mixed_settings << "\n"
      << "peers: trusts_network=" << o.trusts_network << " needs_certificates=" << o.needs_certificates
      << " hellos_have_urls=" << o.hellos_have_urls << "\n"
      << "replica: held_ticks_max=" << o.replica.held_ticks_max
      << " read_retry_ticks=" << o.replica.read_retry_ticks
      << " applying_bytes_max=" << o.replica.applying_bytes_max
      << " compaction=" << o.replica.compaction.entries << "-" << o.replica.compaction.keep_entries
      << " snapshot_chunk=" << o.replica.snapshots.chunk_bytes << "x" << o.replica.snapshots.window_chunks
      << " bytes_per_tick=" << o.replica.snapshots.bytes_per_tick << "\n"
      << "disk: wal_file_bytes=" << o.wal_file_bytes << " write_us=" << o.write_typical
      << " apply_us=" << o.apply_typical << "\n"
      << "network: delay_us=" << o.network.delay_min << "+" << o.network.delay_typical
      << " loss=" << o.network.loss_permille << " duplicate=" << o.network.duplicate_permille
      << " replay=" << o.network.replay_permille << " (permille) in_order=" << o.network.in_order
      << " without_hints=" << o.network.without_hints << " bytes_per_second=" << o.network.bytes_per_second
      << " queue_bytes_max=" << o.network.queue_bytes_max
      << " snapshot_bytes_per_second=" << o.network.snapshot_bytes_per_second << "\n"
      << "load: clients=" << o.load.clients << " keys=" << o.load.keys
      << " value_bytes=" << o.load.value_bytes << " think_us=" << o.load.think_time
      << " timeout_us=" << o.load.timeout << " command_version=" << o.command_version
      << " compact_history=" << o.load.compact_history << " lease_holders=" << o.load.lease_holders
      << " lease_think_us=" << o.load.lease_think_time << " lease_checkpoints_us=" << o.load.lease_checkpoints
      << " watchers=" << o.load.watchers << " watch_think_us=" << o.load.watch_think_time
      << " auth_clients=" << o.load.auth_clients << " auth_think_us=" << o.load.auth_think_time << "\n"
      << "sessions: clients=" << o.load.session_clients << " think_us=" << o.load.session_think_time
      << " retry_us=" << o.load.session_retry << " sessions_max=" << o.sessions.sessions_max
      << " sequences_max=" << o.sessions.sequences_max << " result_bytes_max=" << o.sessions.result_bytes_max
      << "\n"
      << "faults, mean us between two: crash=" << o.faults.crash
      << " crash_in_disk_call=" << o.faults.crash_in_disk_call << " disk_error=" << o.faults.disk_error
      << " partition=" << o.faults.partition << " pause=" << o.faults.pause
      << " clock_rate=" << o.faults.clock_rate << " disk_stall=" << o.faults.disk_stall
      << " forgotten_writes=" << o.faults.forgotten_writes << " emptied_disk=" << o.faults.emptied_disk
      << " first_start=" << o.faults.first_start << " transfer=" << o.faults.transfer
      << " bad_network=" << o.faults.bad_network << " membership=" << o.faults.membership
      << " stale_replies=" << o.faults.stale_replies << " addresses=" << o.faults.addresses
      << " clones=" << o.faults.clones << " careless=" << o.faults.is_careless << "\n"
      << "impairment: " << name(o.impairment.kind) << " of_leader=" << o.impairment.of_leader
      << " delay_us=" << o.impairment.delay << " lease_ttl=" << o.impairment.lease_ttl << "\n";
  return out.str();
}

}  // namespace sim
