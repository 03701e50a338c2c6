#include "tests/sim/cluster/server.h"

#include <utility>

#include "libkv/directory/member_files.h"
#include "libraft/base/check.h"
#include "libraft/core/describe.h"

namespace sim {
namespace {

constexpr std::uint64_t kServerRandomStream = 20000;
constexpr std::size_t kValueCacheBytes = 4096;
constexpr std::uint64_t kPriorities = 3;
constexpr Micros kClockDifference = 300 * kMillisecond;
constexpr Micros kServerRestartTypical = 500 * kMillisecond;
/// Between the calls of KvParticipant::tick(), and between handshakes.
constexpr Micros kMainThreadInterval = 900 * kMillisecond;

std::chrono::milliseconds milliseconds_of(Micros time) {
  return std::chrono::milliseconds(time / kMillisecond);
}

}  // namespace

/// For a member of a second cluster, which the checks must not see.
class Server::IdleRunner final : public kv::ServerRunner {
 public:
  kv::WatchLimits watch_limits() override { return {}; }
  void on_started(Stages /*stages*/) override {}
  void on_applied(const kv::AppliedBatch& /*batch*/) override {}
  void on_snapshot_installed() override {}
};

Server::Server(raft::NodeId number, const SimContext& context, Events events)
    : context_(context),
      events_(std::move(events)),
      random_(context.options.seed, kServerRandomStream + number.value()),
      clock_(context.queue, number.value() % 10 * kClockDifference),
      address_(number),
      is_upgraded_(number.value() % 2 == 0 || number.value() > context.options.members) {
  const SimOptions& all = context.options;
  const raft::CoreOptions& core = all.replica.core;
  settings_.name = name_of(number);
  settings_.data_dir = kDataDirectory;
  settings_.sets_peer_urls = true;
  settings_.trusted_network = all.trusts_network;
  settings_.client_tls.client_cert_auth = all.needs_certificates;
  move_to(name_of(number));
  settings_.heartbeat_interval = milliseconds_of(all.tick * core.heartbeat_ticks);
  const std::uint64_t more_ticks = all.mixed_settings ? random_.below(core.election_ticks) : 0;
  settings_.election_timeout = milliseconds_of(all.election_timeout() + (all.tick * more_ticks));
  settings_.lease_reads = all.mixed_settings ? random_.percent(50) : core.lease_reads;
  if (all.priorities) settings_.election_priority = static_cast<std::uint8_t>(number.value() % kPriorities);
  settings_.watch_progress_interval = std::chrono::milliseconds(random_.between(100, 5000));
  kv::member::Environment& environment = settings_.environment;
  environment.sleep = [this](std::chrono::milliseconds duration) { sleep(duration); };
  environment.random = [this] { return random_.next(); };
  environment.transport = [this](raft::AsioTransportOptions options) {
    if (!context_.options.hellos_have_urls) options.advertised_urls.clear();
    return std::make_unique<PeerPort>(*this, std::move(options));
  };
  environment.member_list_client =
      [this](const auto& /*tls*/) -> raft::Result<std::unique_ptr<raft::MemberListClient>> {
    if (context_.queue.now() < requests_fail_until_)
      return raft::fail(raft::ErrorCode::kUnavailable, "a request", "cannot be sent", request_failure_);
    return std::make_unique<ListClient>(*this);
  };
  replace_disk(std::make_unique<Disk>());
}

std::unique_ptr<Server::Disk> Server::replace_disk(std::unique_ptr<Disk> disk) {
  RAFT_CHECK(!participant_);
  disk->show_origins();
  settings_.environment.disk = disk.get();
  return std::exchange(disk_, std::move(disk));
}

void Server::move_to(const std::string& host) {
  settings_.listen_peer_urls = {*raft::parse_url("http://" + host + ":2380")};
  settings_.initial_advertise_peer_urls = settings_.listen_peer_urls;
}

void Server::clone(const Server& original, Node& member) {
  settings_.name = original.settings_.name;
  disk_->restore(original.disk_->image());
  is_upgraded_ = original.is_upgraded_;
  member_ = &member;
  is_clone_ = true;
}

void Server::set_member(Node* member) {
  member_ = member;
  if (member != nullptr) address_ = member->self();
}

kv::member::Adjustments Server::adjustments() {
  const SimOptions& all = context_.options;
  return {.log = [&all](raft::LogOptions& options) { options.file_bytes = all.wal_file_bytes; },
          .state =
              [this, &all](kv::KvStateMachineOptions& options) {
                // Generations of a few KiB. LevelDB itself uses its minimum.
                if (address_.value() % 3 == 0) options.write_buffer_bytes = 1024;
                options.value_cache_bytes = kValueCacheBytes;
                options.sessions = all.sessions;
                // The others are like members that a program runs on an Env of its own.
                options.applies_early = all.default_limits || (all.seed + address_.value()) % 8 != 0;
              },
          .server = [this](auto& options, auto& parts) { adjust(options, parts); }};
}

/// kvd has no options for most limits, and its ticks are too short for long simulations.
void Server::adjust(kv::ReplicaServerOptions& options, kv::ReplicaServerParts& parts) {
  const SimOptions& all = context_.options;
  if (!all.default_limits) {
    const raft::ReplicaOptions configured = std::exchange(options.replica, all.replica);
    options.replica.self = configured.self;
    options.replica.seed = configured.seed;
    options.replica.tick = milliseconds_of(all.tick);
    options.replica.core.election_ticks =
        static_cast<std::uint32_t>(config_.election_timeout / options.replica.tick);
    options.replica.core.election_priority = configured.core.election_priority;
    options.replica.core.lease_reads = configured.core.lease_reads;
  }
  options.leases.checkpoint_interval = std::chrono::seconds(all.load.lease_checkpoints / kSecond);
  // No two processes of a simulation use the same numbers.
  options.first_sequence = random_.next() >> 1U;
  options.supported_version = is_upgraded_ ? kv::kSupportedVersion : all.command_version;
  events_.identified(options.cluster_id, options.replica.self);
  static IdleRunner idle;
  parts.runner = &idle;
  if (member_ != nullptr) member_->attach(parts);
}

void begin_flat_directory(const kv::DataDirectory& directory) {
  if (directory.files().create_directory(directory.root(), raft::Owner::kCaller))
    static_cast<void>(directory.write(directory.root() + "/" + raft::kFirstStartFile, ""));
}

void Server::create_directory(const kv::member::MemberList& list) {
  clock_.activate();
  if ((context_.options.seed + list.self.value()) % 3 == 0) begin_flat_directory(settings_.directory());
  const auto storage =
      kv::member::Storage::open(settings_, list, adjustments(), {}, [](const std::string&) {});
  RAFT_CHECK(storage && (*storage)->machine().sync());
}

void Server::on_log_event(std::string_view event, const raft::LogFields& fields) {
  context_.trace.note(context_.queue.now(), "log", address_.value(), 0, 0,
                      [&] { return raft::log_line(event, fields); });
  if (event == "snapshot-continued") context_.coverage.hit(CoverageEvent::kSnapshotContinued);
  if (event == "data-directory-migrated") context_.coverage.hit(CoverageEvent::kDirectoryMigrated);
  if (event == "repair-completed") events_.repaired();
  if (event == "peer-lost-entries") context_.raft.check_loss(address_, fields.front().value);
  if (event.starts_with("state-diverged"))
    context_.verdict.fail("member " + describe(address_) + ": false alarm: " + raft::log_line(event, fields));
}

void Server::create_participant() {
  config_ = settings_;
  events_.configure(config_);
  const auto ignore = [](const std::string&) {};
  participant_ = std::make_unique<kv::member::KvParticipant>(
      config_,
      raft::event_sink([this](raft::LogLevel, std::string_view event, const raft::LogFields& fields) {
        on_log_event(event, fields);
      }),
      kv::member::StartProgress{.step = ignore, .waiting = ignore}, adjustments());
}

/// The operator stops a damaged member that waits for too long. After a simulated fault of the disk, an error
/// says nothing about the files, and the process is restarted instead.
raft::Result<void> Server::start_member() {
  constexpr Micros kPatience = 150 * kSecond;
  std::stop_source stop;
  std::optional<Micros> gives_up_at;
  const auto renew = [&, is_first = true](raft::Stage stage) mutable -> raft::Participant& {
    if (stage == raft::Stage::kRepairing) {
      gives_up_at = gives_up_at.value_or(context_.queue.now() + kPatience);
      if (disk_->fault_happened() || context_.queue.now() > gives_up_at) stop.request_stop();
    }
    if (std::exchange(is_first, false)) return *participant_;  // start() has created it
    participant_.reset();
    Disk::run_background();
    create_participant();
    return *participant_;
  };
  return raft::Participant::start(renew, stop.get_token());
}

void Server::start() {
  if (participant_) return;
  if (context_.queue.now() < boots_at_) return start_later();
  create_participant();
  is_starting_ = true;
  main_thread_.prepare([this] { result_ = start_member(); });
  resume();
}

void Server::start_later() {
  context_.queue.after(random_.long_tailed(kServerRestartTypical), [this, process = process_] {
    if (process == process_) start();
  });
}

void Server::end_process() {
  clock_.activate();
  disk_->cut_power(0);
  ++process_;
  ++turn_;
  if (member_ != nullptr) member_->drop_clients();
  main_thread_.cancel();
  participant_.reset();
  Disk::run_background();
  if (member_ != nullptr) member_->detach();
}

void Server::stop(bool power_loss) {
  if (member_ != nullptr && member_->running()) return member_->crash(power_loss);
  end_process();
  if (!power_loss) return disk_->restart_process();
  if (disk_->power_on(random_.generator())) context_.coverage.hit(CoverageEvent::kUnsyncedBytesLost);
}

void Server::sleep(std::chrono::nanoseconds duration) {
  resume_after(micros_of(duration));
  main_thread_.suspend();
}

void Server::resume_after(Micros delay) {
  context_.queue.after(delay, [this, turn = turn_] {
    if (turn == turn_) resume();
  });
}

/// The ticks read small files all the time, and would use up the faults that are meant for the databases.
void Server::resume() {
  ++turn_;
  clock_.activate();
  disk_->hold_faults(!is_starting_);
  const bool is_idle = main_thread_.resume();
  disk_->hold_faults(false);
  Disk::run_background();
  const bool power_loss = disk_->power_is_off();
  if (power_loss || (is_idle && !result_ && disk_->fault_happened())) {
    if (power_loss && member_ != nullptr) context_.coverage.hit(CoverageEvent::kCrashInRecovery);
    stop(power_loss);
    return start_later();
  }
  if (is_idle) on_main_thread_idle();
}

void Server::on_main_thread_idle() {
  if (!result_) {
    const raft::Error error = result_.error();
    context_.trace.note(context_.queue.now(), "exit", address_.value(), 0, 0, [&] { return error.text(); });
    return events_.failed(error);
  }
  if (participant_->must_restart()) return events_.replaced();
  if (std::exchange(is_starting_, false)) {
    if (member_ != nullptr) member_->begin_running();
    events_.started();
  }
  if (member_ != nullptr) member_->check_service();
  port_->dial();
  tick_later();
}

void Server::tick_later() {
  context_.queue.after(kMainThreadInterval, [this, process = process_] {
    if (process != process_) return;
    if (is_paused()) return tick_later();
    main_thread_.prepare([this] { result_ = participant_->tick(); });
    resume();
  });
}

}  // namespace sim
