// The part of a member that takes part in the cluster: it finds out which member this is, opens its data and
// its peer port, runs the replica, and notices when it must stop. It uses the clock, the disk and the network
// of Config::environment only, so the simulator runs it as well. member.cc adds what clients need.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>

#include "libkv/member/config.h"
#include "libkv/member/last_start.h"
#include "libkv/member/member.h"
#include "libkv/member/peers.h"
#include "libkv/member/storage.h"
#include "libraft/founding/founding.h"

namespace kv::member {

/// The first step of every start: sets old data aside if that was ordered, and completes `config`. Errors:
/// kInvalidArgument, kMismatch (former peers have stopped this member), and those of the disk.
raft::Result<void> prepare_start(Config& config);

/// Used by one thread at a time. The functions that Member has as well are described there.
class Participant {
 public:
  /// `config` must have passed prepare_start(), and exist longer than this object. No function may be null.
  Participant(const Config& config, raft::LogSink log, StartProgress progress, Adjustments adjust);
  ~Participant() { stop(); }
  Participant(const Participant&) = delete;
  Participant& operator=(const Participant&) = delete;
  Participant(Participant&&) = delete;
  Participant& operator=(Participant&&) = delete;

  raft::Result<void> start(const std::stop_token& stop);
  /// Ends the threads of the replica and closes the connections. Only the destructor closes the databases.
  void stop();

  // The following functions require that start() has succeeded.

  raft::Result<void> tick();
  [[nodiscard]] bool must_restart();
  /// Whether this member has learned that it was removed from the cluster.
  [[nodiscard]] bool is_removed() const {
    return removed_.load(std::memory_order_relaxed) || server_->removed();
  }
  /// Whether clients may connect. Without a state, the server still rejects all their requests.
  [[nodiscard]] bool may_serve() const;
  /// Whether the cluster has this member's name and client URLs, according to the entries applied here.
  [[nodiscard]] bool published() const;
  [[nodiscard]] std::string status_line() const;
  /// The error with which the replica has stopped, or null.
  [[nodiscard]] const raft::Error* failure() const { return has_failed_ ? &failure_ : nullptr; }
  [[nodiscard]] ReplicaServer& server() const { return *server_; }
  [[nodiscard]] Storage& storage() const { return *storage_; }
  [[nodiscard]] const Peers& peers() const { return *peers_; }

 private:
  using Clock = std::chrono::steady_clock;

  // The steps of start(), in this order.
  raft::Result<void> bind_peer_port();
  raft::Result<void> update_last_start(bool is_new);
  raft::Result<void> start_replica();

  std::string respond_to_member_list_request(std::string_view bytes);
  std::string respond_to_join_request(std::uint64_t nonce);
  [[nodiscard]] bool is_current_leader() const;
  void on_other_cluster(bool is_leader, std::uint64_t cluster, raft::NodeId wanted);
  void on_diverged();
  raft::Result<void> on_removed();
  void write_last_start_file();
  void publish(Clock::time_point now);
  [[nodiscard]] std::string own_file(const char* prefix) const;
  [[nodiscard]] std::string election_line() const;
  [[nodiscard]] std::string name_of(raft::NodeId id) const;
  [[nodiscard]] KvStateMachine& machine() const { return storage_->machine(); }

  const Config& config_;
  const raft::LogSink log_;
  const StartProgress progress_;
  const Adjustments adjust_;
  const DataDirectory directory_ = config_.directory();
  MemberList list_;          // as known at the start
  raft::Founders founders_;  // of the cluster; empty if they are not known
  LastStart last_start_;     // content of the file last-start
  Clock::time_point probation_end_;
  Clock::time_point serve_deadline_;
  Clock::time_point next_publish_;
  std::chrono::seconds publish_interval_;
  bool was_diverged_ = false;  // before this start
  bool is_replaced_ = false;   // the next start sets the data aside

  // Set by other threads.
  raft::Error failure_;  // once, before has_failed_
  std::atomic<bool> has_failed_ = false;
  std::atomic<bool> removed_ = false;              // reported by a peer
  std::atomic<bool> peer_urls_updated_ = false;    // the cluster has the new peer URLs
  std::atomic<std::uint64_t> former_cluster_ = 0;  // whose members look for this one, which is alone
  std::atomic<bool> is_running_ = false;           // server_ is set
  std::atomic<bool> has_diverged_ = false;         // until on_diverged() has run
  std::mutex mutex_;                               // guards the following member
  std::map<std::uint64_t, bool> join_requests_;    // by nonce: whether the read for it has succeeded

  std::unique_ptr<Storage> storage_;
  std::unique_ptr<raft::PeerTransport> transport_;
  std::optional<Peers> peers_;
  std::unique_ptr<ReplicaServer> server_;
};

}  // namespace kv::member
