#include "libkv/server/replica_server.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "libkv/machine/command_version.h"
#include "libkv/server/authentication/authenticator.h"
#include "libkv/server/component_registry.h"
#include "libkv/server/health/damage_monitor.h"
#include "libkv/server/health/health_monitor.h"
#include "libkv/server/leases/lease_service.h"
#include "libkv/server/member_context.h"
#include "libkv/server/membership/key_publisher.h"
#include "libkv/server/membership/membership_requests.h"
#include "libkv/server/membership/version_monitor.h"
#include "libkv/server/membership/voter_names.h"
#include "libkv/server/requests/applied_terms.h"
#include "libkv/server/requests/election_waiters.h"
#include "libkv/server/requests/leader_tracker.h"
#include "libkv/server/requests/requests.h"
#include "libkv/server/server_runner.h"
#include "libkv/server/serving/gate.h"
#include "libkv/server/space/space_monitor.h"
#include "libkv/server/waiting_writes.h"
#include "libkv/server/watch_service.h"
#include "libraft/base/url_spelling.h"
#include "libraft/cluster/context.h"
#include "libraft/cluster/membership_manager.h"
#include "libraft/membership/reconfiguration.h"
#include "libraft/replica/driver.h"

namespace kv {
namespace {

/// Apart from leases, the components count in seconds. So their timers can share the wake-ups for heartbeats.
constexpr std::chrono::milliseconds kTickDelayMax{150};

std::chrono::milliseconds election_timeout(const ReplicaServerOptions& options) {
  return options.replica.core.election_ticks * options.replica.tick;
}

LeaseTimerOptions lease_options(const ReplicaServerOptions& options) {
  LeaseTimerOptions leases = options.leases;
  leases.election_timeout = election_timeout(options);
  return leases;
}

ForwardedRequestsOptions forwarding_options(const ReplicaServerOptions& options, std::size_t requests_max) {
  return {.request_timeout = options.request_timeout,
          .retry_interval = election_timeout(options) / 2,
          .requests_max = requests_max,
          .first_ticket = options.first_sequence};
}

HubOptions watch_options(const ReplicaServerOptions& options, ServerRunner* runner) {
  return {.limits = runner != nullptr ? runner->watch_limits() : WatchLimits(),
          .progress_interval = options.watch_progress_interval,
          .election_timeout = election_timeout(options),
          .seed = options.first_sequence};
}

AuthenticatorOptions auth_options(const ReplicaServerOptions& options) {
  AuthenticatorOptions auth = options.auth;
  auth.request_timeout = options.request_timeout;
  return auth;
}

/// Connects the components, the state machine and the Raft driver. The work is done in these classes.
class ReplicaServerImpl final : public ReplicaServer,
                                public raft::RunningReplica,
                                private MemberContext,
                                private raft::StateMachine {
 public:
  ReplicaServerImpl(const ReplicaServerOptions& options, ReplicaServerParts parts, raft::LogSink log,
                    ReplicaServerEvents events)
      : options_(options),
        parts_(parts),
        events_(std::move(events)),
        log_(std::move(log)),
        divergence_(options.first_sequence, *this,
                    {.state = [this] { return machine().state_hash(); },
                     .diverged = [this](const Divergence& found) { on_diverged(found); },
                     .election_timeout = election_timeout(options),
                     .resign = [this] { driver_->transfer_leadership(std::nullopt); },
                     .configuration = [this] { return machine().configuration().members; }}),
        watches_(watch_options(options, parts.runner),
                 {.view = [this] { return local_view(); },
                  .has_leader = [this] { return has_leader(); },
                  .has_diverged = [this] { return has_diverged(); },
                  .clients_may_return = [this] { return gate_.clients_may_return(); }}),
        leases_(lease_options(options), forwarding_options(options, kLeaseRequestsMax), *this,
                machine().leases(), [this] { driver_->wake(); }),
        versions_(
            options.supported_version, *this, [this] { return machine().command_version(); },
            options.late_members),
        membership_({.strict_reconfig_check = options.strict_reconfig_check,
                     .request_timeout = options.request_timeout,
                     .peers_changed = events_.peers_changed,
                     .own_urls = options.peer_urls,
                     .urls_updated = events_.peer_urls_updated,
                     .may_share_urls = [this] { return machine().command_version() >= kSwappedUrlsVersion; },
                     .admission = options.admission},
                    options.replica.self, *this),
        members_(forwarding_options(options, kPromotionRequestsMax), *this, machine(), membership_),
        auth_(auth_options(options), *this),
        space_({.quota_bytes = options.quota_bytes,
                .disk_space = options.disk_space,
                .auto_compaction = options.auto_compaction,
                .election_timeout = election_timeout(options),
                .kept_history = options.kept_history},
               *this, machine()),
        leader_(options.request_timeout, options.replica.core.heartbeat_ticks * options.replica.tick),
        requests_(options_, {.machine = machine(),
                             .divergence = divergence_,
                             .versions = versions_,
                             .members = membership_,
                             .leader = leader_,
                             .space = space_,
                             .leases = leases_}) {}

  ~ReplicaServerImpl() override { ReplicaServerImpl::stop(); }

  raft::Result<void> start();

  // KvServer
  void write(Operation operation, WriteDone done, const WriteOptions& options) override {
    requests_.write(std::move(operation), std::move(done), options);
  }
  void change_members(Operation operation, WriteDone done, const WriteOptions& options) override {
    members_.change(std::move(operation), std::move(done), options);
  }
  void move_leader(raft::NodeId target, TransferDone done) override;
  void read(ReadDone done) override { requests_.read(std::move(done)); }
  bool may_read_at_once() const override { return !has_diverged() && driver_->may_read_at_once(); }
  void read_members(const ReadDone& done) override { read(members_.after_removals(done)); }
  void keep_alive(std::int64_t lease, LeaseDone done) override {
    if (has_diverged()) return done(std::unexpected(ServerError::kCorrupt));
    leases_.keep_alive(lease, std::move(done));
  }
  void time_to_live(std::int64_t lease, LeaseDone done) override {
    if (has_diverged()) return done(std::unexpected(ServerError::kCorrupt));
    leases_.time_to_live(lease, std::move(done));
  }
  std::vector<std::int64_t> lease_ids() const override { return leases_.ids(); }
  const SharedLeaseTable& leases() const override { return machine().leases(); }
  std::int64_t lease_ttl_min() const override {
    return std::chrono::ceil<std::chrono::seconds>(election_timeout(options_) * 3 / 2).count();
  }
  LeaseCounts lease_counts() const override { return leases_.counts(); }
  bool auth_enabled() const override { return machine().auth_enabled(); }
  std::shared_ptr<const AuthTable> auth() const override { return machine().auth(); }
  std::uint64_t auth_revision() const override { return auth_.revision(); }
  void authenticate(Credentials credentials, AuthenticateDone done) override {
    auth_.authenticate(std::move(credentials), std::move(done));
  }
  void hash_password(std::string password, HashDone done) override {
    auth_.hash_password(std::move(password), std::move(done));
  }
  std::optional<Principal> principal_of(std::string_view token) override { return auth_.principal_of(token); }
  void await_principal(std::string_view token, std::string_view client, PrincipalDone done) override {
    auth_.await_principal(token, client, std::move(done));
  }
  AuthCounts auth_counts() const override { return auth_.counts(); }
  void close_peer_ports(const std::function<void(const std::string&)>& done) override;
  Watches& watches() override { return watches_; }
  ReadView local_view() const override { return machine().view(); }
  std::unique_ptr<DatabaseSnapshot> open_rows() const override;
  Origin origin() const override { return {options_.cluster_id, self(), applied_terms_.newest()}; }
  Origin origin_at(std::int64_t revision) const override {
    return {options_.cluster_id, self(), applied_terms_.at(revision)};
  }
  bool has_leader() const override { return has_leader_.load(std::memory_order_relaxed); }
  void await_election(const std::function<void()>& done) override { election_.add(done); }
  void on_leader_lost(const std::weak_ptr<const std::function<void()>>& lost) override {
    election_.add_listener(lost);
  }
  bool is_learner() const override { return membership_.peers().is_learner(); }
  bool has_diverged() const override { return divergence_.has_diverged(); }
  bool has_state() const override { return has_state_.load(std::memory_order_acquire); }
  ServerStatus status() const override;
  ServingGate* gate() override { return &gate_; }
  std::optional<RaiseVersionOp> unconfirmed_upgrade() const override {
    return versions_.unconfirmed(VersionMonitor::Clock::now());
  }
  std::vector<MemberInfo> members() const override { return machine().members(); }
  std::vector<Alarm> alarms() const override { return machine().alarms(); }
  std::vector<Condition> conditions() const override {
    const auto now = MemberComponent::Clock::now();
    std::vector<Condition> all = health_.conditions(now);
    if (auto damaged = damage_.condition(now)) all.push_back(std::move(*damaged));
    return all;
  }
  std::optional<ServingOutage> serving_outage() const override {
    return gate_.outage(MemberComponent::Clock::now());
  }
  void await_compaction(CompactionDone done) override { space_.await_compaction(std::move(done)); }
  void reclaim(std::function<void()> done) override {
    defragment([done](const auto&) { done(); });
  }
  void defragment(const DefragmentDone& done) override { space_.defragment(done); }
  std::uint64_t bytes_on_disk() const override { return space_.bytes_on_disk(); }
  std::uint64_t bytes_in_use() const override { return space_.bytes_in_use(); }

  // ReplicaServer
  void receive(raft::NodeId from, std::vector<raft::Message> messages) override;
  void disconnected(raft::NodeId peer) override;
  bool alive() override;
  void resign_leadership(std::chrono::milliseconds limit) override;
  std::string replace_lost_member(raft::NodeId lost, std::uint64_t nonce) override {
    return membership_.replace_lost(lost, nonce);
  }
  bool removed() const override { return membership_.peers().is_removed(); }
  void stop() override;

 private:
  // MemberContext
  raft::NodeId self() const override { return options_.replica.self; }
  bool is_leader() const override { return driver_->status().role == raft::RoleName::kLeader; }
  bool connected(raft::NodeId member) const override { return parts_.transport->connected(member); }
  std::vector<raft::NodeId> caught_up_peers() const override { return driver_->caught_up_peers(); }
  void read_for(raft::NodeId asker, raft::Term term, ReadDone done) override {
    requests_.read_for(asker, term, std::move(done));
  }
  void propose(const Operation& operation, WriteDone done) override {
    requests_.propose(operation, std::move(done));
  }
  void send(raft::NodeId to, const ComponentMessage& message) override;
  void fail(const raft::Error& error) override {
    if (!failed_.exchange(true)) events_.failed(error);
  }
  void log(raft::LogLevel level, std::string_view line) const override { log_(level, line); }
  void report(raft::LogLevel level, std::string_view event, const raft::LogFields& fields) const override {
    log_event(log_, level, event, fields);
  }

  // raft::RunningReplica, as far as the other bases do not have the same functions
  raft::MembershipManager& membership() override { return membership_; }
  std::vector<raft::NodeId> removed_members() const override { return machine().removed_members(); }
  bool was_removed(raft::NodeId id) const override { return machine().was_removed(id); }
  bool needs_login() const override { return auth_enabled(); }
  bool stores_keys() const override { return machine().command_version() >= kMemberKeysVersion; }
  bool has_data() const override {
    return local_view().revision() > 1 || !lease_ids().empty() || auth()->revision() > 1 ||
           members().size() > 1;
  }
  bool has_applied_all() const override { return driver_->backlog() == 0; }
  raft::CoreStatus core_status() const override { return driver_->status(); }
  bool request_check(std::uint64_t nonce) override {
    if (damage_.request_check(nonce)) return true;
    if (parts_.runner != nullptr) static_cast<void>(damage_.check());  // the monitor has no thread then
    return false;
  }
  bool inherits_urls() const override { return machine().command_version() >= kInheritedUrlsVersion; }
  std::string objection_to(const raft::MemberChange& change, const MemberInfo& lost) const override {
    return options_.replace_lost_members ? "" : manual_replacement(change, lost, options_.cluster_id);
  }
  void read(std::function<void(bool)> done) override {
    requests_.read([done = std::move(done)](const auto& view) { done(view.has_value()); });
  }
  void propose(const raft::MemberChange& change, std::function<void()> done) override {
    requests_.propose(operation_of(change), [done = std::move(done)](const auto&) { done(); });
  }
  void send_urls(raft::NodeId to, const std::vector<std::string>& urls) override {
    send(to, {.kind = ComponentMessageKind::kPeerUrls, .body = encode_peer_urls_message(urls)});
  }

  // raft::StateMachine: the key-value state machine, whose results are passed on to the components.
  raft::EntryId applied() const override { return machine().applied(); }
  raft::Result<void> apply(std::span<const raft::Entry> entries) override;
  raft::Result<raft::BackgroundWork> background_work() override;
  raft::Configuration configuration() const override { return machine().configuration(); }
  std::optional<raft::MembershipTarget> membership_target() const override { return names_.target(); }
  raft::Result<void> sync() override { return machine().sync_published(); }
  bool syncs_while_applying() const override { return true; }
  raft::Result<std::unique_ptr<raft::SnapshotSource>> open_snapshot() override {
    if (has_diverged()) return raft::fail(raft::ErrorCode::kUnavailable, "state", "has diverged");
    if (parts_.runner == nullptr) await_files();  // so that a new member finds itself in it
    return machine().open_snapshot_for_member();
  }
  raft::Result<std::unique_ptr<raft::SnapshotSink>> receive_snapshot(
      const raft::IncomingSnapshot& snapshot) override {
    return machine().receive_snapshot(snapshot);
  }
  raft::Result<void> install(std::unique_ptr<raft::SnapshotSink> received) override;
  raft::WriteBehind* write_behind() override { return machine().write_behind(); }
  bool may_apply_early(const raft::Entry& entry) const override { return machine().may_apply_early(entry); }

  [[nodiscard]] KvStateMachine& machine() const { return *parts_.machine; }
  /// Null before the driver has started, because its threads already call this member while it starts.
  [[nodiscard]] raft::Driver* started_driver() const {
    return started_driver_.load(std::memory_order_acquire);
  }
  [[nodiscard]] std::chrono::nanoseconds sleep_max() const;
  [[nodiscard]] std::optional<ServingJudge::Observation> observe() const;
  void on_status_changed(const raft::CoreStatus& status);
  void on_diverged(const Divergence& found);
  [[nodiscard]] bool lacks_keys() const;
  bool await_files() const;
  void note_state();
  void note_leader_commit(const raft::AppendEntries& append);

  const ReplicaServerOptions options_;
  const ReplicaServerParts parts_;
  const ReplicaServerEvents events_;
  const raft::LogSink log_;
  std::atomic<bool> failed_ = false;
  std::atomic<std::uint64_t> term_ = 0;
  AppliedTerms applied_terms_{machine().applied().term, machine().view().revision()};
  std::atomic<bool> has_leader_ = false;
  std::atomic<bool> is_copy_ = parts_.copy_caught_up != nullptr;
  std::atomic<raft::Index> applied_index_ = machine().applied().index;
  std::atomic<raft::Index> leader_commit_;  // the highest that a leader has reported in this term:
  std::atomic<raft::Term> leader_commit_term_;
  std::atomic<bool> has_state_ = !machine().members().empty();
  const raft::Index committed_at_start_ = parts_.log->initial_state().commit;
  std::atomic<raft::Driver*> started_driver_ = nullptr;

  DivergenceDetector divergence_;
  WatchService watches_;
  LeaseService leases_;
  VersionMonitor versions_;
  raft::MembershipManager membership_;
  MembershipRequests members_;
  VoterNames names_{options_.members_publish_names, *this, machine()};
  KeyPublisher key_{options_.public_key, *this, machine()};
  Authenticator auth_;
  SpaceMonitor space_;
  HealthMonitor health_{{.election_timeout = election_timeout(options_),
                         .request_timeout = options_.request_timeout,
                         .disk_delays = [this] { return started_driver()->disk_delays(); },
                         .peer_counters = options_.peer_counters,
                         .disks_are_full = [this] { return space_.disks_are_full(); },
                         .write_behind = machine().write_behind()},
                        *this};
  DamageMonitor damage_{
      {.verify_files = options_.verify_files,
       .is_rewriting = [this] { return space_.is_rewriting(); },
       .bytes_to_check =
           [this, at_start = parts_.log->initial_state().payload_bytes] {
             const std::uint64_t in_log = at_start + machine().bytes_written();  // until it is compacted
             return machine().bytes_on_disk() + std::min(in_log, options_.replica.compaction.bytes);
           },
       .changed = events_.damaged},
      *this,
      machine()};
  LeaderTracker leader_;
  ElectionWaiters election_{election_timeout(options_)};
  Requests requests_;
  ServingGate gate_{{.election_timeout = election_timeout(options_),
                     .request_timeout = options_.request_timeout,
                     .seed = options_.first_sequence,
                     .observe = [this] { return observe(); },
                     .changed = std::bind_front(&HealthMonitor::report_outage, &health_),
                     .is_alone = [this] { return members().size() == 1; },
                     .is_learner = [this] { return is_learner(); }}};
  using enum ComponentMessageKind;
  /// All components, in the order in which they are notified, with the peer messages that they receive. The
  /// clients of writes are answered last, because they then rely on what the comments say. The order of the
  /// others does not matter. tests/unit/server/component_registry_test.cc checks this.
  ComponentRegistry components_{
      {divergence_, {kStateHashes}},
      {watches_},                            // a watch that is created now does not deliver the write
      {leases_, {kKeepAlive, kTimeToLive}},  // a new lease is listed
      {versions_, {kVersion}},
      {members_, {kPromotion, kPeerUrls}},  // a new member can connect
      {names_},
      {key_},
      {auth_},  // a new token is valid
      {space_, {kDiskNearlyFull, kClock, kQuota}},
      {health_},
      {damage_},
      {leader_},
      {election_},
      {gate_},
      {requests_},  // answers the clients, and moves the outcomes out of the batch
  };

  raft::Driver::ProgressCounters last_progress_;  // only for alive()
  std::unique_ptr<raft::Driver> driver_;          // last, because its threads use all other members
};

raft::Result<void> ReplicaServerImpl::start() {
  term_.store(parts_.log->initial_state().hard_state.term.value(), std::memory_order_relaxed);
  raft::DriverEvents events{
      .reads_ready = [this](std::span<const std::uint64_t> tickets) { requests_.reads_ready(tickets); },
      .status_changed = [this](const raft::CoreStatus& status) { on_status_changed(status); },
      .membership_changed =
          [this](const raft::Membership& membership) { membership_.peers().configured(membership); },
      .ticked =
          [this](MemberComponent::Clock::time_point now) {
            if (started_driver() == nullptr) return;
            components_.notify(&MemberComponent::on_tick, now);
            if (leases_.is_leader_unreachable(now)) election_.notify_listeners();
          },
      .failed =
          [this](const raft::Error& error) {
            fail(error);
            components_.notify(&MemberComponent::fail_requests);
          },
      .sleep_max = [this] { return sleep_max(); },
      .snapshot_sent = options_.snapshot_sent,
  };
  const auto on_caught_up = [this] {
    is_copy_ = false;
    parts_.copy_caught_up();
  };
  const raft::DriverParts parts{
      .log = parts_.log,
      .machine = this,
      .transport = parts_.transport,
      .waiter = parts_.waiter,
      .wall_time =
          [this] { return machine().command_version() >= kEntryTimeVersion ? raft::wall_clock_now() : 0; },
      .has_threads = parts_.runner == nullptr,
      .retained = options_.retained,
      .log_room = options_.log_room,
      .state_sources = parts_.state_sources,
      .shares_steps = true,
      .copy_caught_up = is_copy_ ? std::function(on_caught_up) : nullptr,
      .sole_voter_wait = parts_.sole_voter_wait};
  ASSIGN_OR_RETURN(driver_, raft::Driver::start(options_.replica, parts, std::move(events), log_));
  requests_.set_driver(*driver_);
  started_driver_.store(driver_.get(), std::memory_order_release);
  if (parts_.runner != nullptr) {
    parts_.runner->on_started({.driver = driver_.get(), .watches = &watches_, .next_sequence = [this] {
                                 return requests_.next_sequence();
                               }});
    return {};
  }
  RETURN_IF_ERROR(space_.start());
  RETURN_IF_ERROR(damage_.start());
  return watches_.start();
}

std::chrono::nanoseconds ReplicaServerImpl::sleep_max() const {
  // A new cluster agrees on its version at the first tick after the last report.
  if (machine().command_version() == kBaseVersion) return {};
  if (!gate_.verdict().serves()) return {};  // the gate holds calls
  return std::min<std::chrono::nanoseconds>(kTickDelayMax,
                                            leases_.time_to_deadline(MemberComponent::Clock::now()));
}

std::optional<ServingJudge::Observation> ReplicaServerImpl::observe() const {
  const raft::Driver* const driver = started_driver();
  if (driver == nullptr) return std::nullopt;
  const raft::CoreStatus core = driver->status();
  const auto awaits_promotion = [this](const MemberInfo& one) {
    return one.id == self() && one.promote_when_caught_up;
  };
  ServingJudge::Observation seen{
      .now = MemberComponent::Clock::now(),
      .has_leader = core.leader && has_leader(),
      .has_diverged = has_diverged(),
      .is_joining = !has_state() || (is_learner() && std::ranges::any_of(members(), awaits_promotion)),
      .commit = core.commit,
      .last = core.last.index,
      .durable = core.durable,
      .applied = applied_index_.load(std::memory_order_relaxed),
      .receive_work = parts_.transport->partial_reads(),
      .stored = machine().stored(),
      .is_short_of_memory = is_short_of_memory(machine(), options_.replica.core),
      .is_quorum_silent = driver->is_quorum_silent()};
  for (const raft::NodeId peer : driver->membership().voters) {
    if (peer != self() && connected(peer))
      seen.round_trip = std::max<ServingJudge::Duration>(
          seen.round_trip, std::min(parts_.transport->round_trip(peer), election_timeout(options_)));
  }
  if (core.leader && core.leader != self()) {
    seen.commit = std::max(core.commit, leader_commit_.load(std::memory_order_relaxed));
    seen.link_stalled = parts_.transport->stalled_for(*core.leader);
    if (!connected(*core.leader)) seen.link_stalled.reset();
  }
  if (seen.applied < seen.commit) seen.apply_work = static_cast<std::uint64_t>(health_.state_work().count());
  return seen;
}

void ReplicaServerImpl::move_leader(raft::NodeId target, TransferDone done) {
  if (!is_leader()) return done(std::unexpected(ServerError::kNotLeader));
  if (!may_lead(members(), target)) return done(std::unexpected(ServerError::kBadTransferee));
  leader_.await_leader(target, std::move(done));
  if (target != self()) driver_->transfer_leadership(target);
}

/// Whether only the members' keys could keep strangers out, but the cluster does not have them yet.
bool ReplicaServerImpl::lacks_keys() const {
  if (stores_keys() || !membership_.admission().would_check()) return false;
  const auto is_plain = [](const std::string& text) {
    const auto url = raft::parse_url(text);
    return url && !url->has_tls() && !raft::is_local_url(*url);
  };
  const auto has_plain_url = [&](const MemberInfo& one) {
    return std::ranges::any_of(one.peer_urls, is_plain);
  };
  return options_.has_open_peer_port || std::ranges::any_of(members(), has_plain_url);
}

void ReplicaServerImpl::close_peer_ports(const std::function<void(const std::string&)>& done) {
  if (!lacks_keys()) return done("");
  versions_.confirm_early(kMemberKeysVersion, VersionMonitor::Clock::now(), [this, done](bool has_confirmed) {
    const std::string text = has_confirmed ? "the upgrade is now confirmed, so that the members can check "
                                             "each other's keys; a rollback is no longer possible"
                                           : "the members only check each other's keys once the upgrade is "
                                             "confirmed, which needs all of them to run this release";
    report(raft::LogLevel::kWarning, has_confirmed ? "upgrade-confirmed" : "upgrade-not-confirmed",
           {{"msg", text}});
    done(text);
  });
}

void ReplicaServerImpl::send(raft::NodeId to, const ComponentMessage& message) {
  std::vector<raft::Message> messages;
  // The leader may rely on this term: on_status_changed() has stored it before any vote in it was sent.
  messages.emplace_back(
      raft::PeerMessage{.term = raft::Term(term_.load()),
                        .bytes = std::make_shared<const std::string>(encode_component_message(message))});
  parts_.transport->send(to, std::move(messages));
}

void ReplicaServerImpl::on_status_changed(const raft::CoreStatus& status) {
  term_.store(status.term.value());
  components_.notify(&MemberComponent::on_status_changed, status);
  // In this order, requests wait whenever they find that the leader was just lost.
  if (!status.leader && has_leader()) election_.begin_election(MemberComponent::Clock::now());
  has_leader_.store(status.leader.has_value(), std::memory_order_relaxed);
  gate_.update();
  if (status.leader) election_.end_election();
}

void ReplicaServerImpl::on_diverged(const Divergence& found) {
  watches_.end_streams();
  if (events_.diverged) events_.diverged(found);
}

/// A state that replaces a damaged one is only served when it has all that clients may have seen of that one.
void ReplicaServerImpl::note_state() {
  applied_index_.store(applied().index, std::memory_order_relaxed);
  if (!has_state() && applied().index >= committed_at_start_)
    has_state_.store(true, std::memory_order_release);
}

raft::Result<void> ReplicaServerImpl::apply(std::span<const raft::Entry> entries) {
  health_.on_apply_thread();
  machine().collect(watches_.begin_batch());
  IsAwaited is_awaited;  // a runner compares the whole outcomes of all members
  if (parts_.runner == nullptr) is_awaited = std::bind_front(&Requests::is_awaited, &requests_);
  ASSIGN_OR_RETURN(std::vector<AppliedCommand> outcomes, machine().apply(entries, is_awaited));
  AppliedBatch batch(entries, std::move(outcomes), machine());
  if (!entries.empty())
    applied_terms_.on_applied(entries.front().term, entries.back().term, batch.view.revision());
  note_state();
  if (parts_.runner != nullptr) parts_.runner->on_applied(batch);
  components_.notify(&MemberComponent::on_applied, batch);
  // The driver leaves time for background work only while no entry waits. This is its floor.
  for (std::uint64_t steps = machine().take_owed_steps(); steps > 0; --steps) {
    ASSIGN_OR_RETURN(const raft::BackgroundWork left, background_work());
    if (left != raft::BackgroundWork::kMore) break;
  }
  return {};
}

raft::Result<raft::BackgroundWork> ReplicaServerImpl::background_work() {
  health_.on_apply_thread();
  ASSIGN_OR_RETURN(const bool more, machine().compact_some());
  space_.answer_compactions();
  if (more) return raft::BackgroundWork::kMore;
  const bool is_done = !machine().has_retired_states() && !machine().compacting();
  return is_done ? raft::BackgroundWork::kNone : raft::BackgroundWork::kBlocked;
}

raft::Result<void> ReplicaServerImpl::install(std::unique_ptr<raft::SnapshotSink> received) {
  RETURN_IF_ERROR(machine().install(std::move(received)));
  applied_terms_.on_applied(applied_terms_.newest(), applied().term, local_view().revision());
  if (parts_.runner != nullptr) parts_.runner->on_snapshot_installed();
  components_.notify(&MemberComponent::on_snapshot_installed);
  note_state();
  return {};
}

/// Waits until the files have what is applied now. Returns false if the disk fails or counts as hung.
bool ReplicaServerImpl::await_files() const {
  return await_waiting_writes(machine(), [this] { return !failed_ && gate_.verdict() != kAheadOfHungDisk; });
}

/// Rows that lack answered writes would make a backup that looks complete.
std::unique_ptr<DatabaseSnapshot> ReplicaServerImpl::open_rows() const {
  if (await_files()) return machine().open_rows();
  return unreadable_rows(machine());
}

ServerStatus ReplicaServerImpl::status() const {
  const raft::CoreStatus core = driver_->status();
  ServerStatus status;
  status.cluster_id = options_.cluster_id;
  status.member = self();
  status.leader = core.leader;
  status.term = core.term;
  status.commit = core.commit;
  status.applied = driver_->applied();
  status.learner = is_learner();
  status.diverged = has_diverged();
  status.is_copy = is_copy_ || core.is_reverted;
  status.is_reverted = core.is_reverted;
  status.agreed_index = divergence_.agreed_index();
  status.command_version = machine().command_version();
  status.proposals_committed = core.commit.value();
  status.leader_changes = leader_.changes();
  status.heartbeats_late = leader_.heartbeats_late();
  status.peer_losses = driver_->peer_losses();
  status.conditions_begun = health_.count();
  status.is_peer_port_open =
      !stores_keys() && has_state() && membership_.admission().is_closed() && lacks_keys();
  status.not_admitted = membership_.admission().waiting(MemberComponent::Clock::now());
  requests_.fill_counts(status);
  return status;
}

void ReplicaServerImpl::disconnected(raft::NodeId peer) {
  if (raft::Driver* const driver = started_driver()) driver->disconnected(peer);
}

void ReplicaServerImpl::receive(raft::NodeId from, std::vector<raft::Message> messages) {
  raft::Driver* const driver = started_driver();
  if (driver == nullptr) return;
  for (const raft::Message& message : messages) {
    if (const auto* append = std::get_if<raft::AppendEntries>(&message)) note_leader_commit(*append);
    const auto* peer_message = std::get_if<raft::PeerMessage>(&message);
    if (peer_message != nullptr && peer_message->bytes != nullptr)
      components_.on_message(from, membership_.peers().is_member(from), *peer_message->bytes, has_state(),
                             peer_message->term);
  }
  std::erase_if(messages,
                [](const raft::Message& one) { return std::holds_alternative<raft::PeerMessage>(one); });
  if (!messages.empty()) driver->receive(from, std::move(messages));
}

/// Entries that have waited on a slow link carry an older commit index than the heartbeats that passed them.
void ReplicaServerImpl::note_leader_commit(const raft::AppendEntries& append) {
  if (append.term.value() < term_.load(std::memory_order_relaxed)) return;
  const bool is_new_term =
      leader_commit_term_.exchange(append.term, std::memory_order_relaxed) != append.term;
  if (is_new_term || append.commit > leader_commit_.load(std::memory_order_relaxed))
    leader_commit_.store(append.commit, std::memory_order_relaxed);
}

bool ReplicaServerImpl::alive() {
  const auto now = driver_->progress_counters();
  driver_->wake();  // an idle member might not step before the next call
  return std::exchange(last_progress_, now).raft_steps != now.raft_steps &&
         std::ranges::none_of(conditions(), &Condition::is_fatal);
}

void ReplicaServerImpl::resign_leadership(std::chrono::milliseconds limit) {
  if (!is_leader() || count_voters(members()) < 2) return;
  driver_->transfer_leadership(std::nullopt);
  leader_.wait_for_another(self(), limit);
}

void ReplicaServerImpl::stop() {
  if (!driver_) return;
  components_.notify(&MemberComponent::fail_requests);
  components_.notify(&MemberComponent::stop_threads);
  driver_->stop();
}

}  // namespace

raft::Result<std::unique_ptr<ReplicaServer>> ReplicaServer::start(const ReplicaServerOptions& options,
                                                                  ReplicaServerParts parts, raft::LogSink log,
                                                                  ReplicaServerEvents events) {
  auto member = std::make_unique<ReplicaServerImpl>(options, parts, std::move(log), std::move(events));
  RETURN_IF_ERROR(member->start());
  return member;
}

}  // namespace kv
