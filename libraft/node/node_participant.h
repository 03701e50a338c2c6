// Adds to a Participant what a Node stores and runs: the log, the state machine, and the driver.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/cluster/check_requests.h"
#include "libraft/cluster/context.h"
#include "libraft/cluster/membership_manager.h"
#include "libraft/lifecycle/participant.h"
#include "libraft/node/node.h"
#include "libraft/node/node_directory.h"
#include "libraft/node/node_state_machine.h"
#include "libraft/node/pending_requests.h"
#include "libraft/replica/proposed_writes.h"

namespace raft {

/// Returns the error for the requests of a node that has stopped. It is never kUnavailable, which invites a
/// program to try again.
[[nodiscard]] Error final_error(Error error);

/// The machine that a node runs on. The simulator replaces it.
struct NodeEnvironment {
  static NodeEnvironment of_this_machine();

  decltype(ClusterConfig::sleep) sleep;
  decltype(ClusterConfig::random) random;
  decltype(ClusterConfig::transport) transport;
  decltype(ClusterConfig::member_list_client) member_list_client;
  leveldb::Env* disk = nullptr;  ///< not owned; null: the file system
  bool has_threads = true;       ///< see DriverParts
};

/// NodeRun derives from this class, and starts and maintains it in real time. The public functions
/// are thread-safe.
class NodeParticipant : public Participant, public RunningReplica {
 public:
  NodeParticipant(NodeOptions options, ProgramState state,
                  NodeEnvironment environment = NodeEnvironment::of_this_machine(),
                  std::shared_ptr<Driver> driver = make_driver());
  ~NodeParticipant() override;

  /// Returns a driver that one participant after the other can use.
  static std::shared_ptr<Driver> make_driver();

  // These requests wait until the start is complete, but not longer than the request timeout.
  void propose_command(std::string_view command, Node::Done done);
  void propose_change(MemberCommand command, Node::Done done);
  void request_read(Node::Done done);
  void read_state(std::function<std::string()> reader, Node::Done done);

  /// The members, as far as they are known. Before there is a state, those that the start has found.
  [[nodiscard]] std::vector<MemberInfo> known_members() const;
  [[nodiscard]] const NodeOptions& options() const { return options_; }
  [[nodiscard]] Driver& driver() { return *driver_; }
  /// The following two functions require that a request has succeeded.
  [[nodiscard]] const NodeStateMachine& machine() const { return *machine_; }
  [[nodiscard]] MembershipManager& membership() override { return *membership_; }

 protected:
  /// Follows Participant::start(). Completes the start if that has deferred a wait, and admits requests.
  Result<void> open(const std::stop_token& stop);
  /// Verifies the log and the identity of a node that is open. If they are damaged, maintain() orders a
  /// repair.
  std::optional<Damage> check_log();
  /// The state of the program is sound, so the file `state` needs no other member.
  void save_state_if_damaged();
  /// Whether another member waits for check_log().
  [[nodiscard]] bool is_check_requested() const { return check_requests_.needs_check(); }
  [[nodiscard]] bool is_open() const { return is_open_; }
  [[nodiscard]] bool holds_requests() const { return is_holding_; }
  void check_held_requests();
  /// Fails all requests, also later ones, and stops the driver and the transport.
  void close(const Error& why);

 private:
  /// Passes the request with this number to the driver, and returns whether that has room for it.
  using Submit = std::function<bool(std::uint64_t number)>;

  // Participant
  Result<Situation> prepare() override;
  ClusterConfig configure() override;
  Result<MemberList> check_owner(const Identity& owner) override;
  Result<void> open_storage(bool is_new) override;
  Result<RunningReplica*> start_replica() override;
  std::optional<Damage> find_damage_at_start(const Error& error) override;
  Result<Finding> repair_at_start(const Damage& found, const std::stop_token& stop) override;
  std::optional<Damage> find_damage_behind(const Error& error) override;
  void on_repair_refused(const Error& refusal, const Damage& found) override;
  Soundness soundness() const override;
  bool is_whole() const override;

  // RunningReplica
  void receive(NodeId from, std::vector<Message> messages) override;
  void disconnected(NodeId peer) override;
  bool was_removed(NodeId id) const override;
  bool has_data() const override;
  bool has_applied_all() const override { return driver_->backlog() == 0; }
  CoreStatus core_status() const override { return driver_->status(); }
  bool request_check(std::uint64_t nonce) override;
  std::vector<MemberInfo> members() const override;
  Configuration configuration() const override { return machine_->configuration(); }
  bool has_leader() const override { return driver_->status().leader.has_value(); }
  void read(std::function<void(bool)> done) override;
  NodeId self() const override { return list().self; }
  std::vector<NodeId> removed_members() const override;
  bool inherits_urls() const override { return true; }
  std::string objection_to(const MemberChange& /*change*/, const MemberInfo& /*lost*/) const override {
    return "";
  }
  bool is_leader() const override { return driver_->status().role == RoleName::kLeader; }
  bool connected(NodeId member) const override { return transport().connected(member); }
  void propose(const MemberChange& change, std::function<void()> done) override;
  void send_urls(NodeId to, const std::vector<std::string>& urls) override;
  void report(LogLevel level, std::string_view event, const LogFields& fields) const override {
    log_event(log(), level, event, fields);
  }

  [[nodiscard]] std::vector<MemberInfo> initial_members() const;
  Result<OpenedParts> check_stored_state();
  Result<void> keep_replaced_state();
  [[nodiscard]] DriverEvents events();
  void on_members_changed();
  void request(Submit submit, Node::Done done);
  void release_requests();
  /// Returns false if the command is refused.
  bool enqueue(std::uint64_t number, std::string command, ProposalLane lane);
  template <class Change>
  void update_proposals(Change change);
  void on_batch_applied(std::span<const CommandResult> results, Term term);
  void on_state_loaded(Term term);
  void reject(std::uint64_t number);

  const NodeOptions options_;
  const NodeEnvironment environment_;
  const std::vector<MemberInfo> listed_;  // in the options
  const ProgramState state_;
  const std::shared_ptr<const NodeDirectory> directory_;  // shared with the ClusterConfig
  const std::uint64_t run_;                               // different for each start of each member
  PendingRequests requests_{options_.request_timeout};
  std::mutex proposals_mutex_;  // guards proposals_
  ProposedWrites proposals_{{.timeout = options_.request_timeout, .keeps_order = true}};

  std::string initial_data_;        // describes it, if the state has any
  MemberDirectory::Inodes inodes_;  // when the storage was opened
  CheckRequests check_requests_;
  bool has_logged_fallback_ = false;              // from O_DIRECT
  std::atomic<std::size_t> waiting_readers_ = 0;  // of read_state()
  std::atomic<bool> is_open_ = false;
  std::atomic<bool> is_holding_ = true;
  std::mutex held_mutex_;  // guards the following member, and changes of is_holding_
  std::deque<std::pair<std::uint64_t, Submit>> held_;  // at most ReplicaOptions::held_proposals_max

  std::unique_ptr<leveldb::Env> env_;
  std::unique_ptr<LogStore> log_store_;
  std::unique_ptr<NodeStateMachine> machine_;
  std::optional<MembershipManager> membership_;
  const std::shared_ptr<Driver> driver_;  // shared with the Node, which hands it out
};

}  // namespace raft
