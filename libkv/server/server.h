// The interfaces of a cluster member, for programs and for the services of the API.
#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "libkv/auth/principal.h"
#include "libkv/machine/outcome.h"
#include "libkv/machine/state_machine.h"
#include "libkv/server/health/condition.h"
#include "libkv/session/session.h"
#include "libkv/watch/watches.h"
#include "libraft/core/types.h"

namespace kv {

class ServingGate;

/// Why a request has no outcome. api/errors maps each value to an error code and message of etcd
/// (ETCD_API.md#timeouts-and-overload and #errors).
enum class ServerError : std::uint8_t {
  kTimeout,                ///< request_timeout has passed; a write may or may not have been applied
  kTimeoutLeaderFailure,   ///< the same, and the leader has changed meanwhile
  kTimeoutConnectionLost,  ///< the same, and this member is not connected to a quorum
  kLeaderChanged,          ///< a read was interrupted by a leader change
  kNoLeader,
  kStopped,  ///< this member is shutting down
  /// The request queue is full, or too many committed entries are not applied yet; the request was not
  /// proposed.
  kTooManyRequests,
  kNoSpace,           ///< the write would exceed the quota; it was not proposed, and the alarm is active now
  kTooLarge,          ///< the encoded command exceeds request_bytes_max; it was not proposed
  kUnhealthy,         ///< too few members are active for this membership change; it was not proposed
  kNotEnoughStarted,  ///< the members that have started would not be a majority after this change; it was not
                      ///< proposed
  kLearnerNotReady,   ///< the learner has not caught up with the leader; the promotion was not proposed
  kNotLeader,         ///< only the leader can transfer leadership
  kBadTransferee,     ///< the target of a leadership transfer is not a voting member
  kTransferTimeout,   ///< the target did not become the leader in time
  kCorrupt,     ///< the state of this member has diverged from that of a majority, so it serves no requests
  kNotCapable,  ///< not all members support this command; it was not proposed
  kNotYetCapable,    ///< all do, but the new cluster has yet to agree on that; it was not proposed
  kNoPasswordUser,   ///< a password was given for a user without a password
  kNoSigningKey,     ///< this member has only a public key, so it can verify tokens but not issue them
  kUnknownToken,     ///< the token does not exist or has expired
  kNoRandomNumbers,  ///< the system provides no random numbers
};

/// Why a member serves nothing while KvServer::has_state() is false.
inline constexpr std::string_view kWaitsForState =
    "this member has no data yet, and waits for a snapshot from the leader";

/// How far a failed request had been processed.
enum class Stage : std::uint8_t { kQueued, kProposed };

struct RequestFailure {
  ServerError error;
  Stage stage = Stage::kQueued;  ///< kQueued: certainly not applied; kProposed: may still be applied
  std::string detail = {};       ///< additional explanation for the user, if there is any

  bool operator==(const RequestFailure&) const = default;
};

/// The remaining and the granted TTL of a lease, in seconds.
struct LeaseTtl {
  std::int64_t ttl = 0;
  std::int64_t granted = 0;

  bool operator==(const LeaseTtl&) const = default;
};
using LeaseDone = std::function<void(std::expected<LeaseTtl, ServerError>)>;

/// Counted since this member started.
struct LeaseCounts {
  std::uint64_t granted = 0;
  std::uint64_t revoked = 0;  ///< including expired ones
  std::uint64_t renewed = 0;  ///< by this member, while it was the leader
  std::uint64_t expired = 0;  ///< while this member was the leader
};

/// Additional properties of a write.
struct WriteOptions {
  /// The session of the write. Only for operations for which is_allowed_in_session() is true. If the write
  /// was applied before, whenever and through whichever member, the outcome is that of the first attempt. The
  /// quota is only checked when the command is applied.
  std::optional<SessionTag> session = std::nullopt;
  /// The user who sent the request. Permissions are checked when the command is applied. Not set while
  /// authentication is disabled, and for writes of the member itself.
  std::optional<Principal> principal = std::nullopt;
  /// Returns true once the client has gone. The write is then no longer proposed if it has to wait for a
  /// leader, or was lost with one. Called on any thread, and must not block. May be null.
  std::function<bool()> is_abandoned = nullptr;
  /// The caller reads Outcome::unread itself. Otherwise the result has all keys and values, however large.
  bool accepts_unread = false;
};

struct Credentials {
  std::string user;
  std::string password;
  std::string client;  ///< the client's address (rpc::ServerCall::peer)
  /// Returns true once the client has gone. Called on any thread, and must not block. May be null.
  std::function<bool()> is_abandoned = nullptr;
  /// When the client gives up.
  std::optional<std::chrono::steady_clock::time_point> deadline = std::nullopt;
};

/// Why an authentication failed: an error of the cluster, or a request that could not be completed.
using AuthRefusal = std::variant<KvError, RequestFailure>;
/// Receives the token.
using AuthenticateDone = std::function<void(std::expected<std::string, AuthRefusal>)>;
using HashDone = std::function<void(std::expected<std::string, ServerError>)>;
using PrincipalDone = std::function<void(std::optional<Principal>)>;

/// Counted since this member started.
struct AuthCounts {
  std::uint64_t failures = 0;  ///< wrong passwords, unknown users, too many attempts, and invalid tokens
  std::uint64_t tokens = 0;    ///< the number of valid tokens
};

using WriteDone = std::function<void(std::expected<Outcome, RequestFailure>)>;
using CompactionDone = std::function<void(std::expected<void, ServerError>)>;
/// On success, the text is empty, or says which deleted data has to remain for now, and until when.
using DefragmentDone = std::function<void(raft::Result<std::string>)>;
using TransferDone = std::function<void(std::expected<void, ServerError>)>;
using ReadDone = std::function<void(std::expected<ReadView, RequestFailure>)>;

/// The state of the cluster as this member knows it, without asking others.
struct ServerStatus {
  std::uint64_t cluster_id = 0;
  raft::NodeId member;
  std::optional<raft::NodeId> leader;
  raft::Term term;
  raft::Index commit;
  raft::Index applied;
  bool learner = false;
  std::uint32_t command_version =
      0;                     ///< the command version of the cluster (libkv/machine/command_version.h)
  bool diverged = false;     ///< the state of this member has diverged from that of a majority
  bool is_copy = false;      ///< its log was copied, and has not caught up yet (libraft/core/copied_log.h)
  bool is_reverted = false;  ///< see raft::CoreStatus
  raft::Index agreed_index;  ///< the last entry after which a majority had the same state as this member
  std::uint64_t leader_changes = 0;
  std::uint64_t heartbeats_late = 0;  ///< while this member was the leader
  std::uint64_t peer_losses = 0;      ///< see raft::Driver
  std::uint64_t proposals_pending = 0;
  std::uint64_t proposals_committed = 0;
  std::uint64_t proposals_applied = 0;
  std::uint64_t proposals_failed = 0;
  std::uint64_t proposals_repeated = 0;  ///< because they were lost when the leader changed
  std::uint64_t reads_failed = 0;        ///< linearizable reads that failed
  std::uint64_t conditions_begun = 0;
  /// The members in whose place a server waits that this one does not admit (libraft/cluster/admission.h).
  std::vector<raft::NodeId> not_admitted = {};
  bool is_peer_port_open =
      false;  ///< although clients need a login or a certificate, until the upgrade is confirmed
};

/// The fields that every response header contains (ETCD_API.md#response-headers).
struct Origin {
  std::uint64_t cluster_id = 0;
  raft::NodeId member;
  raft::Term term;  ///< of the last applied entry; ServerStatus has the current term
};

// The interfaces of a member, one for each subject. All are thread-safe. Callbacks run on the apply thread or
// on the thread that steps the replica. They must not block, and usually post the work to the thread of the
// client's connection.

/// The role of this member, and whether it may serve requests.
class ServerState {
 public:
  virtual ~ServerState() = default;

  /// Cheap, because every response needs it.
  [[nodiscard]] virtual Origin origin() const = 0;
  /// Like origin(), for data that was read at `revision`: it has all writes of the terms before this one.
  [[nodiscard]] virtual Origin origin_at(std::int64_t /*revision*/) const { return origin(); }
  /// Whether a leader is known. As cheap as one atomic load.
  [[nodiscard]] virtual bool has_leader() const = 0;
  /// Calls `done` when a leader is known, or when the last one has been lost for an election timeout.
  virtual void await_election(const std::function<void()>& done) { done(); }
  /// Calls `lost` once, if it still exists, when no new leader was found within an election timeout, or when
  /// the leader has answered no request for leases for two.
  virtual void on_leader_lost(const std::weak_ptr<const std::function<void()>>& /*lost*/) {}
  [[nodiscard]] virtual bool is_learner() const = 0;
  /// Whether the state of this member has diverged from that of a majority. local_view() must then not be
  /// served to clients. As cheap as one atomic load.
  [[nodiscard]] virtual bool has_diverged() const = 0;
  /// False until a new member has received its first snapshot. Its empty state is not that of the cluster, so
  /// nothing must be served from it. As cheap as one atomic load.
  [[nodiscard]] virtual bool has_state() const { return true; }
  [[nodiscard]] virtual ServerStatus status() const = 0;
  /// For the services of the API. If it is null, no client is ever sent to another member.
  [[nodiscard]] virtual ServingGate* gate() { return nullptr; }
};

/// Identifies users, and has their permissions.
class ServerAccess {
 public:
  virtual ~ServerAccess() = default;

  /// Whether authentication is enabled, as of the last applied entry. As cheap as one atomic load.
  [[nodiscard]] virtual bool auth_enabled() const = 0;
  /// Users and roles, as of the last applied entry.
  [[nodiscard]] virtual std::shared_ptr<const AuthTable> auth() const = 0;
  /// The current auth revision. It becomes part of the Principal of a user who is authenticated now.
  [[nodiscard]] virtual std::uint64_t auth_revision() const = 0;
  /// Returns the user of a token, as of the last applied entry, and extends the lifetime of the token. Does
  /// not block.
  [[nodiscard]] virtual std::optional<Principal> principal_of(std::string_view token) = 0;
  /// The same, but first waits until this member has applied the entry that made the token valid, or has
  /// caught up with the leader, up to request_timeout. Returns nullopt if the token is invalid.
  virtual void await_principal(std::string_view token, std::string_view client, PrincipalDone done) = 0;
};

/// Reads the applied state.
class ServerReads {
 public:
  virtual ~ServerReads() = default;

  /// Returns a view that contains all writes that any member has acknowledged before this call (ReadIndex,
  /// Raft section 8).
  virtual void read(ReadDone done) = 0;
  /// True if the next local_view() is as good as that of read() (raft::Driver::may_read_at_once).
  [[nodiscard]] virtual bool may_read_at_once() const { return false; }
  /// The state as of the last applied entry, for serializable reads.
  [[nodiscard]] virtual ReadView local_view() const = 0;
  /// The leases and the keys that are attached to them.
  [[nodiscard]] virtual const SharedLeaseTable& leases() const = 0;
};

/// Changes the state through the log.
class ServerWrites {
 public:
  virtual ~ServerWrites() = default;

  /// Replicates an operation, and returns its outcome when this member has applied it.
  virtual void write(Operation operation, WriteDone done, const WriteOptions& options = {}) = 0;
  /// Calls `done` when all records that were compacted before this call have been deleted from disk.
  virtual void await_compaction(CompactionDone done) = 0;
};

/// Reports changes of keys.
class ServerWatches {
 public:
  virtual ~ServerWatches() = default;

  /// Watches of the changes that this member applies.
  [[nodiscard]] virtual Watches& watches() = 0;
};

/// The expiry of leases, which the leader tracks.
class ServerLeaseTimes {
 public:
  virtual ~ServerLeaseTimes() = default;

  /// Renews a lease. The returned TTL is 0 if the lease does not exist. Forwarded to the leader.
  virtual void keep_alive(std::int64_t lease, LeaseDone done) = 0;
  /// Returns the remaining TTL of a lease, or -1 if it does not exist. Forwarded to the leader.
  virtual void time_to_live(std::int64_t lease, LeaseDone done) = 0;
  /// The IDs of all leases. On the leader, they are in the order in which they expire.
  [[nodiscard]] virtual std::vector<std::int64_t> lease_ids() const = 0;
  /// The minimum TTL of new leases, in seconds (ETCD_API.md#lease).
  [[nodiscard]] virtual std::int64_t lease_ttl_min() const = 0;
  [[nodiscard]] virtual LeaseCounts lease_counts() const = 0;
};

/// Verifies and hashes passwords.
class ServerLogins {
 public:
  virtual ~ServerLogins() = default;

  /// Verifies a password and returns a token that all members accept. Takes about 50 ms. Fails with
  /// kAuthNotEnabled, kAuthFailed, kNoPasswordUser or kNoSigningKey, and with kTooManyRequests if there were
  /// too many failed attempts for the user from the client's address.
  virtual void authenticate(Credentials credentials, AuthenticateDone done) = 0;
  /// Returns the hash of a password. Requires is_hashable (libkv/server/authentication/passwords.h).
  virtual void hash_password(std::string password, HashDone done) = 0;
  [[nodiscard]] virtual AuthCounts auth_counts() const = 0;
  /// Follows the enabling of authentication. If the peer ports need the members' keys to keep strangers out,
  /// and an unconfirmed upgrade is in the way, confirms it. Passes `done` what the administrator should know,
  /// if anything.
  virtual void close_peer_ports(const std::function<void(const std::string& warning)>& done) { done(""); }
};

/// Lists and changes the members.
class ServerMembership {
 public:
  virtual ~ServerMembership() = default;

  /// Like write(), for membership changes. Performs the checks that etcd makes before it proposes one
  /// (ETCD_API.md#cluster). A removal or a promotion is answered when the new configuration is committed.
  virtual void change_members(Operation operation, WriteDone done, const WriteOptions& options = {}) = 0;
  [[nodiscard]] virtual std::vector<MemberInfo> members() const = 0;
  /// Like read(), but also waits until no member that members() lacks is needed for a majority any more.
  virtual void read_members(const ReadDone& done) = 0;
};

/// The problems of the cluster and of this member.
class ServerHealth {
 public:
  virtual ~ServerHealth() = default;

  /// All active alarms. Does not block.
  [[nodiscard]] virtual std::vector<Alarm> alarms() const = 0;
  /// What is slow or broken at present. Does not block.
  [[nodiscard]] virtual std::vector<Condition> conditions() const { return {}; }
  /// Set while this member cannot serve. Does not block.
  [[nodiscard]] virtual std::optional<ServingOutage> serving_outage() const { return std::nullopt; }
};

/// Leadership transfers, upgrades, snapshots and disk space.
class ServerMaintenance {
 public:
  virtual ~ServerMaintenance() = default;

  /// Transfers leadership to `target`. Completed when this member knows that `target` is the leader.
  virtual void move_leader(raft::NodeId target, TransferDone done) = 0;
  /// If all members run a newer version, but the cluster does not use its commands yet: the operation that
  /// confirms the upgrade when it is written. Otherwise nullopt.
  [[nodiscard]] virtual std::optional<RaiseVersionOp> unconfirmed_upgrade() const = 0;
  /// The rows of this member's state as they are now, for a snapshot. Writes continue while they are read.
  /// Close them soon, because they keep replaced files on disk.
  [[nodiscard]] virtual std::unique_ptr<DatabaseSnapshot> open_rows() const = 0;
  /// Releases the disk space of deleted data, while requests are served normally, and then calls `done`.
  virtual void reclaim(std::function<void()> done) = 0;
  /// The same, with the result.
  virtual void defragment(const DefragmentDone& done) {
    reclaim([done] { done({}); });
  }
  [[nodiscard]] virtual std::uint64_t bytes_on_disk() const = 0;
  [[nodiscard]] virtual std::uint64_t bytes_in_use() const = 0;
};

/// A whole member, for programs. replica_server.cc implements it. The services of the API use only its parts.
class KvServer : public ServerState,
                 public ServerAccess,
                 public ServerReads,
                 public ServerWrites,
                 public ServerWatches,
                 public ServerLeaseTimes,
                 public ServerLogins,
                 public ServerMembership,
                 public ServerHealth,
                 public ServerMaintenance {
 public:
  void read_members(const ReadDone& done) override { read(done); }
};

}  // namespace kv
