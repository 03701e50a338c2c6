// Carries out the stages of a member (stage.h): it finds out which member this is, opens the peer port,
// answers servers that want to join, finds the other members, and notices when it must stop or repair itself.
// Node and kvd derive from it and add their storage. It uses only the machine in ClusterConfig, so the
// simulator runs it as well.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/cluster/config.h"
#include "libraft/cluster/context.h"
#include "libraft/cluster/member_list.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/cluster/peers.h"
#include "libraft/directory/member_directory.h"
#include "libraft/disk/descriptor_wait.h"
#include "libraft/export.h"
#include "libraft/lifecycle/bootstrap.h"
#include "libraft/lifecycle/bootstrap_protocol.h"
#include "libraft/lifecycle/repairs.h"
#include "libraft/lifecycle/stage.h"

namespace raft {

/// Returns kMismatch if former peers have stopped this member, because it had bootstrapped a second cluster.
RAFT_EXPORT Result<void> check_former_cluster(const MemberDirectory& directory);

/// Makes the directory that of this member, and checks that it may open or create its log there.
RAFT_EXPORT Result<void> claim_directory(const MemberDirectory& directory, const Identity& identity);

/// Follows claim_directory(), once the log and the state are open: checks that they belong together, and
/// records this start in both.
RAFT_EXPORT Result<void> accept_parts(const MemberDirectory& directory, const Identity& identity,
                                      const OpenedParts& opened, std::uint64_t random);

/// With lease reads, a member promises the leader not to vote for an election timeout. If the last start
/// promised more than this one does, waits until that has passed. Records the promise of this start.
Result<void> keep_earlier_promise(const ClusterConfig& config);

/// One attempt to run a member. Whenever the life cycle returns to Stage::kPreparing, or goes to
/// Stage::kRepairing, a new object takes over, so that nothing that the last attempt has opened stays open.
///
/// Used by one thread at a time. A derived class must stop its replica and the transport in its destructor.
class RAFT_EXPORT Participant {
 public:
  using Clock = std::chrono::steady_clock;
  /// Destroys the previous participant, if there is one, and returns a new one, which will begin with the
  /// given stage. The caller of start() owns them.
  using Renew = std::function<Participant&(Stage)>;

  /// Goes through the stages until the last participant that `renew` has returned is running. With an empty
  /// or damaged directory, it waits for other members until `stop` is requested, unless defers_waiting().
  static Result<void> start(const Renew& renew, const std::stop_token& stop);

  virtual ~Participant() = default;
  Participant(const Participant&) = delete;
  Participant& operator=(const Participant&) = delete;
  Participant(Participant&&) = delete;
  Participant& operator=(Participant&&) = delete;

  [[nodiscard]] Stage stage() const { return history_.life_cycle.stage; }
  /// Whether the member must be stopped and started again, which sets data aside. That happens when another
  /// member has replaced this one, or a repair is due.
  [[nodiscard]] bool must_restart() const { return is_running_ && stage() == Stage::kPreparing; }

  /// Whether this member has learned that it was removed from the cluster. Thread-safe.
  [[nodiscard]] bool is_removed() const {
    return is_running_ && (removed_ || replica_->was_removed(list_.self));
  }
  /// The error with which the replica has stopped, or null. Thread-safe.
  [[nodiscard]] const Error* failure() const { return has_failed_ ? &failure_ : nullptr; }
  /// Only from start_replica() on.
  [[nodiscard]] PeerTransport& transport() const { return *transport_; }

  [[nodiscard]] const Repairs& repairs() const { return repairs_; }

  /// Lets the databases wait for a free file descriptor. The owner resumes it after the start, and suspends
  /// it before a stop.
  [[nodiscard]] const std::shared_ptr<DescriptorWait>& descriptor_wait() const { return descriptor_wait_; }

  /// `wake` is called by any thread when maintain() has new work. Only before the start.
  void set_wake(std::function<void()> wake) { wake_ = std::move(wake); }
  /// Whether maintain() has nothing under way. It is then needed only after wake(), and once in
  /// Peers::kLookupInterval.
  [[nodiscard]] bool is_settled() const;

 protected:
  /// `waiting` is told what a start waits for.
  Participant(LogSink log, WaitingSink waiting) : log_(std::move(log)), waiting_(std::move(waiting)) {}

  /// Completes a start that has returned early because of defers_waiting().
  Result<void> finish_start(const std::stop_token& stop);
  /// Must be called a few times a second after the start, unless is_settled(). After an error, or once
  /// must_restart(), the member must be stopped. `stop` ends a wait for the members that a repair needs.
  Result<void> maintain(const std::stop_token& stop = {});
  /// The part of it that tells whether the next start will find what was written.
  Result<void> check_directory() const;
  /// Only after the replica has stopped.
  void stop_transport();

  /// The replica has stopped. Called once, by any thread.
  void on_failure(const Error& error);
  /// For PeerDirectory::PeersChanged.
  void connect(const std::vector<MemberInfo>& peers) {
    peers_->connect(peers);
    wake();
  }
  void wake() const { wake_(); }

  [[nodiscard]] const ClusterConfig& cluster_config() const { return config_; }
  [[nodiscard]] const LogSink& log() const { return log_; }
  [[nodiscard]] Repairs& repair_steps() { return repairs_; }
  /// As known at the start.
  [[nodiscard]] const MemberList& list() const { return list_; }
  /// Whether it is known who has bootstrapped the cluster. It is not after a restore.
  [[nodiscard]] bool knows_bootstrappers() const { return !bootstrappers_.empty(); }
  /// The initial members that took no part in the bootstrap.
  [[nodiscard]] std::vector<NodeId> late_members() const;
  /// The public key that this member has at its next start too, or an empty string. Only from start_replica()
  /// on.
  [[nodiscard]] std::string stored_key() const { return key_ && !unstored_secret_ ? key_->public_key() : ""; }
  /// Whether start_replica() has succeeded. Thread-safe.
  [[nodiscard]] bool is_running() const { return is_running_; }
  /// The program has recorded that the next start sets data aside.
  void restart() { static_cast<void>(advance(Finding::kMustRestart)); }
  /// Says what the last check of the files has found. The member stays in service, and maintain() orders a
  /// repair as soon as the other members allow it. These two are thread-safe.
  void set_damage(std::optional<Damage> damage);
  [[nodiscard]] std::optional<Damage> damage() const;
  /// For DriverParts::copy_caught_up.
  [[nodiscard]] std::function<void()> on_copy_caught_up();
  /// Whether the log is a copy that has not caught up with a leader yet.
  [[nodiscard]] bool is_copy() const { return is_copy_ && !has_copy_caught_up_; }
  /// A member of the cluster that this one does not know, although it is the only voter and should know
  /// all.
  [[nodiscard]] std::optional<NodeId> forgotten_member() const;
  /// Whether former peers have called this member, which has bootstrapped alone. It is about to give way.
  [[nodiscard]] bool has_former_cluster() const { return former_cluster_ != 0; }
  /// For DriverParts::sole_voter_wait.
  [[nodiscard]] std::chrono::milliseconds sole_voter_wait() const;
  /// The name of a file that no longer applies after a recovery or a replacement.
  [[nodiscard]] std::string own_file(const char* prefix) const;

 private:
  /// What one participant passes on to the next.
  struct History {
    LifeCycle life_cycle;
    Error error{};                 ///< the last one
    std::optional<Damage> damage;  ///< its cause
  };

  // What the program does in the stages of a start, in their order.

  /// Stage::kPreparing. Returns the part of the situation that is known by then.
  virtual Result<Situation> prepare() = 0;
  /// Stage::kImporting, kRecovering and kRestoring, which make the directory that of a new cluster.
  virtual Result<Finding> create_cluster(const std::stop_token& /*stop*/) { return Finding::kDone; }
  /// The beginning of Stage::kIdentifying.
  virtual ClusterConfig configure() = 0;
  /// If true, start() returns when an empty directory would make it wait for other members.
  [[nodiscard]] virtual bool defers_waiting() const { return false; }
  /// Checks that the settings are those of the member that owns the directory. Returns that member as it is
  /// if the directory has no file `founding`.
  virtual Result<MemberList> check_owner(const Identity& owner) = 0;
  /// The beginning of Stage::kOpening: list() is known, and nothing is open yet.
  virtual Result<void> on_identified() { return {}; }
  /// Calls claim_directory(), opens the log and the state with repair_steps(), and calls accept_parts().
  /// `is_new` says that a Bootstrap has just ended.
  virtual Result<void> open_storage(bool is_new) = 0;
  /// Whether the settings have new peer URLs for this member.
  [[nodiscard]] virtual bool has_new_urls() const { return false; }
  /// The result must be valid until the transport has stopped.
  virtual Result<RunningReplica*> start_replica() = 0;

  /// Returns the damage that has made a stage of the start fail with `error`, if that is the cause.
  virtual std::optional<Damage> find_damage_at_start(const Error& error) = 0;
  /// Stage::kRepairing. Calls order_repair(), and returns kMustRestart, kTooFewPeers or the error of
  /// `damage`.
  virtual Result<Finding> repair_at_start(const Damage& damage, const std::stop_token& stop) = 0;

  // What the program does while the member runs.

  /// Returns the damage that has caused an error which would stop the member, if there is any.
  virtual std::optional<Damage> find_damage_behind(const Error& error) = 0;
  /// Whether the state may still lack writes that were acknowledged before this start.
  [[nodiscard]] virtual bool is_replaying_log() const { return false; }
  /// This member lists only itself and has lost its disk, and its former peers at `urls` are calling it. If
  /// it has acknowledged no write, stops its replica, records that the next start joins them, and returns
  /// true.
  virtual Result<bool> order_rejoin(const std::vector<std::string>& /*urls*/) { return false; }
  /// Calls order_repair(). If it succeeds, the member restarts.
  virtual Result<void> request_repair(const RepairRequest& request) {
    return order_repair(config_, request, log_);
  }
  /// Called when the reason for which that fails has changed.
  virtual void on_repair_refused(const Error& refusal, const Damage& /*damage*/) {
    log_refused_repair(log_, refusal);
  }

  /// Returns what precedes the list of members in the response to a request that the program has defined.
  /// Called by any thread.
  [[nodiscard]] virtual std::string respond(PeerRequest /*request*/) const { return ""; }

  /// Describes this member's files for a peer that wants to repair itself. Called by any thread.
  [[nodiscard]] virtual Soundness soundness() const = 0;
  /// Whether a repair is complete: the state is known to be correct, and the member is a voter again.
  [[nodiscard]] virtual bool is_whole() const = 0;

  Result<void> run_stages(bool may_defer, const std::stop_token& stop);
  Result<Finding> run_stage(bool may_defer, const std::stop_token& stop);
  Result<void> advance(const Result<Finding>& finding);
  Result<Finding> identify();
  Result<Finding> bootstrap(bool may_defer, const std::stop_token& stop);
  Result<Finding> join(const std::stop_token& stop);
  Result<Finding> open_and_run();
  Result<Finding> keep_running();
  bool repair_if_due(const std::stop_token& stop);
  bool try_repair(RepairRequest request);
  void complete_repair();
  Result<void> open_peer_port();
  [[nodiscard]] Admission& admission() const;
  void ask_at_addresses(const std::vector<MemberInfo>& known);
  Result<void> load_key();
  void store_key();
  std::optional<Refusal> check_peer(const PeerProof& peer);
  Result<bool> rejoin(const std::vector<std::string>& urls);
  Result<Finding> on_former_cluster();
  std::string respond_to_member_list_request(bool has_certificate, std::string_view bytes);
  std::string respond_to_bootstrap_request(const BootstrapRequest& request, bool has_certificate,
                                           std::string members);
  std::string respond_to_join_request(std::uint64_t nonce);
  [[nodiscard]] bool knows_members() const;
  void on_other_cluster(bool is_current, std::uint64_t cluster, NodeId wanted);
  Result<Finding> on_removed();
  void maintain_copy();
  void warn_if_reverted();
  Result<Finding> stop_as_outdated(NodeId forgotten);

  const LogSink log_;
  const WaitingSink waiting_;
  const std::shared_ptr<DescriptorWait> descriptor_wait_ = std::make_shared<DescriptorWait>();
  std::function<void()> wake_ = [] {};
  History history_;
  Situation situation_;
  ClusterConfig config_;
  MemberList list_;
  Bootstrappers bootstrappers_;
  std::optional<MemberKey> key_;
  std::optional<std::string> unstored_secret_;  // of key_, until its file is written
  RunningReplica* replica_ = nullptr;           // set before is_running_
  MemberDirectory::Inodes opened_;
  std::shared_ptr<void> held_directory_;  // until stop_transport()
  Repairs repairs_;
  Clock::time_point probation_end_;
  Clock::time_point next_repair_attempt_;
  Clock::time_point next_record_attempt_;     // of the end of a repair
  std::string refusal_;                       // of a repair, as last logged
  std::optional<std::uint64_t> check_nonce_;  // see RepairRequest
  std::optional<Clock::time_point>
      leaves_at_;  // after its removal, unless a member says whether it is replaced
  bool has_asked_leader_ = false;
  bool is_copy_ = false;         // MemberDirectory::copied_file() exists
  bool may_have_grown_ = false;  // the cluster may have more members than the files say
  Clock::time_point next_copy_warning_;

  // Set by other threads.
  Error failure_{};  // once, before has_failed_
  std::atomic<bool> has_failed_ = false;
  std::atomic<bool> removed_ = false;              // reported by a peer
  std::atomic<std::uint64_t> former_cluster_ = 0;  // whose members look for this one, which is alone
  Callers callers_;
  std::atomic<bool> is_running_ = false;
  std::atomic<bool> has_copy_caught_up_ = false;
  mutable std::mutex mutex_;                     // guards the following members
  std::map<std::uint64_t, bool> join_requests_;  // by nonce: whether the read for it has succeeded
  std::optional<Damage> damage_;

  std::optional<Bootstrap> bootstrap_;
  std::unique_ptr<PeerTransport> transport_;
  std::optional<Peers> peers_;
};

}  // namespace raft
