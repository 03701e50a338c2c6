// A simulated machine with a disk and a clock. Its process runs the production code of a member
// (libkv/member/participant.h), whose main thread is a fiber. A Node does the work of the other threads.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "libkv/member/participant.h"
#include "tests/sim/cluster/disk.h"
#include "tests/sim/cluster/fiber.h"
#include "tests/sim/cluster/node.h"
#include "tests/sim/cluster/peer_port.h"

namespace sim {

/// Not thread-safe.
class Server {
 public:
  using Disk = sim::Disk;

  struct Events {
    /// Adds to the settings how the other members are found. Called at each start.
    std::function<void(kv::member::Config&)> configure;
    /// The process is about to run this member. It must call set_member(), or the replica does nothing.
    std::function<void(std::uint64_t cluster, raft::NodeId member)> identified;
    std::function<void()> started;
    /// The process has failed although its disk had no fault, or must restart because its member was
    /// replaced. It must be stopped.
    std::function<void(const raft::Error&)> failed;
    std::function<void()> replaced;
    std::function<void()> repaired = [] {};
    /// Returns the server with this host name, or null.
    std::function<Server*(const std::string&)> find;
  };

  /// The host has the name_of() `number`.
  Server(raft::NodeId number, const SimContext& context, Events events);
  ~Server() { end_process(); }
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;
  Server(Server&&) = delete;
  Server& operator=(Server&&) = delete;

  /// Writes a data directory for an initial member of a cluster that has no founders, as a restore does. Some
  /// get the flat layout, which their first start converts.
  void create_directory(const kv::member::MemberList& list);
  /// Starts the process if there is none.
  void start();
  /// The same after a while, unless the process is ended before.
  void start_later();
  /// No process starts before this time, as on a machine that is slow to boot.
  void boot_at(Micros time) { boots_at_ = time; }
  /// Until this time, its requests to the peer ports of other servers fail with an error of this cause.
  void fail_requests_until(Micros time, raft::Cause cause) {
    requests_fail_until_ = time;
    request_failure_ = cause;
  }
  /// Ends the process immediately, and cuts the power of the disk.
  void end_process();
  /// The same, but the disk works again.
  void stop(bool power_loss);
  /// Puts another disk in the place of the present one, which is returned. There must be no process.
  std::unique_ptr<Disk> replace_disk(std::unique_ptr<Disk> disk);

  /// Changes the host in its peer URL. There must be no process.
  void move_to(const std::string& host);
  /// From the next start on, it supports the newest commands.
  void upgrade() { is_upgraded_ = true; }
  [[nodiscard]] const std::string& host() const { return settings_.listen_peer_urls.front().host; }
  /// Gives this new server the name and the data of `original`. It keeps its own address.
  void clone(const Server& original, Node& member);
  /// The replica has stopped with this error, although the disk had no fault.
  void report(const raft::Error& error) { events_.failed(error); }

  /// The member whose data is on the disk, or will be; may be null.
  [[nodiscard]] Node* member() const { return member_; }
  void set_member(Node* member);
  [[nodiscard]] raft::NodeId last_member() const { return is_clone_ ? member_->self() : address_; }
  /// In the network: the ID of its last member, unless this is a clone.
  [[nodiscard]] raft::NodeId address() const { return address_; }
  void set_address(raft::NodeId address) { address_ = address; }
  [[nodiscard]] const kv::member::Config& settings() const { return settings_; }
  /// With which the process was started.
  [[nodiscard]] const kv::member::Config& config() const { return config_; }
  [[nodiscard]] Disk& disk() const { return *disk_; }
  [[nodiscard]] ProcessClock& clock() { return clock_; }
  [[nodiscard]] const SimContext& context() const { return context_; }
  [[nodiscard]] Server* find(const std::string& host) const { return events_.find(host); }

  /// Null if there is no process.
  [[nodiscard]] const kv::member::KvParticipant* participant() const { return participant_.get(); }
  /// Changes whenever a process ends, and is never 0.
  [[nodiscard]] std::uint64_t process() const { return process_; }
  [[nodiscard]] bool is_paused() const { return member_ != nullptr && member_->is_paused(); }
  /// Null unless the peer port is open.
  [[nodiscard]] PeerPort* port() const { return port_; }
  void set_port(PeerPort* port) { port_ = port; }
  /// Only for the main thread: waits for `duration`, or until wake() is called.
  void sleep(std::chrono::nanoseconds duration);
  void wake() { resume_after(1); }

 private:
  class IdleRunner;

  [[nodiscard]] kv::member::Adjustments adjustments();
  void adjust(kv::ReplicaServerOptions& options, kv::ReplicaServerParts& parts);
  void on_log_event(std::string_view event, const raft::LogFields& fields);
  void create_participant();
  raft::Result<void> start_member();
  void resume_after(Micros delay);
  void resume();
  void on_main_thread_idle();
  void tick_later();

  const SimContext context_;
  const Events events_;
  Random random_;
  ProcessClock clock_;
  std::unique_ptr<Disk> disk_;
  kv::member::Config settings_;
  raft::NodeId address_;
  bool is_upgraded_;  // it supports the newest commands, whatever the cluster uses
  Node* member_ = nullptr;
  bool is_clone_ = false;
  Micros boots_at_ = 0;

  std::uint64_t process_ = 1;
  kv::member::Config config_;  // of the process
  Micros requests_fail_until_ = 0;
  raft::Cause request_failure_ = raft::Cause::kOther;
  std::unique_ptr<kv::member::KvParticipant> participant_;
  PeerPort* port_ = nullptr;
  Fiber main_thread_;
  std::uint64_t turn_ = 0;     // changes whenever the main thread runs
  bool is_starting_ = false;   // the main thread is starting the member; otherwise it calls tick()
  raft::Result<void> result_;  // of that
};

/// Makes the next member in this empty directory store its data as release 0.2 does.
void begin_flat_directory(const kv::DataDirectory& directory);

}  // namespace sim
