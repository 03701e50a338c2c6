// Adds the store to raft::Participant: the log, the database, the replica, and when clients may be served. It
// uses the clock, the disk and the network of Config::environment only, so the simulator runs it as well.
// member.cc adds what clients need.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "libkv/member/config.h"
#include "libkv/member/last_start.h"
#include "libkv/member/member.h"
#include "libkv/member/storage.h"
#include "libkv/server/replica_server.h"
#include "libraft/lifecycle/participant.h"

namespace kv::member {

/// The first step of every start: does what judge() says about the data directory, except for a move from
/// etcd, which needs the peers. Then completes `config`. Errors: kInvalidArgument, kMismatch, kCorruption,
/// and those of the disk.
raft::Result<void> prepare_start(Config& config, const raft::LogSink& log, const StartProgress& progress);

/// The steps of a start that concern the ports for clients, which the simulator does not have.
struct PortSteps {
  /// The directory has passed its checks, and the configuration is complete.
  std::function<raft::Result<void>()> prepared = [] { return raft::Result<void>(); };
  /// Fails if a port is in use. Called before a recovery changes anything.
  std::function<raft::Result<void>()> check = [] { return raft::Result<void>(); };
};

/// raft::Participant::start() starts it. Used by one thread at a time. The functions that Member has as well
/// are described there.
class KvParticipant final : public raft::Participant {
 public:
  /// The start completes `config`, which must outlive this object. No function may be null.
  KvParticipant(Config& config, raft::LogSink log, StartProgress progress, Adjustments adjust,
                PortSteps ports = {});
  ~KvParticipant() override { stop(); }

  /// Ends the threads of the replica and closes the connections. Only the destructor closes the databases.
  void stop();

  // The following functions require that the start has succeeded.

  raft::Result<void> tick();
  /// Whether clients may connect. Without a state, the server still rejects all their requests.
  [[nodiscard]] bool may_serve() const;
  /// Whether the cluster has this member's name and client URLs, according to the entries applied here.
  [[nodiscard]] bool published() const;
  /// Whether this is a learner that the leader will make a voter by itself.
  [[nodiscard]] bool awaits_promotion() const;
  [[nodiscard]] std::string status_line() const;
  [[nodiscard]] ReplicaServer& server() const { return *server_; }
  [[nodiscard]] Storage& storage() const { return *storage_; }
  [[nodiscard]] const DataDirectory& directory() const { return directory_; }
  using raft::Participant::check_directory;

 private:
  // raft::Participant. repair.cc has the functions about damage.
  raft::Result<raft::Situation> prepare() override;
  raft::Result<raft::Finding> create_cluster(const std::stop_token& stop) override;
  raft::ClusterConfig configure() override;
  raft::Result<MemberList> check_owner(const Identity& owner) override;
  raft::Result<void> on_identified() override;
  raft::Result<void> open_storage(bool is_new) override;
  bool has_new_urls() const override { return !last_start_.peer_urls.replaces.empty(); }
  raft::Result<raft::RunningReplica*> start_replica() override;
  std::optional<raft::Damage> find_damage_at_start(const raft::Error& error) override;
  raft::Result<raft::Finding> repair_at_start(const raft::Damage& damage,
                                              const std::stop_token& stop) override;
  std::optional<raft::Damage> find_damage_behind(const raft::Error& error) override;
  bool is_replaying_log() const override {
    return server_->status().applied < storage_->log().initial_state().last;
  }
  raft::Result<bool> order_rejoin(const std::vector<std::string>& urls) override;
  raft::Result<void> request_repair(const raft::RepairRequest& request) override;
  std::string respond(raft::PeerRequest request) const override;
  raft::Soundness soundness() const override;
  bool is_whole() const override;

  raft::Result<void> update_last_start(bool is_new);
  /// Warns once a minute while the cluster has a URL for this member whose scheme it does not listen on.
  void check_own_schemes(const std::vector<MemberInfo>& members, Clock::time_point now);
  raft::Result<void> order_checked_repair(raft::RepairRequest request);
  raft::Result<void> verify_log(raft::Index applied);
  void on_diverged();
  void write_last_start_file();
  void write_peers_if_due(Clock::time_point now);
  void publish(Clock::time_point now);
  [[nodiscard]] bool awaits_first_version() const;
  [[nodiscard]] std::string election_line() const;
  [[nodiscard]] std::string name_of(raft::NodeId id) const;
  [[nodiscard]] KvStateMachine& machine() const { return storage_->machine(); }

  Config& config_;
  const StartProgress progress_;
  const Adjustments adjust_;
  const PortSteps ports_;
  DataDirectory directory_ = config_.directory();  // resolved by configure()
  std::string restore_response_;                   // for restored members that are still at their first start
  LastStart last_start_;                           // content of the file last-start
  Clock::time_point next_scheme_warning_;
  Clock::time_point serve_deadline_;
  Clock::time_point next_publish_;
  std::optional<Clock::time_point> peers_retry_;  // set after a failed write of the file former-peers
  std::chrono::seconds publish_interval_;
  bool was_diverged_ = false;  // before this start

  // Set by other threads.
  std::atomic<bool> peer_urls_updated_ = false;  // the cluster has the new peer URLs
  std::atomic<bool> have_peers_changed_ = false;
  std::atomic<bool> must_note_history_ = false;  // see KeptHistory
  std::atomic<bool> has_diverged_ = false;       // until on_diverged() has run

  std::unique_ptr<Storage> storage_;
  std::unique_ptr<ReplicaServer> server_;
};

}  // namespace kv::member
