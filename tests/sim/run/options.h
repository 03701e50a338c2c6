// The options of a simulation: sizes, limits, and the kinds and rates of the faults. A seed determines all of
// them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "libkv/machine/command_version.h"
#include "libkv/session/session_limits.h"
#include "libraft/replica/options.h"
#include "tests/sim/cluster/event_queue.h"

namespace sim {

struct NetworkOptions {
  Micros delay_min = 200;
  Micros delay_typical = 1000;
  std::uint32_t loss_permille = 0;
  std::uint32_t duplicate_permille = 0;
  std::uint32_t replay_permille = 0;
  /// The speed of each connection; 0: no limit. Messages wait for earlier ones on the same connection, and
  /// are dropped while more than queue_bytes_max are waiting.
  std::uint64_t bytes_per_second = 0;
  std::uint64_t queue_bytes_max = 32U << 20U;
  /// The speed of the connections for snapshots, on which no message is lost, except by a cut or by the
  /// restart of a member. 0: they are like the other connections.
  std::uint64_t snapshot_bytes_per_second = 0;
  bool in_order = true;  ///< the messages of a connection arrive in the order in which they were sent
  /// The transport of the server with this address drops the hint of a successful AppendReply; 0: none does.
  std::uint64_t without_hints = 0;
};

struct LoadOptions {
  std::uint32_t clients = 3;
  std::uint32_t keys = 4;
  std::uint32_t value_bytes = 16;
  Micros think_time = 20 * kMillisecond;
  Micros timeout = 3 * kSecond;
  bool compact_history = false;
  std::uint32_t lease_holders = 0;
  Micros lease_think_time = 500 * kMillisecond;
  std::uint32_t session_clients = 0;
  Micros session_think_time = 300 * kMillisecond;
  Micros session_retry = kSecond;            ///< time after which a client sends a write again
  Micros lease_checkpoints = 300 * kSecond;  ///< maximum interval between the checkpoints of a lease; 0: none
  std::uint32_t auth_clients = 0;
  Micros auth_think_time = 200 * kMillisecond;
  std::uint32_t watchers = 0;
  Micros watch_think_time = 100 * kMillisecond;
};

/// The mean time between two faults of each kind. 0 disables that kind.
struct FaultOptions {
  Micros crash = 0;
  Micros crash_in_disk_call = 0;
  Micros disk_error = 0;
  Micros partition = 0;
  Micros pause = 0;
  Micros clock_rate = 0;
  Micros disk_stall = 0;        ///< the disk of a log or of a state hangs, or is slow for a while
  Micros forgotten_writes = 0;  ///< a disk forgets writes that it had reported as synced
  Micros emptied_disk = 0;      ///< a data directory is lost, or parts of it
  Micros first_start = 0;       ///< a server is interrupted before it belongs to a cluster
  Micros transfer = 0;
  Micros bad_network = 0;  ///< the network gets worse for some seconds
  Micros stale_replies =
      0;  ///< a leader is disconnected, and receives only replies from an earlier term of its own
  Micros membership = 0;
  Micros addresses = 0;  ///< a member gets a new address, or several swap theirs
  Micros clones = 0;     ///< a copy of a member runs at another address, beside it or while it is stopped
  /// The operator loses disks, restores old copies, mounts volumes and removes members at any moment, also
  /// if this costs the majority or committed entries (aftermath.h).
  bool is_careless = false;
};

/// kFarMembers, kNarrowLinks and kSlowLogs affect all members alike, the others only one.
enum class Impairment : std::uint8_t {
  kNone,
  kFarMembers,   ///< round trips take ImpairmentOptions::delay
  kNarrowLinks,  ///< clients write values that occupy a connection for that time
  kSlowLogs,     ///< each write takes that time
  kFarMember,
  kSlowLog,
  kSlowState,
  kHungLog,
  kHungState,
  kSilent,
  kCannotSend,
  kCannotReceive,
  kSmallPackets,  ///< its links drop larger ones
  kPaused,
  kCrashed,
};

std::string_view name(Impairment impairment);

/// The only fault of a simulation that checks availability (availability.h).
struct ImpairmentOptions {
  Impairment kind = Impairment::kNone;
  bool of_leader = false;
  Micros delay = 0;
  std::int64_t lease_ttl = 5;  ///< of the clients of healthy members, in seconds
};

struct SimOptions {
  std::uint64_t seed = 0;
  std::uint32_t members = 3;
  Micros duration = 60 * kSecond;  ///< time until the faults end
  bool founding = false;  ///< the members found the cluster at the beginning; otherwise, they have done so
  bool grown = false;     ///< requires `founding`: one member does so, and the others join (Cluster::grow())
  /// The cluster was restored from the backup of one with the same members, some of which still run.
  bool restored = false;
  Micros tick = 50 * kMillisecond;
  raft::ReplicaOptions replica;
  bool default_limits = false;  ///< kvd's own limits and ticks are used instead of those above
  /// A follower without input lets two ticks pass, for which its driver makes up later. With few ticks in an
  /// election timeout, this would shorten the promises for lease reads too much.
  bool late_ticks = false;
  /// The newest one that the members support. Before version 4, lost writes are not proposed again.
  std::uint32_t command_version = kv::kSupportedVersion;
  /// Otherwise the members check each other's keys while clients need a login, or with `needs_certificates`.
  bool trusts_network = true;
  bool needs_certificates = false;
  bool hellos_have_urls = true;  ///< those of release 0.7 have none
  bool priorities = false;       ///< members have different election priorities (their id modulo 3)
  /// Each member has its own setting for lease reads, and its own election timeout, of up to twice that
  /// above.
  bool mixed_settings = false;
  kv::SessionLimits sessions;
  std::size_t wal_file_bytes = 64U << 10U;
  Micros write_typical = 2 * kMillisecond;
  Micros apply_typical = 200;
  Micros election_timeout() const { return tick * replica.core.election_ticks; }
  Micros request_timeout() const { return (5 * kSecond) + (2 * election_timeout()); }  ///< as in kvd
  NetworkOptions network;
  LoadOptions load;
  FaultOptions faults;
  ImpairmentOptions impairment;
};

/// A cluster without faults and with small limits. The scenarios start from these options.
SimOptions fault_free_options(std::uint64_t seed);
/// kvd's default settings, a fast network, and an impairment with a random strength.
SimOptions impaired_options(std::uint64_t seed, Impairment kind);
/// The random options of a seed. Each seed has only some of the faults, at random rates ("swarm testing").
SimOptions options_of_seed(std::uint64_t seed);
/// All options as text, in groups of one line or more.
std::string describe(const SimOptions& options);

}  // namespace sim
