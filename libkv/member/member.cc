#include "libkv/member/member.h"

#include <leveldb/env.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "libkv/api/metrics.h"
#include "libkv/machine/command_version.h"
#include "libkv/member/backup_support.h"
#include "libkv/member/certificates.h"
#include "libkv/member/client_servers.h"
#include "libkv/member/first_start.h"
#include "libkv/member/founding_file.h"
#include "libkv/member/founding_message.h"
#include "libkv/member/last_start.h"
#include "libkv/member/member_list.h"
#include "libkv/member/move.h"
#include "libkv/member/node_options.h"
#include "libkv/member/peers.h"
#include "libkv/member/recovery.h"
#include "libkv/member/resync.h"
#include "libkv/member/unknown_peers.h"
#include "libkv/server/membership/reconfiguration.h"
#include "libkv/server/replica_server.h"
#include "libraft/base/detached.h"
#include "libraft/base/units.h"
#include "libraft/core/describe.h"
#include "libraft/disk/disk_env.h"
#include "libraft/net/asio_transport.h"

namespace kv::member {
namespace {

using std::chrono::milliseconds;

/// A new member waits up to this time until the cluster knows its name before it serves clients. etcd does
/// the same, with its option --wait-cluster-ready-timeout. Without a majority, clients can then still make
/// requests that need none.
constexpr milliseconds kPublishWaitMax{5000};
/// How soon the name and the client URLs are sent again. Each further time takes twice as long.
constexpr std::chrono::seconds kPublishIntervalMin{1};

/// Interval between measurements of the round-trip time to peers, as in etcd.
constexpr milliseconds kSampleInterval{4000};

constexpr milliseconds kTickInterval{20};

/// How long a member that has founded a cluster alone also gives way to former peers that know it by another
/// ID, as those of a restored cluster do. Later, a wrong URL in some other cluster must not stop it.
constexpr std::chrono::minutes kProbation{10};

/// Interval between checks when certificates expire.
constexpr std::chrono::seconds kCertificateCheckInterval{10};

/// The first entry of a cluster, which consists of its initial members. It is not in any log. Members that
/// join later receive a snapshot instead.
constexpr raft::EntryId kBootstrapEntry{raft::Index(1), raft::Term(1)};

raft::Result<void> check_former_cluster(const DataDirectory& directory) {
  const auto text = directory.read(directory.former_cluster_file());
  if (!text) return {};
  return raft::fail(raft::ErrorCode::kMismatch, directory.former_cluster_file(),
                    *text + " and remove this file");
}

/// An error is only logged, so that a full disk does not prevent the start.
void lock_out_etcd(const DataDirectory& directory, const raft::LogSink& log) {
  const auto renamed = directory.lock_out_etcd();
  if (!renamed) {
    log_event(log, raft::LogLevel::kWarning, "etcd-not-locked-out", {{"error", renamed.error().text()}});
  } else if (!renamed->empty()) {
    log_event(log, raft::LogLevel::kWarning, "etcd-data-set-aside",
              {{"msg", "etcd has run in this data directory; what clients wrote to it is not in kvd"},
               {"path", *renamed}});
  }
}

/// Returns a different part of `bytes` for each member: 70, 100 and 130 % if there are three. All members
/// store the same data, so with write buffers of equal size they would write their tables at the same time,
/// and clients would have to wait for all of them.
std::size_t spread(std::size_t bytes, const MemberList& list) {
  const auto before_self = std::ranges::count_if(
      list.members, [&](const kv::MemberInfo& member) { return member.id < list.self; });
  return bytes * (40 + 120 * (static_cast<std::size_t>(before_self) + 1) / (list.members.size() + 1)) / 100;
}

std::chrono::sys_seconds utc_now(const Config& config) {
  return std::chrono::floor<std::chrono::seconds>(config.environment.wall_time());
}

class RunningNode final : public Member {
 public:
  RunningNode(const Config& config, raft::LogSink log, StartProgress progress)
      : config_(config), log_(std::move(log)), progress_(std::move(progress)), expiry_log_(log_) {}
  ~RunningNode() override { RunningNode::stop(milliseconds(0)); }

  raft::Result<void> start(const std::stop_token& stop);
  [[nodiscard]] bool ready() const override { return serving_ && server_->has_leader() && published(); }
  [[nodiscard]] bool lacks_leader() const override { return serving_ && !server_->has_leader(); }
  [[nodiscard]] std::string status_line() const override;
  [[nodiscard]] bool alive() override { return server_->alive(); }
  [[nodiscard]] KvServer& server() override { return *server_; }
  raft::Result<void> run_until(const std::function<bool()>& done) override;
  [[nodiscard]] bool must_restart() override {
    return is_replaced_ || state_recovery_.must_restart(*server_, config_.data_dir, log_);
  }
  raft::Result<void> tick() override;
  void stop(milliseconds limit) override;

 private:
  // The steps of start(), in this order.
  raft::Result<void> bind_peer_port(const MemberList& member_list);
  raft::Result<void> open_state(const MemberList& member_list);
  raft::Result<void> update_last_start();
  raft::Result<void> start_replica(const MemberList& member_list);
  raft::Result<void> start_client_servers();

  std::string respond_to_member_list_request(std::uint64_t cluster, std::string_view bytes);
  raft::Result<void> on_removed();
  void clear_replaced_urls();
  void write_last_start_file();
  std::function<void(std::chrono::nanoseconds)> observe_duration(kv::api::Timed what) const {
    return [metrics = metrics_.get(), what](std::chrono::nanoseconds took) { metrics->observe(what, took); };
  }
  void publish(std::chrono::steady_clock::time_point now);
  [[nodiscard]] bool published() const;
  void serve_clients();
  void check_certificates();
  void report_expiries(const std::vector<CertificateExpiry>& expiries);
  void save_index();
  std::optional<raft::DiskSpace> measure_disk_space();
  void look_up_unknown_peers(std::chrono::steady_clock::time_point now);
  [[nodiscard]] std::string election_line() const;
  [[nodiscard]] std::string name_of(raft::NodeId id) const;

  const Config config_;
  const raft::LogSink log_;
  const StartProgress progress_;
  const std::unique_ptr<kv::api::Metrics> metrics_ = kv::api::Metrics::create();
  const raft::DiskOptions disk_options_;
  const DataDirectory directory_ = config_.directory();
  std::promise<raft::Error> failure_;
  const std::shared_future<raft::Error> failed_ = failure_.get_future();
  std::unique_ptr<leveldb::Env> env_;
  std::unique_ptr<raft::LogStore> wal_;
  std::unique_ptr<kv::KvStateMachine> machine_;
  std::unique_ptr<raft::PeerTransport> transport_;
  std::optional<Peers> peers_;
  std::optional<BackupSupport> backups_;  // only with the disk of the machine
  std::unique_ptr<kv::ReplicaServer> server_;
  std::optional<ClientServers> client_servers_;
  bool serving_ = false;
  bool is_replaced_ = false;  // the next start sets the data aside
  std::chrono::steady_clock::time_point serve_deadline_;
  std::chrono::steady_clock::time_point next_publish_;
  std::chrono::seconds publish_interval_ = kPublishIntervalMin;
  std::chrono::steady_clock::time_point next_sample_;
  std::atomic<bool> removed_ = false;  // reported by a peer
  std::atomic<std::uint64_t> receiving_bytes_ =
      0;  // of a snapshot from the leader; 0: none is being received
  StateRecovery state_recovery_;
  LastStart last_start_;                         // content of the file last-start
  std::atomic<bool> peer_urls_updated_ = false;  // the cluster has the new peer URLs
  raft::NodeId self_;
  Identity identity_;
  std::chrono::steady_clock::time_point probation_end_;
  std::atomic<std::uint64_t> former_cluster_ = 0;  // whose members look for this one, which is alone
  raft::Founders founders_;                        // of the cluster; empty if they are not known
  std::vector<kv::MemberInfo> members_at_start_;   // the members that were known at the start
  ExpiryLog expiry_log_;
  std::chrono::steady_clock::time_point next_certificate_check_;
  std::future<std::vector<CertificateExpiry>> expiries_;  // valid while the files are being read
  UnknownPeers unknown_peers_{config_};
};

raft::Result<void> RunningNode::start(const std::stop_token& stop) {
  RETURN_IF_ERROR(create_own_certificates(config_, utc_now(config_)));
  client_servers_.emplace(config_, *metrics_, log_);
  RETURN_IF_ERROR(client_servers_->serve_probes());
  RETURN_IF_ERROR(finish_move(config_, log_, progress_, stop));
  std::unique_ptr<FirstStart> first_start;
  MemberList member_list;
  const bool founds = FirstStart::is_due(config_);
  if (!founds) {
    if (!directory_.is_in_use()) progress_.step("contacting the other members of the cluster");
    ASSIGN_OR_RETURN(member_list, find_member_list(config_));
  }
  if (founds || member_list.is_lost) {
    first_start = std::make_unique<FirstStart>(config_, log_, progress_.waiting);
    RETURN_IF_ERROR(first_start->open());
    ASSIGN_OR_RETURN(member_list, first_start->wait(stop));
  }
  self_ = member_list.self;
  members_at_start_ = member_list.members;
  // The peer port comes first. If it is in use, another process may be using the data directory as well. At
  // the first start it is open already, and answers the members that have not founded the cluster yet.
  if (!first_start) RETURN_IF_ERROR(bind_peer_port(member_list));
  RETURN_IF_ERROR(open_state(member_list));
  RETURN_IF_ERROR(update_last_start());
  RETURN_IF_ERROR(keep_earlier_promise(config_));
  if (first_start) {
    first_start.reset();
    probation_end_ = config_.environment.now() + kProbation;
    RETURN_IF_ERROR(bind_peer_port(member_list));
  }
  RETURN_IF_ERROR(start_replica(member_list));
  return start_client_servers();
}

raft::Result<void> RunningNode::bind_peer_port(const MemberList& member_list) {
  ASSIGN_OR_RETURN(auto options, transport_options(config_, member_list, log_));
  const auto founding = read_founding_file(directory_);
  if (founding && raft::founded_cluster(founding->state.founders) == member_list.cluster)
    founders_ = founding->state.founders;
  options.member_list = [this, cluster = member_list.cluster](std::string_view request) {
    return respond_to_member_list_request(cluster, request);
  };
  options.is_removed = [this](raft::NodeId id) { return machine_->was_removed(id); };
  options.on_other_cluster = [this](std::uint64_t cluster, raft::NodeId wanted) {
    // A cluster that was restored or recovered has no founders.
    const bool is_alone = founders_.size() == 1 && machine_->members().size() == 1;
    if (is_alone && (wanted == self_ || config_.environment.now() < probation_end_))
      former_cluster_ = cluster;
  };
  options.on_unknown_peer = [this] { unknown_peers_.on_connected(); };
  options.on_removed = [this](const std::string&) { removed_.store(true, std::memory_order_relaxed); };
  auto transport = config_.environment.transport(std::move(options));
  if (!transport) return raft::fail(with_option_name("listen-peer-urls", std::move(transport.error())));
  transport_ = std::move(*transport);
  return {};
}

/// Responds to a server that wants to join the cluster, or that has not founded one yet.
std::string RunningNode::respond_to_member_list_request(std::uint64_t cluster, std::string_view bytes) {
  std::string members = encode_member_list(cluster, machine_->members());
  const auto request = decode_founding_request(bytes);
  if (!request) return members;
  return encode_founding_response(
      {.report = {.cluster = cluster, .sender = {.member = self_}, .founders = founders_},
       .token = {},
       .initial_cluster = {},
       .member_list = std::move(members),
       .replacement =
           request->replaces ? server_->replace_lost_member(*request->replaces, request->sender.nonce) : ""});
}

raft::Result<void> RunningNode::open_state(const MemberList& member_list) {
  identity_ = {member_list.cluster, member_list.self.value()};
  if (directory_.state() == DataDirectory::State::kEmpty) RETURN_IF_ERROR(directory_.begin_first_start());
  RETURN_IF_ERROR(directory_.claim(identity_));
  leveldb::Env* const disk = config_.environment.disk;
  env_ = disk != nullptr ? std::make_unique<raft::FailStopEnv>(disk) : raft::make_disk_env(disk_options_);
  const raft::EntryId first = member_list.is_initial_member ? kBootstrapEntry : raft::EntryId();
  RETURN_IF_ERROR(directory_.check_log(identity_));
  progress_.step("opening the log");
  raft::LogOptions log_options{
      .env = env_.get(),
      .path = config_.wal_dir,
      .first_base = first,
      .may_store_commit = [this] { return machine_->command_version() >= kv::kCommitIndexVersion; },
      .appended = observe_duration(kv::api::Timed::kLogSync),
      .may_use_segments = [this] { return machine_ && machine_->command_version() >= kv::kSegmentsVersion; }};
  ASSIGN_OR_RETURN(wal_, raft::open_log_store(log_options));
  ASSIGN_OR_RETURN(const bool resynced,
                   resync_if_ordered(config_, member_list.cluster, *env_, *wal_, log_, progress_.step));
  if (resynced) {
    wal_.reset();
    log_options.first_base = {};
    ASSIGN_OR_RETURN(wal_, raft::open_log_store(log_options));
  }
  RETURN_IF_ERROR(directory_.end_first_start());
  // A member must be able to start with a full disk.
  const auto recorded = directory_.record_log(identity_);
  if (!recorded && recorded.error().code != raft::ErrorCode::kNoSpace) return raft::fail(recorded.error());
  lock_out_etcd(directory_, log_);
  progress_.step("opening the database");
  kv::StateMachineObserver observer{
      .clock = [this] { return config_.environment.now().time_since_epoch(); },
      .applied = observe_duration(kv::api::Timed::kApply),
      .synced = observe_duration(kv::api::Timed::kStateSync),
      .reclaimed = observe_duration(kv::api::Timed::kDefragment),
      .receiving = [this](std::uint64_t bytes) { receiving_bytes_.store(bytes, std::memory_order_relaxed); }};
  ASSIGN_OR_RETURN(
      machine_,
      kv::KvStateMachine::open(
          {.env = env_.get(),
           .path = directory_.states(),
           .members = member_list.is_initial_member ? member_list.members : std::vector<kv::MemberInfo>(),
           .write_buffer_bytes = spread(kv::KvStateMachineOptions().write_buffer_bytes, member_list),
           .use_saved_index = true,
           .cluster_id = member_list.cluster,
           .log_base = wal_->initial_state().base.index,
           .first = first,
           .observer = std::move(observer)}));
  return {};
}

/// Saves the options of this start. Must be called before the cluster is informed of them.
raft::Result<void> RunningNode::update_last_start() {
  std::vector<std::string> known;
  ASSIGN_OR_RETURN(const auto last, read_last_start(directory_));
  for (const kv::MemberInfo& member : machine_->members()) {
    if (member.id != self_) continue;
    known = member.peer_urls;
    // If the last start was by a version that did not write this file, only the cluster knows which member
    // the directory belongs to.
    if (!last && !member.name.empty()) RETURN_IF_ERROR(check_owner(member.name, known, config_));
  }
  last_start_ = make_last_start(last, config_, known);
  if (last != last_start_) write_last_start_file();
  return {};
}

/// Removes the replaced peer URLs from the file last-start. If the process crashes before this, the next
/// start finds that the cluster already has the new ones.
void RunningNode::clear_replaced_urls() {
  last_start_.peer_urls.replaces.clear();
  write_last_start_file();
}

/// An error is only logged, so that a full disk does not prevent the start. The next start then compares its
/// options with those of an earlier one, or with the table of members.
void RunningNode::write_last_start_file() {
  if (const auto written = write_last_start(directory_, last_start_); !written)
    log_event(log_, raft::LogLevel::kError, "last-start-write-failed", {{"error", written.error().text()}});
}

raft::Result<void> RunningNode::start_replica(const MemberList& member_list) {
  const bool urls_changed = !last_start_.peer_urls.replaces.empty();
  peers_.emplace(config_, member_list, urls_changed, *transport_, log_);
  if (machine_->members().empty() && member_list.members.empty()) {
    // This member was stopped before it received a snapshot, and does not know the addresses of its peers.
    ASSIGN_OR_RETURN(const MemberList others, fetch_member_list(config_));
    peers_->connect(others.members);
  }
  kv::ReplicaServerOptions options = server_options(config_, member_list, last_start_.peer_urls);
  if (config_.jwt) {
    ASSIGN_OR_RETURN(options.auth.jwt, kv::Jwt::load(*config_.jwt));
  }
  options.peer_counters = [this] { return transport_->counters(); };
  if (config_.environment.disk == nullptr) {
    backups_.emplace(config_.data_dir, member_list.cluster);
    options.disk_space = [this] { return measure_disk_space(); };
    options.retained = [this] { return backups_->retained(); };
  }
  ASSIGN_OR_RETURN(server_,
                   kv::ReplicaServer::start(
                       options, {wal_.get(), machine_.get(), transport_.get(), transport_.get()}, log_,
                       {.failed = [this](const raft::Error& error) { failure_.set_value(error); },
                        .diverged = [this](const auto& found) { state_recovery_.on_diverged(found); },
                        .peers_changed = [this](const auto& all) { peers_->connect(all); },
                        .peer_urls_updated = [this] { peer_urls_updated_ = true; }}));
  return transport_->start_without_thread(
      [this](raft::NodeId from, std::vector<raft::Message> messages) {
        server_->receive(from, std::move(messages));
      },
      [this](raft::NodeId peer) { server_->disconnected(peer); });
}

raft::Result<void> RunningNode::start_client_servers() {
  RETURN_IF_ERROR(client_servers_->listen(*server_, [this] { return peers_->metrics(); }));
  serve_deadline_ = config_.environment.now() + scaled(config_, kPublishWaitMax);
  if (published()) serve_clients();
  return {};
}

void RunningNode::serve_clients() {
  serving_ = true;
  client_servers_->serve_clients();
  const std::vector<Url>& urls = config_.listen_client_urls;
  const kv::Origin origin = server_->origin();
  log_event(log_, raft::LogLevel::kInfo, "serving",
            {{"msg", "ready to serve client requests"},
             {"name", config_.name},
             {"member", raft::describe(origin.member)},
             {"cluster", raft::describe(raft::NodeId(origin.cluster_id))},
             {"client_url", urls.empty() ? "none" : urls.front().text()},
             {"data_dir", config_.data_dir}});
}

/// Sends this member's name and client URLs to the cluster at the start, and again until the cluster has
/// them: the message to the leader is lost if the connection breaks, and clients are not served before.
void RunningNode::publish(std::chrono::steady_clock::time_point now) {
  if (now < next_publish_ || !server_->has_leader()) return;
  if (publish_interval_ > kPublishIntervalMin && published()) {
    next_publish_ = std::chrono::steady_clock::time_point::max();
    return;
  }
  next_publish_ = now + publish_interval_;
  publish_interval_ *= 2;
  kv::PublishMemberOp op{server_->status().member, config_.name, texts(config_.advertise_client_urls)};
  server_->write(std::move(op), [](const std::expected<kv::Outcome, kv::RequestFailure>&) {});
}

/// Returns whether the cluster has this member's name and client URLs, according to the log entries that have
/// been applied here.
bool RunningNode::published() const {
  for (const kv::MemberInfo& member : server_->members()) {
    if (member.id != self_) continue;
    return member.name == config_.name && member.client_urls == texts(config_.advertise_client_urls);
  }
  return false;
}

/// Certificates that this member created itself are renewed before they expire. The listeners then load them.
void RunningNode::check_certificates() {
  const auto now = utc_now(config_);
  if (const auto created = create_own_certificates(config_, now); !created)
    log_event(log_, raft::LogLevel::kError, "certificate-not-created", {{"error", created.error().text()}});
  if (expiries_.valid() || certificate_files(config_).empty()) return;
  // The files may be on a network file system that hangs.
  expiries_ = raft::run_detached("certificates", [config = config_] { return read_expiries(config); });
  expiries_.wait_for(config_.heartbeat_interval);
}

void RunningNode::report_expiries(const std::vector<CertificateExpiry>& expiries) {
  expiry_log_.report(expiries, utc_now(config_));
  std::vector<kv::api::CertificateMetrics> metrics;
  for (const auto& [file, validity] : expiries)
    metrics.push_back({.option = file.option,
                       .file = file.path,
                       .expires = validity.until.time_since_epoch().count(),
                       .renewal = renewal_time(validity).time_since_epoch().count()});
  metrics_->set_certificates(std::move(metrics));
}

/// A new member has no table of members until it has received a snapshot. Other members may not know yet that
/// a member was removed.
void RunningNode::look_up_unknown_peers(std::chrono::steady_clock::time_point now) {
  const std::vector<kv::MemberInfo> known = server_->members();
  auto members = unknown_peers_.poll(known.empty() ? members_at_start_ : known, now);
  if (!members) return;
  std::erase_if(*members, [this](const kv::MemberInfo& member) { return machine_->was_removed(member.id); });
  peers_->add(*members);
}

/// Returns the space on the disk of the data or that of the log, whichever is fuller.
std::optional<raft::DiskSpace> RunningNode::measure_disk_space() {
  std::optional<raft::DiskSpace> fuller;
  for (const std::string& directory : {config_.data_dir, config_.wal_dir}) {
    const auto space = raft::disk_space(directory, disk_options_);
    if (space && (!fuller || space->free + fuller->required < fuller->free + space->required)) fuller = space;
  }
  if (fuller) metrics_->set_disk_space(*fuller);
  if (fuller) backups_->set_disk_space(*fuller);
  return fuller;
}

std::string RunningNode::status_line() const {
  const kv::ServerStatus status = server_->status();
  if (!status.leader) return election_line();
  const std::string leader = name_of(*status.leader);
  const std::string applied = std::to_string(status.applied.value());
  const std::uint64_t received = receiving_bytes_.load(std::memory_order_relaxed);
  if (received > 0)
    return "receiving a snapshot from " + leader + ": " + raft::format_bytes(received) + " so far";
  if (!published()) {
    return "catching up with the leader, " + leader + ": applied " + applied + " of " +
           std::to_string(status.commit.value()) + " log entries";
  }
  return (*status.leader == self_ ? "leader" : "follower of " + leader) + ", term " +
         std::to_string(status.term.value()) + ", applied " + applied;
}

/// Describes why there is no leader, as far as this member can tell.
std::string RunningNode::election_line() const {
  std::size_t voters = 0;
  std::size_t connected = 0;
  for (const kv::MemberInfo& member : server_->members()) {
    if (member.learner) continue;
    ++voters;
    if (member.id == self_ || transport_->connected(member.id)) ++connected;
  }
  if (voters == 0) return "waiting for the leader of the cluster to connect";
  return (connected > voters / 2 ? "waiting for the election of a leader: "
                                 : "waiting for a majority of the members: ") +
         std::to_string(connected) + " of " + std::to_string(voters) + " connected";
}

/// Returns the name of a member, or its ID if the name is not known.
std::string RunningNode::name_of(raft::NodeId id) const {
  // A new member has no table of members until it has received a snapshot.
  for (const auto& members : {server_->members(), members_at_start_}) {
    const auto found = std::ranges::find(members, id, &kv::MemberInfo::id);
    if (found != members.end() && !found->name.empty()) return found->name;
  }
  return raft::describe(id);
}

/// If this server has run without its volume, a member with its name and URLs has taken its place. It then
/// replaces that one in turn.
raft::Result<void> RunningNode::on_removed() {
  if (is_replaced_) return {};
  const bool heals = config_.replace_lost_members && config_.environment.disk == nullptr;
  const MemberList list = heals ? fetch_member_list(config_).value_or(MemberList()) : MemberList();
  const MemberInfo* const successor =
      find_lost_member(list.members, texts(config_.initial_advertise_peer_urls));
  if (list.cluster != identity_.cluster || successor == nullptr || successor->id == self_ ||
      successor->name != config_.name) {
    return raft::fail(raft::ErrorCode::kMismatch, config_.data_dir,
                      "this member was removed from the cluster; to add it again, run kvctl member add and "
                      "use an empty --data-dir");
  }
  RETURN_IF_ERROR(directory_.order_set_aside());
  log_event(log_, raft::LogLevel::kWarning, "old-data-set-aside",
            {{"msg", "this member was replaced, and joins again"}, {"data_dir", config_.data_dir}});
  is_replaced_ = true;
  return {};
}

raft::Result<void> RunningNode::run_until(const std::function<bool()>& done) {
  for (;; config_.environment.sleep(kTickInterval)) {
    RETURN_IF_ERROR(tick());
    if (must_restart())
      return raft::fail(raft::ErrorCode::kUnavailable, config_.data_dir,
                        "must be replaced; start the member again");
    if (done()) return {};
  }
}

raft::Result<void> RunningNode::tick() {
  if (failed_.wait_for(milliseconds(0)) == std::future_status::ready) return raft::fail(failed_.get());
  if (removed_.load(std::memory_order_relaxed) || server_->removed()) return on_removed();
  RETURN_IF_ERROR(directory_.check_unchanged(identity_));
  if (former_cluster_ != 0) {
    RETURN_IF_ERROR(
        directory_.write(directory_.former_cluster_file(), describe_former_cluster(former_cluster_)));
    return check_former_cluster(directory_);
  }
  if (peer_urls_updated_.exchange(false)) clear_replaced_urls();
  const auto now = config_.environment.now();
  publish(now);
  if (!serving_ && (published() || now >= serve_deadline_)) serve_clients();
  peers_->log_names(server_->members());
  look_up_unknown_peers(now);
  if (backups_) backups_->poll(*server_, *metrics_, now);
  if (now >= next_certificate_check_) {
    next_certificate_check_ = now + kCertificateCheckInterval;
    check_certificates();
  }
  if (expiries_.valid() && raft::is_ready(expiries_)) report_expiries(expiries_.get());
  if (now < next_sample_) return {};
  next_sample_ = now + kSampleInterval;
  peers_->observe_round_trips(*metrics_);
  return {};
}

/// Without the index, the next start takes longer, so an error is only logged.
void RunningNode::save_index() {
  const auto space = raft::disk_space(config_.data_dir, disk_options_);
  if (space ? space->is_low() : config_.environment.disk != nullptr) return;
  if (const auto saved = machine_->save_index(); !saved)
    log_event(log_, raft::LogLevel::kWarning, "index-not-saved", {{"error", saved.error().text()}});
}

void RunningNode::stop(milliseconds limit) {
  // Transfer leadership while the peers can still be informed, then close the connections of clients.
  if (server_ && limit.count() > 0) server_->resign_leadership(limit / 2);
  if (client_servers_) client_servers_->drain(limit / 2);
  if (server_) server_->stop();
  if (transport_) transport_->stop();
  client_servers_.reset();
  server_.reset();
  if (machine_ && limit.count() > 0) save_index();
  machine_.reset();
  wal_.reset();
}

}  // namespace

raft::Result<std::unique_ptr<Member>> Member::start(Config config, raft::LogSink log, StartProgress progress,
                                                    const std::stop_token& stop) {
  RETURN_IF_ERROR(config.directory().set_aside_if_ordered());
  RETURN_IF_ERROR(complete_config(config));
  RETURN_IF_ERROR(check_former_cluster(config.directory()));
  if (!log) log = [](raft::LogLevel, std::string_view) {};
  if (!progress.step) progress.step = [](const std::string&) {};
  if (!progress.waiting) progress.waiting = progress.step;
  RETURN_IF_ERROR(recover_before_start(config, log, progress.step));
  auto node = std::make_unique<RunningNode>(config, std::move(log), std::move(progress));
  RETURN_IF_ERROR(node->start(stop));
  return node;
}

}  // namespace kv::member
