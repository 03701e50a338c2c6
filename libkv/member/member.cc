#include "libkv/member/member.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <future>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/api/metrics.h"
#include "libkv/legacy/conversion.h"
#include "libkv/member/advice.h"
#include "libkv/member/backup_support.h"
#include "libkv/member/certificates.h"
#include "libkv/member/change_waiter.h"
#include "libkv/member/client_servers.h"
#include "libkv/member/embed.h"
#include "libkv/member/node_options.h"
#include "libkv/member/participant.h"
#include "libkv/member/recovery.h"
#include "libkv/member/settings/preflight.h"
#include "libkv/member/settings/rules.h"
#include "libkv/member/space_gauge.h"
#include "libkv/server/server.h"
#include "libkv/server/space/disk_monitor.h"
#include "libkv/version/version.h"
#include "libraft/base/detached.h"
#include "libraft/base/thread.h"
#include "libraft/core/describe.h"
#include "libraft/core/effects.h"
#include "libraft/directory/machine_files.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/space.h"
#include "libraft/replica/options.h"

namespace kv::member {
namespace {

using std::chrono::milliseconds;

/// Whether `free` bytes are enough to write the state's write buffers to tables. Their log files show how
/// large they are at most.
bool has_room_to_flush(const Config& config, std::uint64_t free) {
  if (free >= raft::budget::kBaseBytes) return true;
  const std::string states = config.directory().states();
  std::uint64_t needed = raft::budget::kSmallBytes;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator at(states, error), end; !error && at != end;
       at.increment(error)) {
    if (at->path().extension() != ".log" ||
        !at->path().parent_path().filename().string().starts_with(raft::kGenerationPrefix))
      continue;
    std::error_code removed;
    const std::uintmax_t bytes = at->file_size(removed);
    needed += removed ? 0 : bytes;
  }
  return !error && free >= needed;
}

/// Interval between measurements of the round-trip time to peers, as in etcd.
constexpr milliseconds kSampleInterval{4000};
static_assert(kSampleInterval <= raft::Peers::kLookupInterval);

constexpr milliseconds kTickInterval{20};
/// Between ticks while clients wait for the start.
constexpr milliseconds kStartTickInterval{2};
/// Between ticks while something is under way whose end wakes nobody, such as an election.
constexpr milliseconds kUnsettledTickInterval{200};
constexpr milliseconds kEmbeddedStopTimeout{5000};

/// The time in which a removed member sends its last responses, such as the one to its own removal.
constexpr milliseconds kLastResponses{500};

/// Interval between checks when certificates expire.
constexpr std::chrono::seconds kCertificateCheckInterval{10};

std::chrono::sys_seconds utc_now(const Config& config) {
  return std::chrono::floor<std::chrono::seconds>(config.environment.wall_time());
}

std::vector<kv::api::PeerMetrics> peer_metrics(const raft::PeerTransport& transport) {
  std::vector<kv::api::PeerMetrics> all;
  for (const raft::PeerCounters& peer : transport.counters().peers) {
    all.push_back({.peer = raft::describe(peer.peer),
                   .connected = peer.connected,
                   .bytes_sent = peer.bytes_sent,
                   .send_failures = peer.messages_dropped,
                   .bytes_received = peer.bytes_received});
  }
  return all;
}

void observe_round_trips(const raft::PeerTransport& transport, kv::api::Metrics& metrics) {
  for (const raft::PeerCounters& peer : transport.counters().peers) {
    if (!peer.connected || peer.round_trip_us == 0) continue;
    metrics.observe_round_trip(raft::describe(peer.peer), std::chrono::microseconds(peer.round_trip_us));
  }
}

/// Adds to a participant the ports for clients, certificates, metrics and the monitoring of the disk.
class RunningMember final : public Member {
 public:
  /// `settings` have passed all checks.
  RunningMember(Config settings, raft::LogSink log)
      : settings_(std::move(settings)), log_(std::move(log)), expiry_log_(log_) {}
  ~RunningMember() override { RunningMember::stop(milliseconds(0)); }

  raft::Result<void> start(StartProgress progress, const std::stop_token& stop);
  [[nodiscard]] bool ready() const override {
    return serving_ && participant_->server().has_leader() && participant_->published() &&
           !participant_->awaits_promotion();
  }
  [[nodiscard]] bool lacks_leader() const override {
    return accepts_clients_ && !participant_->server().has_leader();
  }
  [[nodiscard]] std::string status_line() const override { return participant_->status_line(); }
  [[nodiscard]] bool alive() override { return participant_->server().alive(); }
  [[nodiscard]] KvServer& server() override { return participant_->server(); }
  raft::Result<void> run_until(const std::function<bool()>& done) override;
  [[nodiscard]] bool must_restart() override { return participant_->must_restart(); }
  [[nodiscard]] bool is_removed() const override { return participant_ && participant_->is_removed(); }
  raft::Result<void> tick() override;
  void stop(milliseconds limit) override;
  void wait(milliseconds limit, int descriptor) override;
  /// Sleeps between the ticks, unlike run_until(), which has to look at its condition.
  raft::Result<void> run_until_stopped(const std::stop_token& stop);
  raft::Result<void> run_until_ready(const std::stop_token& stop) {
    participant_->descriptor_wait()->suspend();  // for embed(), this is part of the start
    auto ran = run_until([&] { return ready() || stop.stop_requested(); });
    participant_->descriptor_wait()->resume();
    return ran;
  }
  raft::Result<std::shared_ptr<rpc::LocalConnection>> connect_locally() {
    return client_servers_->connect_locally();
  }
  /// Whether a run has ended because of must_restart(), and not with an error.
  [[nodiscard]] bool awaits_restart() const { return awaits_restart_; }

 private:
  raft::Participant& begin_attempt(raft::Stage stage);
  void serve_interim_probes();
  raft::Result<void> on_prepared();
  raft::Result<void> check_ports() const;
  raft::Result<void> tick_unless_replaced();
  void watch_directories();
  Adjustments monitors();
  raft::Result<void> serve_clients_if_due();
  void log_serving();
  void report_repairs();
  void check_certificates();
  void report_expiries(const std::vector<CertificateExpiry>& expiries);
  void save_index();
  std::optional<raft::DiskSpace> measure_disk_space(const KvStateMachine& machine);

  const Config settings_;
  Config config_;  // as the current attempt has completed them
  StartProgress progress_;
  const raft::LogSink log_;
  const std::unique_ptr<kv::api::Metrics> metrics_ = kv::api::Metrics::create();
  std::optional<BackupSupport> backups_;              // only with the disk of the machine
  std::atomic<std::uint64_t> log_room_ = UINT64_MAX;  // see raft::DriverParts
  std::atomic<bool> could_flush_ = true;              // at the last measurement
  std::optional<SpaceGauge> state_space_;             // these two exist with backups_
  std::optional<SpaceGauge> log_space_;
  ChangeWaiter waiter_;
  std::optional<bool> sees_file_changes_;  // not set until the directories are watched
  std::chrono::steady_clock::time_point next_backup_update_ = std::chrono::steady_clock::time_point::max();
  std::unique_ptr<KvParticipant> participant_;
  std::optional<ClientServers> client_servers_;
  std::optional<ClientServers> interim_probes_;  // never together with client_servers_
  bool accepts_clients_ = false;
  bool serving_ = false;
  bool has_logged_ready_ = false;
  bool awaits_restart_ = false;
  std::chrono::steady_clock::time_point next_sample_;
  ExpiryLog expiry_log_;
  std::chrono::steady_clock::time_point next_certificate_check_;
  std::future<std::vector<CertificateExpiry>> expiries_;  // valid while the files are being read
};

raft::Participant& RunningMember::begin_attempt(raft::Stage stage) {
  participant_.reset();
  client_servers_.reset();
  config_ = settings_;
  const auto step = [this](const std::string& text) {
    serve_interim_probes();
    progress_.step(text);
  };
  const auto waiting = [this, stage](const std::string& text) {
    if (stage == raft::Stage::kRepairing)
      progress_.step = progress_.waiting;  // further attempts are no progress
    progress_.waiting(text);
  };
  participant_ = std::make_unique<KvParticipant>(
      config_, log_, StartProgress{step, waiting}, monitors(),
      PortSteps{.prepared = [this] { return on_prepared(); }, .check = [this] { return check_ports(); }});
  participant_->set_wake([this] { waiter_.wake(); });
  return *participant_;
}

/// Answers health checks during a step that precedes on_prepared(), such as the wait for the members that a
/// repair needs. A start that has no such step never binds the ports here. An error must not replace that of
/// the step; on_prepared() reports it when it binds the same ports.
void RunningMember::serve_interim_probes() {
  if (client_servers_ || interim_probes_) return;
  if (!interim_probes_.emplace(settings_, *metrics_, log_).serve_probes()) interim_probes_.reset();
}

raft::Result<void> RunningMember::on_prepared() {
  interim_probes_.reset();
  RETURN_IF_ERROR(create_own_certificates(config_, utc_now(config_)));
  return client_servers_.emplace(config_, *metrics_, log_).serve_probes();
}

raft::Result<void> RunningMember::start(StartProgress progress, const std::stop_token& stop) {
  progress_ = std::move(progress);
  if (!progress_.step) progress_.step = [](const std::string&) {};
  if (!progress_.waiting) progress_.waiting = progress_.step;
  RETURN_IF_ERROR(waiter_.open());
  if (auto started = raft::Participant::start(std::bind_front(&RunningMember::begin_attempt, this), stop);
      !started) {
    participant_.reset();
    return started;
  }
  metrics_->set_migration_postponed(legacy::awaits_conversion(participant_->directory()));
  report_repairs();
  RETURN_IF_ERROR(client_servers_->listen(participant_->server(),
                                          [this] { return peer_metrics(participant_->transport()); }));
  rearm_force_option(config_, log_);
  RETURN_IF_ERROR(serve_clients_if_due());
  participant_->descriptor_wait()->resume();
  return {};
}

/// Binds the ports for peers and clients, and releases them.
raft::Result<void> RunningMember::check_ports() const {
  ASSIGN_OR_RETURN(const auto peer_port, raft::check_peer_port(make_cluster_config(config_), log_));
  return client_servers_->check_ports();
}

Adjustments RunningMember::monitors() {
  using api::Timed;
  const auto observe = [this](Timed what) {
    return [this, what](std::chrono::nanoseconds took) { metrics_->observe(what, took); };
  };
  return {.log = [observe](raft::LogOptions& options) { options.appended = observe(Timed::kLogSync); },
          .state =
              [this, observe](KvStateMachineOptions& options) {
                options.observer.clock = [this] { return config_.environment.now().time_since_epoch(); };
                options.observer.applied = observe(Timed::kApply);
                options.observer.synced = observe(Timed::kStateSync);
                options.observer.reclaimed = observe(Timed::kDefragment);
              },
          .server =
              [this](ReplicaServerOptions& options, const ReplicaServerParts& parts) {
                options.snapshot_sent = [this](raft::NodeId peer, bool has_succeeded) {
                  metrics_->count_snapshot(raft::describe(peer), has_succeeded);
                };
                if (config_.environment.disk != nullptr) return;
                const DataDirectory directory = config_.directory().resolved();
                backups_.emplace(directory, options.cluster_id, log_);
                state_space_.emplace(directory.states());
                log_space_.emplace(directory.log());
                options.disk_space = [this, &machine = *parts.machine] {
                  backups_->check_clock(machine.view(), config_.environment.now());
                  return measure_disk_space(machine);
                };
                options.log_room = [this] { return log_room_.load(std::memory_order_relaxed); };
                options.retained = [this] { return backups_->retained(); };
              }};
}

void RunningMember::report_repairs() {
  const raft::Repairs& repairs = participant_->repairs();
  const Storage& storage = participant_->storage();
  metrics_->set_repairs({.count = repairs.record().number,
                         .last_began = repairs.record().time,
                         .is_under_way = repairs.record().is_under_way,
                         .damaged_bytes = repairs.damaged_bytes(),
                         .snapshot_bytes = storage.received_bytes() + storage.machine().abandoned_bytes()});
}

raft::Result<void> RunningMember::serve_clients_if_due() {
  if (serving_ && !has_logged_ready_ && participant_->published()) log_serving();
  if (serving_ || !participant_->may_serve()) return {};
  if (!config_.error_without_login.empty() && !server().auth_enabled()) {
    if (!participant_->published()) return {};
    return raft::fail(raft::ErrorCode::kInvalidArgument, config_.name, config_.error_without_login);
  }
  const bool is_first = !std::exchange(accepts_clients_, true);
  if (is_first) client_servers_->serve_clients();
  if (!server().has_state()) {
    if (is_first)
      log_event(log_, raft::LogLevel::kWarning, "waiting-for-state", {{"msg", std::string(kWaitsForState)}});
    return {};
  }
  serving_ = true;
  log_serving();
  return {};
}

/// Programs that start etcd wait for its message, and then expect the member's name in the list of members.
void RunningMember::log_serving() {
  has_logged_ready_ = participant_->published();
  const std::vector<Url>& urls = config_.listen_client_urls;
  const kv::Origin origin = server().origin();
  log_event(
      log_, raft::LogLevel::kInfo, "serving",
      {{"msg", has_logged_ready_
                   ? "ready to serve client requests"
                   : "accepting clients, although the cluster does not have this member's name and URLs yet"},
       {"name", config_.name},
       {"member", raft::describe(origin.member)},
       {"cluster", raft::describe(raft::NodeId(origin.cluster_id))},
       {"client_url", urls.empty() ? "none" : urls.front().text()},
       {"data_dir", config_.data_dir},
       {"version", build_version()},
       {"commit", build_commit()}});
}

/// Certificates that this member created itself are renewed before they expire. The listeners then load them.
void RunningMember::check_certificates() {
  const auto now = utc_now(config_);
  if (const auto created = create_own_certificates(config_, now); !created)
    log_event(log_, raft::LogLevel::kError, "certificate-not-created", {{"error", created.error().text()}});
  if (expiries_.valid() || certificate_files(config_).empty()) return;
  // The files may be on a network file system that hangs.
  expiries_ = raft::run_detached("certificates", [config = config_] { return read_expiries(config); });
  expiries_.wait_for(config_.heartbeat_interval);
}

void RunningMember::report_expiries(const std::vector<CertificateExpiry>& expiries) {
  expiry_log_.report(expiries, utc_now(config_));
  std::vector<kv::api::CertificateMetrics> metrics;
  for (const auto& [file, validity] : expiries)
    metrics.push_back({.option = file.option,
                       .file = file.path,
                       .expires = validity.until.time_since_epoch().count(),
                       .renewal = renewal_time(validity).time_since_epoch().count()});
  metrics_->set_certificates(std::move(metrics));
}

/// Returns the space on the disk of the data or that of the log, whichever is fuller, and the fewer inodes.
std::optional<raft::DiskSpace> RunningMember::measure_disk_space(const KvStateMachine& machine) {
  std::optional<raft::DiskSpace> fuller;
  std::optional<std::uint64_t> inodes;
  const auto now = config_.environment.now();
  const auto of_state =
      state_space_->measure({.reserve_bytes = raft::budget::kBaseBytes + needed_for_expiry(machine)}, now);
  const auto of_log = log_space_->measure({}, now);
  for (const auto& space : {of_state, of_log}) {
    if (space && (!fuller || space->free + fuller->required < fuller->free + space->required)) fuller = space;
    if (space && space->free_inodes && (!inodes || *space->free_inodes < *inodes))
      inodes = space->free_inodes;
  }
  if (fuller) {
    // Entries are only removed from the log once the state is in tables.
    const bool can_flush = inodes.value_or(UINT64_MAX) >= raft::budget::kWorkInodes &&
                           (!of_state || has_room_to_flush(config_, of_state->free));
    log_room_ =
        raft::budget::log_bytes_max(raft::budget::headroom(fuller->free, fuller->required), can_flush);
    if (could_flush_.exchange(can_flush) && !can_flush) {
      log_event(log_, raft::LogLevel::kWarning, "log-release-postponed",
                {{"reason", "the disk has no room to flush the database"},
                 {"action", "free space on the disk, or enlarge it"}});
    }
  }
  if (fuller) fuller->free_inodes = inodes;
  if (fuller) metrics_->set_disk_space(*fuller);
  if (fuller) backups_->set_disk_space(*fuller);
  return fuller;
}

raft::Result<void> RunningMember::tick_unless_replaced() {
  RETURN_IF_ERROR(tick());
  awaits_restart_ = must_restart();
  if (!awaits_restart_) return {};
  return raft::fail(raft::ErrorCode::kUnavailable, config_.data_dir,
                    "must be replaced; start the member again");
}

raft::Result<void> RunningMember::run_until(const std::function<bool()>& done) {
  for (;; config_.environment.sleep(accepts_clients_ ? kTickInterval : kStartTickInterval)) {
    RETURN_IF_ERROR(tick_unless_replaced());
    if (done()) return {};
  }
}

raft::Result<void> RunningMember::run_until_stopped(const std::stop_token& stop) {
  const std::stop_callback on_stop(stop, [this] { waiter_.wake(); });
  for (; !stop.stop_requested(); wait(milliseconds::max(), -1)) RETURN_IF_ERROR(tick_unless_replaced());
  return participant_->check_directory();
}

/// Tools leave notes there, and a member must stop if its files are removed.
void RunningMember::watch_directories() {
  const DataDirectory& directory = participant_->directory();
  sees_file_changes_ =
      backups_ && waiter_.watch({directory.home(), directory.log(),
                                 std::filesystem::path(backups_->settings_path()).parent_path().string()});
}

void RunningMember::wait(milliseconds limit, int descriptor) {
  if (!sees_file_changes_) return watch_directories();  // the next tick finds what has changed before
  const bool is_settled = *sees_file_changes_ && ready() && participant_->is_settled() && !expiries_.valid();
  if (!is_settled) limit = std::min(limit, accepts_clients_ ? kUnsettledTickInterval : kStartTickInterval);
  const auto deadline = std::min({next_sample_, next_certificate_check_, next_backup_update_});
  waiter_.wait(std::min(limit, std::chrono::ceil<milliseconds>(deadline - config_.environment.now())),
               descriptor);
}

/// Must not use the databases, where it could wait for a descriptor, or for a thread that does.
raft::Result<void> RunningMember::tick() {
  if (auto running = participant_->tick(); !running) {
    running.error().what += "; this member has stopped";
    // Other errors have their own remedies.
    const raft::Error* const failure = participant_->failure();
    if (failure != nullptr && failure->where != raft::LostHistory::kPlace)
      running = with_repair_advice(std::move(running), participant_->directory(),
                                   participant_->storage().failed_part());
    return raft::fail(with_space_advice(std::move(running.error())));
  }
  const auto now = config_.environment.now();
  if (participant_->must_restart()) return {};
  report_repairs();
  RETURN_IF_ERROR(serve_clients_if_due());
  if (backups_) next_backup_update_ = backups_->update(participant_->server(), *metrics_, now);
  if (now >= next_certificate_check_) {
    next_certificate_check_ = now + kCertificateCheckInterval;
    check_certificates();
  }
  if (expiries_.valid() && raft::is_ready(expiries_)) report_expiries(expiries_.get());
  if (now < next_sample_) return {};
  next_sample_ = now + kSampleInterval;
  observe_round_trips(participant_->transport(), *metrics_);
  return {};
}

/// Without the index, the next start takes longer, so an error is only logged.
void RunningMember::save_index() {
  if (config_.environment.disk != nullptr && !raft::free_bytes(config_.data_dir)) return;
  auto saved = raft::check_room(config_.directory().home(), raft::budget::kRoomForCaches);
  if (saved) saved = participant_->storage().machine().save_index();
  if (!saved) log_event(log_, raft::LogLevel::kWarning, "index-not-saved", {{"error", saved.error().text()}});
}

void RunningMember::stop(milliseconds limit) {
  if (participant_) participant_->descriptor_wait()->suspend();
  const bool is_orderly = participant_ && participant_->failure() == nullptr && limit.count() > 0;
  // Transfer leadership while the peers can still be informed, then close the connections of clients.
  if (is_orderly) participant_->server().resign_leadership(limit / 2);
  if (client_servers_) client_servers_->drain(is_removed() ? std::max(limit / 2, kLastResponses) : limit / 2);
  if (participant_) participant_->stop();
  client_servers_.reset();
  if (is_orderly && !participant_->must_restart()) save_index();
  participant_.reset();
}

/// `log` may be null.
raft::Result<void> complete_and_check(Config& config, const raft::LogSink& log) {
  ConfigReport report = apply_rules(config, look_up_host);
  if (const auto lack = lack_of_open_files(); lack && !config.uses_etcd_defaults) report.warn(*lack);
  RETURN_IF_ERROR(first_error_of(report, config));
  for (const std::string& warning : report.warnings) {
    if (log) log_event(log, raft::LogLevel::kWarning, "configuration-warning", {{"msg", warning}});
  }
  const auto found = find_obstacle(config);
  return found ? raft::fail(found->error) : raft::Result<void>();
}

/// Returns a member that is ready. It may have to replace its data first.
raft::Result<std::unique_ptr<Member>> start_until_ready(const Config& config, const raft::LogSink& log,
                                                        const std::stop_token& stop) {
  for (;;) {
    ASSIGN_OR_RETURN(auto member, Member::start(config, log, {}, stop));
    auto& node = static_cast<RunningMember&>(*member);
    const auto ran = node.run_until_ready(stop);
    if (stop.stop_requested()) return raft::fail(raft::ErrorCode::kCancelled, "the start", "was cancelled");
    if (ran) return member;
    if (!node.awaits_restart()) return raft::fail(ran.error());
    member->stop(kEmbeddedStopTimeout);
  }
}

/// Runs a member that is ready, and restarts it when it asks for that, until it fails or this object is
/// destroyed. Thread-safe.
class BackgroundMember {
 public:
  BackgroundMember(std::unique_ptr<Member> member, Config config, raft::LogSink log)
      : config_(std::move(config)), log_(std::move(log)), member_(std::move(member)) {}

  raft::Result<void> start() {
    const auto body = [this](const std::stop_token& stop) { run(stop); };
    ASSIGN_OR_RETURN(thread_, raft::start_thread("kv-member", body));
    return {};
  }

  raft::Result<std::shared_ptr<rpc::LocalConnection>> connect_locally() {
    const std::lock_guard lock(mutex_);
    if (outage_) return raft::fail(raft::ErrorCode::kUnavailable, "embedded", *outage_);
    return node().connect_locally();
  }

 private:
  RunningMember& node() { return static_cast<RunningMember&>(*member_); }

  void set_outage(std::optional<std::string> reason) {
    const std::lock_guard lock(mutex_);
    outage_ = std::move(reason);
  }

  raft::Result<void> run_with_restarts(const std::stop_token& stop) {
    for (;;) {
      auto ran = node().run_until_stopped(stop);
      if (ran || !node().awaits_restart()) return ran;
      set_outage("the member restarts to replace its data");
      std::exchange(member_, nullptr)->stop(kEmbeddedStopTimeout);
      ASSIGN_OR_RETURN(member_, start_until_ready(config_, log_, stop));
      set_outage(std::nullopt);
    }
  }

  void run(const std::stop_token& stop) {
    const auto ran = run_with_restarts(stop);
    if (!ran && (!stop.stop_requested() || ran.error().code != raft::ErrorCode::kCancelled)) {
      set_outage(ran.error().text());
      if (log_) log_event(log_, raft::LogLevel::kError, "member-failed", {{"error", ran.error().text()}});
    }
    if (member_) member_->stop(ran ? kEmbeddedStopTimeout : milliseconds(0));
  }

  const Config config_;
  const raft::LogSink log_;
  std::unique_ptr<Member> member_;
  std::mutex mutex_;  // guards outage_; while that is set, only the thread uses member_
  std::optional<std::string> outage_;
  std::jthread thread_;  // last, because it uses all other members
};

}  // namespace

raft::Result<std::unique_ptr<Member>> Member::start(Config config, raft::LogSink log, StartProgress progress,
                                                    const std::stop_token& stop) {
  RETURN_IF_ERROR(complete_and_check(config, log));
  if (!log) log = [](raft::LogLevel, std::string_view) {};
  auto member = std::make_unique<RunningMember>(std::move(config), std::move(log));
  if (auto started = member->start(std::move(progress), stop); !started)
    return raft::fail(with_space_advice(std::move(started.error())));
  return member;
}

void Member::wait(std::chrono::milliseconds limit, int descriptor) {
  ChangeWaiter().wait(std::min(limit, kUnsettledTickInterval), descriptor);
}

raft::Result<std::unique_ptr<client::Client>> embed(Config config, const raft::LogSink& log,
                                                    client::Settings settings, const std::stop_token& stop) {
  for (std::string* path : {&config.data_dir, &config.wal_dir}) {
    if (config.environment.disk == nullptr) *path = raft::anchored(*path);
  }
  ASSIGN_OR_RETURN(auto member, start_until_ready(config, log, stop));
  // Shared by its clients.
  const auto running = std::make_shared<BackgroundMember>(std::move(member), std::move(config), log);
  RETURN_IF_ERROR(running->start());
  settings.endpoints = {{.text = "embedded", .host = "embedded", .tls = false}};
  settings.connect_locally = [running] { return running->connect_locally(); };
  return std::make_unique<client::Client>(std::move(settings));
}

}  // namespace kv::member
