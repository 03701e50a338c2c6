// The part of a member that takes part in the cluster: it finds out which member this is, opens the peer
// port, answers servers that want to join, finds the other members, and notices when it must stop. Node and
// kvd derive from it and add their storage. It uses only the machine in ClusterConfig, so the simulator runs
// it as well.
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

/// Used by one thread at a time. A derived class must stop its replica and the transport in its destructor.
class RAFT_EXPORT Participant {
 public:
  using Clock = std::chrono::steady_clock;

  virtual ~Participant() = default;
  Participant(const Participant&) = delete;
  Participant& operator=(const Participant&) = delete;
  Participant(Participant&&) = delete;
  Participant& operator=(Participant&&) = delete;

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

  /// The part of a start that waits for nobody.
  Result<void> begin_start(ClusterConfig config);
  /// The rest of it. With an empty directory, it waits for other members until `stop` is requested.
  Result<void> finish_start(const std::stop_token& stop);
  /// Must be called a few times a second after the start, unless is_settled(). After an error, or once
  /// is_replaced(), the member must be stopped.
  Result<void> maintain();
  /// The part of it that tells whether the next start will find what was written.
  Result<void> check_directory() const;
  /// Only after the replica has stopped.
  void stop_transport();
  /// Releases the peer port after a start has failed.
  void close_peer_port();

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
  /// Whether start_replica() has succeeded. Thread-safe.
  [[nodiscard]] bool is_running() const { return is_running_; }
  /// Whether the next start sets data aside, because another member has replaced this one or a repair is due.
  [[nodiscard]] bool is_replaced() const { return is_replaced_; }
  /// The program has ordered that itself.
  void set_replaced() { is_replaced_ = true; }
  /// For DriverParts::copy_caught_up.
  [[nodiscard]] std::function<void()> on_copy_caught_up();
  /// Whether the log is a copy that has not caught up with a leader yet.
  [[nodiscard]] bool is_copy() const { return is_copy_ && !has_copy_caught_up_; }
  /// The name of a file that no longer applies after a recovery or a replacement.
  [[nodiscard]] std::string own_file(const char* prefix) const;

 private:
  // The steps of a start, in this order.

  /// Checks that the settings are those of the member that owns the directory. Returns that member as it is
  /// if the directory has no file `founding`.
  virtual Result<MemberList> check_owner(const Identity& owner) = 0;
  /// list() is known, and nothing is open yet.
  virtual Result<void> on_identified() { return {}; }
  /// Calls claim_directory(), opens the log and the state with repair_steps(), and calls accept_parts().
  /// `is_new` says that a Bootstrap has just ended.
  virtual Result<void> open_storage(bool is_new) = 0;
  /// Whether the settings have new peer URLs for this member.
  [[nodiscard]] virtual bool has_new_urls() const { return false; }
  /// The result must be valid until the transport has stopped.
  virtual Result<RunningReplica*> start_replica() = 0;

  /// Returns what precedes the list of members in the response to a request that the program has defined.
  /// Called by any thread.
  [[nodiscard]] virtual std::string respond(PeerRequest /*request*/) const { return ""; }

  /// Describes this member's files for a peer that wants to repair itself. Called by any thread.
  [[nodiscard]] virtual Soundness soundness() const = 0;
  /// Whether a repair is complete: the state is known to be correct, and the member is a voter again.
  [[nodiscard]] virtual bool is_whole() const = 0;

  Result<MemberList> find_member_list(const std::stop_token& stop);
  Result<void> open_peer_port();
  std::string respond_to_member_list_request(std::string_view bytes);
  std::string respond_to_bootstrap_request(const BootstrapRequest& request, std::string members);
  std::string respond_to_join_request(std::uint64_t nonce);
  [[nodiscard]] bool knows_members() const;
  void on_other_cluster(bool is_current, std::uint64_t cluster, NodeId wanted);
  Result<void> on_removed();
  void maintain_copy();

  const LogSink log_;
  const WaitingSink waiting_;
  const std::shared_ptr<DescriptorWait> descriptor_wait_ = std::make_shared<DescriptorWait>();
  std::function<void()> wake_ = [] {};
  ClusterConfig config_;
  MemberList list_;
  Bootstrappers bootstrappers_;
  RunningReplica* replica_ = nullptr;  // set before is_running_
  MemberDirectory::Inodes opened_;
  std::shared_ptr<void> held_directory_;  // until stop_transport()
  Repairs repairs_;
  Clock::time_point probation_end_;
  bool is_replaced_ = false;
  bool has_asked_leader_ = false;
  bool is_copy_ = false;  // MemberDirectory::copied_file() exists
  Clock::time_point next_copy_warning_;

  // Set by other threads.
  Error failure_{};  // once, before has_failed_
  std::atomic<bool> has_failed_ = false;
  std::atomic<bool> removed_ = false;              // reported by a peer
  std::atomic<std::uint64_t> former_cluster_ = 0;  // whose members look for this one, which is alone
  std::atomic<bool> is_running_ = false;
  std::atomic<bool> has_copy_caught_up_ = false;
  std::mutex mutex_;                             // guards the following member
  std::map<std::uint64_t, bool> join_requests_;  // by nonce: whether the read for it has succeeded

  std::optional<Bootstrap> bootstrap_;
  std::unique_ptr<PeerTransport> transport_;
  std::optional<Peers> peers_;
};

}  // namespace raft
