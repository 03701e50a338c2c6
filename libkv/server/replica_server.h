// A complete cluster member: the key-value state machine, replicated with Raft, behind the KvServer
// interface.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/export.h"
#include "libkv/machine/state_machine.h"
#include "libkv/server/authentication/authenticator.h"
#include "libkv/server/divergence/divergence_detector.h"
#include "libkv/server/leases/lease_timers.h"
#include "libkv/server/server.h"
#include "libkv/server/space/history_compactor.h"
#include "libraft/base/log_sink.h"
#include "libraft/base/waiter.h"
#include "libraft/cluster/admission.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"
#include "libraft/net/counters.h"
#include "libraft/net/transport.h"
#include "libraft/replica/options.h"

namespace kv {

class ServerRunner;

struct ReplicaServerOptions {
  std::uint64_t cluster_id = 0;
  raft::ReplicaOptions replica;
  /// The time after which a request fails. In etcd it is 5 s plus twice the election timeout
  /// (ETCD_API.md#timeouts-and-overload).
  std::chrono::milliseconds request_timeout{7000};
  /// The maximum size of an encoded command, in bytes. Larger ones are rejected with kTooLarge.
  std::size_t request_bytes_max = 1572864;
  /// The maximum number of committed entries that are not applied yet. Above it, new writes are rejected with
  /// kTooManyRequests, except for compactions and others that keep the cluster working.
  std::uint64_t backlog_entries_max = 5000;
  /// etcd's option of the same name: rejects membership changes that could cost the cluster its quorum.
  bool strict_reconfig_check = true;
  /// See replace_lost_member().
  bool replace_lost_members = true;
  /// `election_timeout` is ignored and computed from `replica`.
  LeaseTimerOptions leases;
  /// The maximum size of this member's data on disk, in bytes. Writes that would exceed it raise the NOSPACE
  /// alarm, unless half of the voters allow more. If not set, there is no limit.
  std::optional<std::uint64_t> quota_bytes;
  /// Returns the space on this member's disk, or nullopt if it is not known. If the disks of too few voters
  /// have enough space, clients cannot add data. Called on the maintenance thread. May be null.
  std::function<std::optional<raft::DiskSpace>()> disk_space;
  AutoCompactionOptions auto_compaction;
  KeptHistory kept_history;
  /// The interval between progress notifications of a watch stream (ETCD_API.md#progress-notifications). A
  /// random time is added.
  std::chrono::milliseconds watch_progress_interval{600000};
  /// `request_timeout` is ignored and taken from above.
  AuthenticatorOptions auth;
  raft::OwnPeerUrls peer_urls;
  /// Must be different each time the member starts, so that requests are not answered with the outcomes of
  /// old log entries.
  std::uint64_t first_sequence = 1;
  // Command versions (libkv/machine/command_version.h). Tests change them.
  std::uint32_t supported_version = kSupportedVersion;
  std::uint32_t (*required_version)(const Operation&) = &kv::required_version;
  /// Returns the counters of the transport, by which slow and silent links are found. May be null.
  std::function<raft::TransportCounters()> peer_counters = nullptr;
  /// See raft::DriverParts::retained.
  std::function<std::optional<raft::RetainedEntries>()> retained = nullptr;
  /// Verifies what a start needs besides the rows of the state, whose directories and last entry are passed.
  /// Called from time to time, on a thread of its own. May be null.
  std::function<raft::Result<void>(const std::vector<std::string>& state, raft::Index applied)> verify_files =
      nullptr;
  /// See raft::DriverParts::log_room.
  std::function<std::uint64_t()> log_room = nullptr;
  /// See raft::DriverEvents. May be null.
  std::function<void(raft::NodeId peer, bool has_succeeded)> snapshot_sent = nullptr;
  /// Whether each member writes a PublishMemberOp when it has started, as those of kvd do. Voters then only
  /// change when those that come and go have names, so that no empty data directory gets their IDs.
  bool members_publish_names = false;
  raft::AdmissionRules admission = {};
  std::string public_key = {};  ///< of this member; empty if it has none
  /// Whether other machines can connect to the peer port without a verified certificate.
  bool has_open_peer_port = false;
  std::vector<raft::NodeId> late_members = {};  ///< see VersionMonitor
};

/// Not owned. They must exist longer than the server.
struct ReplicaServerParts {
  raft::LogStore* log = nullptr;
  KvStateMachine* machine = nullptr;
  raft::Transport* transport = nullptr;
  raft::Waiter* waiter = nullptr;                  ///< see raft::DriverParts
  ServerRunner* runner = nullptr;                  ///< only in the simulator
  std::vector<raft::NodeId> state_sources = {};    ///< see raft::DriverParts
  std::function<void()> copy_caught_up = nullptr;  ///< see raft::DriverParts
  std::chrono::milliseconds sole_voter_wait = {};  ///< see raft::DriverParts
};

/// Notifications for the owner of the server. They must not block.
struct ReplicaServerEvents {
  /// The disk has failed or is damaged, or the cluster uses commands that this program does not support
  /// (kMismatch). The process should stop. Called once, on any thread.
  std::function<void(const raft::Error&)> failed;
  /// The state of this member differs from that of a majority. The member stops serving requests. It should
  /// be stopped, and be replaced like a member that has lost its disk. Called once, on any thread. May be
  /// null.
  std::function<void(const Divergence&)> diverged;
  /// The members that this one must be connected to have changed. `peers` includes this member, all others in
  /// the member table, and removed members that are still part of the Raft configuration. Also called at the
  /// start. Called on any thread, but not concurrently. May be null.
  std::function<void(const std::vector<MemberInfo>& peers)> peers_changed;
  /// The cluster has accepted the new peer URLs, so ReplicaServerOptions::peer_urls has nothing left to
  /// replace. Called on any thread. May be null.
  std::function<void()> peer_urls_updated;
  /// Damage was found in the files, or, without an error, is gone again. The member keeps running. Called on
  /// any thread, but not concurrently. May be null.
  std::function<void(const std::optional<raft::Error>&)> damaged = nullptr;
};

class ReplicaServer : public KvServer {
 public:
  KV_EXPORT static raft::Result<std::unique_ptr<ReplicaServer>> start(const ReplicaServerOptions& options,
                                                                      ReplicaServerParts parts,
                                                                      raft::LogSink log,
                                                                      ReplicaServerEvents events);

  /// For the transport's ReceiveHandler.
  virtual void receive(raft::NodeId from, std::vector<raft::Message> messages) = 0;
  /// For the transport's DisconnectHandler.
  virtual void disconnected(raft::NodeId peer) = 0;
  /// A watchdog check: returns false if the Raft thread has made no progress since the last call, or if
  /// the member has a condition from which it cannot recover.
  [[nodiscard]] virtual bool alive() = 0;
  /// If this member is the leader, transfers leadership to another voter and waits for that, but no longer
  /// than `limit`.
  virtual void resign_leadership(std::chrono::milliseconds limit) = 0;
  /// A server asks for the place of the member `lost`. It has the peer URLs of that member, but an empty data
  /// directory, which is identified by `nonce`. If this member is the leader and `lost` is not connected,
  /// adds a member with the ID successor_id() (libraft/membership/identity.h) that replaces it. Returns for
  /// the operator of the server what happens or prevents it, or an empty string if another member is the
  /// leader. Does not block, and may be called repeatedly.
  virtual std::string replace_lost_member(raft::NodeId lost, std::uint64_t nonce) = 0;
  /// Whether this member knows that it was removed from the cluster. The process should then stop.
  [[nodiscard]] virtual bool removed() const = 0;
  /// Fails all waiting requests with kStopped and stops all threads. Afterwards the parts can be destroyed.
  /// Can be called repeatedly.
  virtual void stop() = 0;
};

}  // namespace kv
