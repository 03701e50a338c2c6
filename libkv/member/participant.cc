#include "libkv/member/participant.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "libkv/directory/restored_log.h"
#include "libkv/legacy/conversion.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/tables/ids.h"
#include "libkv/member/access.h"
#include "libkv/member/advice.h"
#include "libkv/member/bootstrap.h"
#include "libkv/member/cluster_config.h"
#include "libkv/member/move.h"
#include "libkv/member/peer_schemes.h"
#include "libkv/member/recovery.h"
#include "libkv/member/restored_start.h"
#include "libkv/member/resync.h"
#include "libkv/member/settings/rules.h"
#include "libkv/move/move.h"
#include "libraft/base/escape.h"
#include "libraft/base/units.h"
#include "libraft/core/describe.h"
#include "libraft/core/effects.h"
#include "libraft/membership/reconfiguration.h"

namespace kv::member {
namespace {

/// How soon the name and the client URLs are sent again. Each further time takes twice as long.
constexpr std::chrono::seconds kPublishIntervalMin{1};
constexpr std::chrono::seconds kPublishIntervalMax{8};

/// A new member waits up to this time until the cluster knows its name before it serves clients. etcd does
/// the same, with its option --wait-cluster-ready-timeout. Without a majority, clients can then still make
/// requests that need none.
constexpr std::chrono::milliseconds kPublishWaitMax{5000};

constexpr std::chrono::minutes kSchemeWarningInterval{1};

constexpr std::chrono::seconds kPeersRetryInterval{3};

/// Maximum number of procedures that one start resumes. A resync is followed by setting the data aside.
constexpr int kProceduresOfStartMax = 2;

raft::Result<void> resume(const raft::Procedure& procedure, const Config& config, const raft::LogSink& log,
                          const StartProgress& progress) {
  using enum raft::Procedure::Kind;
  const DataDirectory directory = config.directory();
  if (procedure.kind == kSetAside) return MemberFiles(directory).set_aside_if_ordered();
  if (procedure.kind == kResync) return keep_diverged_state(directory, procedure.aside);
  RETURN_IF_ERROR(finish_recovery(directory.root(), directory.log(), progress.step, config.environment.disk));
  log_event(log, raft::LogLevel::kWarning, "recovery-completed", {{"data_dir", directory.root()}});
  return {};
}

}  // namespace

raft::Result<void> prepare_start(Config& config, const raft::LogSink& log, const StartProgress& progress) {
  const DataDirectory directory = config.directory();
  for (int resumed = 0;; ++resumed) {
    ASSIGN_OR_RETURN(const Survey survey, MemberFiles(directory).survey());
    const Verdict verdict = judge(survey);
    if (const auto* const refusal = std::get_if<Refusal>(&verdict)) return raft::fail(refusal->error());
    if (std::holds_alternative<MoveRestoredLog>(verdict)) {
      RETURN_IF_ERROR(move_restored_log(MemberFiles(directory)));
      log_event(log, raft::LogLevel::kInfo, "restored-log-moved",
                {{"from", survey.usual_log}, {"to", survey.log}});
    }
    const auto* const procedure = std::get_if<raft::Procedure>(&verdict);
    if (procedure == nullptr) break;
    if (resumed == kProceduresOfStartMax)
      return raft::fail(raft::ErrorCode::kIo, survey.home, "still has an order that was carried out");
    RETURN_IF_ERROR(resume(*procedure, config, log, progress));
  }
  RETURN_IF_ERROR(add_former_peers(config));
  RETURN_IF_ERROR(complete_config(config));
  RETURN_IF_ERROR(check_bootstrap(config));
  return raft::check_former_cluster(MemberFiles(config.directory()));
}

KvParticipant::KvParticipant(Config& config, raft::LogSink log, StartProgress progress, Adjustments adjust,
                             PortSteps ports)
    : raft::Participant(std::move(log), progress.waiting),
      config_(config),
      progress_(std::move(progress)),
      adjust_(std::move(adjust)),
      ports_(std::move(ports)),
      publish_interval_(kPublishIntervalMin) {}

raft::Result<raft::Situation> KvParticipant::prepare() {
  RETURN_IF_ERROR(prepare_start(config_, log(), progress_));
  RETURN_IF_ERROR(ports_.prepared());
  const DataDirectory directory = config_.directory();
  const bool is_moving = directory.is_moving();
  if (!is_moving) RETURN_IF_ERROR(move::check_etcd_has_not_served(directory));
  return raft::Situation{.is_importing = is_moving,
                         .forces_new_cluster = config_.force_new_cluster,
                         .is_restored = MemberFiles(directory).has(kRestoredFile)};
}

raft::Result<raft::Finding> KvParticipant::create_cluster(const std::stop_token& stop) {
  if (stage() == raft::Stage::kRestoring) return start_restored(config_, log(), progress_, stop);
  RETURN_IF_ERROR(stage() == raft::Stage::kImporting
                      ? finish_move(config_, log(), progress_, stop)
                      : recover_if_forced(config_, log(), progress_.step, ports_.check));
  return raft::Finding::kDone;
}

raft::ClusterConfig KvParticipant::configure() {
  directory_ = config_.directory().resolved();
  legacy::convert_directory(directory_, log());
  raft::ClusterConfig cluster = make_cluster_config(config_);
  cluster.directory = std::make_shared<MemberFiles>(directory_);  // hold() then covers directory_ too
  if (const auto objection = judge_bootstrap(config_)) cluster.objection_to_bootstrap = objection->text;
  if (config_.joins && !directory_.is_in_use()) progress_.step("contacting the other members of the cluster");
  return cluster;
}

raft::Result<MemberList> KvParticipant::check_owner(const Identity& owner) {
  RETURN_IF_ERROR(check_join_token(config_, owner));
  ASSIGN_OR_RETURN(const auto last, read_last_start(directory_));
  if (last) RETURN_IF_ERROR(member::check_owner(last->name, last->peer_urls.urls, config_));
  MemberList known{.cluster = owner.cluster, .self = raft::NodeId(owner.member)};
  if (config_.joins) return known;
  // Versions that did not write the file `founding` computed the ID of the cluster from those of its members.
  MemberList initial = raft::initial_member_list(cluster_config());
  std::vector<std::uint64_t> ids(initial.members.size());
  std::ranges::transform(initial.members, ids.begin(), [](const MemberInfo& one) { return one.id.value(); });
  initial.cluster = kv::cluster_id(ids);
  const bool same = initial.cluster == known.cluster && initial.self == known.self;
  return same || (!directory_.is_in_use() && !directory_.has_log()) ? initial : known;
}

raft::Result<void> KvParticipant::on_identified() {
  if (!list().is_initial_member && directory_.files().has_links() && !directory_.has_log()) {
    if (const auto version = ask_for_formats(cluster_config(), list().cluster))
      RETURN_IF_ERROR(check_supported(*version, kSupportedVersion));
  }
  const raft::MemberDirectory& files = *cluster_config().directory;
  bool creates_store = list().is_initial_member && !directory_.is_in_use() && !directory_.has_log();
  if (const auto restore = read_restore_record(MemberFiles(directory_)).value_or(std::nullopt);
      restore && restore->is_complete && restore->cluster() == list().cluster) {
    restore_response_ = encode_restore_response(*restore);
    creates_store = files.has(kRestoredFile);
  }
  if (creates_store && config_.follows_etcd) RETURN_IF_ERROR(files.write(kKeepsHistoryFile, ""));
  was_diverged_ = cluster_config().directory->has(own_file(kDivergedPrefix));
  return {};
}

raft::Result<void> KvParticipant::open_storage(bool is_new) {
  ASSIGN_OR_RETURN(storage_, Storage::open(config_, list(), adjust_, log(), progress_.step, &repair_steps(),
                                           descriptor_wait()));
  return update_last_start(is_new);
}

void KvParticipant::stop() {
  if (server_) server_->stop();
  stop_transport();
}

std::string KvParticipant::respond(raft::PeerRequest request) const {
  if (request == raft::PeerRequest::kRestore) return restore_response_;
  return encode_formats(machine().command_version());
}

/// The second check finds a write that was applied while the replica stopped. The callers have proved nothing
/// if the peer port is open, so a member whose clients expect certificates does not lead them into their
/// cluster.
raft::Result<bool> KvParticipant::order_rejoin(const std::vector<std::string>& urls) {
  if (config_.client_tls.client_cert_auth && open_peer_url(config_)) return false;
  if (server_) {
    const auto& replica = dynamic_cast<const raft::RunningReplica&>(*server_);
    if (replica.has_data()) return false;
    server_->stop();
    if (replica.has_data()) return false;
  }
  const raft::MemberDirectory& files = *cluster_config().directory;
  RETURN_IF_ERROR(files.write(kFormerPeersFile, raft::comma_list(urls)));
  if (server_) RETURN_IF_ERROR(files.order_set_aside());
  return true;
}

raft::Soundness KvParticipant::soundness() const {
  const auto damaged = damage().transform([](const raft::Damage& found) { return found.part; });
  const bool has_state = !damaged && server_->has_state() && !server_->has_diverged();
  return {.has_sound_log = damaged != raft::DamagedPart::kLog,
          .sound_state = has_state ? std::optional(machine().stored()) : std::nullopt};
}

bool KvParticipant::is_whole() const {
  return soundness().sound_state && may_serve() && !awaits_promotion() &&
         server_->status().agreed_index != raft::Index();
}

/// Saves the options of this start. Must be called before the cluster is informed of them.
raft::Result<void> KvParticipant::update_last_start(bool is_new) {
  const std::vector<MemberInfo> members = machine().members();
  ASSIGN_OR_RETURN(const auto last, read_last_start(directory_));
  const MemberInfo* const self = find_member(members, list().self);
  const auto known = self != nullptr ? self->peer_urls : std::vector<std::string>();
  // If the last start was by a version that did not write this file, only the cluster knows which member
  // the directory belongs to.
  if (!last && self != nullptr && !config_.force_new_cluster)
    RETURN_IF_ERROR(member::check_owner(self->name, known, config_));
  last_start_ = make_last_start(last, config_, known);
  // A single member that was restored takes the URLs of its first start, so that others can join it there.
  const bool is_restored_alone =
      !is_new && !last && self != nullptr && self->name.empty() && members.size() == 1 &&
      (!knows_bootstrappers() || (are_default_urls(known) && !list().is_initial_member));
  if (is_restored_alone)
    last_start_ = make_last_start(LastStart{.peer_urls = {.urls = raft::sorted(known)}}, config_, known);
  if (last != last_start_) write_last_start_file();
  return {};
}

/// An error is only logged, so that a full disk does not prevent the start. The next start then compares its
/// options with those of an earlier one, or with the table of members.
void KvParticipant::write_last_start_file() {
  if (const auto written = write_last_start(directory_, last_start_); !written)
    log_event(log(), raft::LogLevel::kError, "last-start-write-failed", {{"error", written.error().text()}});
}

raft::Result<raft::RunningReplica*> KvParticipant::start_replica() {
  ReplicaServerOptions options = server_options(config_, list(), last_start_.peer_urls);
  options.public_key = stored_key();
  options.late_members = late_members();
  options.kept_history = {.is_noted = cluster_config().directory->has(kKeepsHistoryFile),
                          .applies = config_.compacts_by_default,
                          .note = [this] {
                            must_note_history_ = true;
                            wake();
                          }};
  if (config_.jwt) {
    ASSIGN_OR_RETURN(options.auth.jwt, Jwt::load(*config_.jwt));
  }
  options.peer_counters = [this] { return transport().counters(); };
  if (directory_.files().has_links())
    options.verify_files = std::bind_front(&Storage::verify_files, storage_.get(), MemberFiles(directory_));
  ReplicaServerParts parts{.log = &storage_->log(),
                           .machine = &machine(),
                           .transport = &transport(),
                           .waiter = &transport(),
                           .state_sources = repairs().state_sources(),
                           .copy_caught_up = on_copy_caught_up(),
                           .sole_voter_wait = sole_voter_wait()};
  adjust_.server(options, parts);
  ReplicaServerEvents events{.failed = [this](const raft::Error& error) { on_failure(error); },
                             .diverged =
                                 [this](const Divergence&) {
                                   has_diverged_ = true;
                                   wake();
                                 },
                             .peers_changed =
                                 [this](const std::vector<MemberInfo>& all) {
                                   have_peers_changed_ = true;
                                   connect(all);
                                 },
                             .peer_urls_updated =
                                 [this] {
                                   peer_urls_updated_ = true;
                                   wake();
                                 },
                             .damaged =
                                 [this](const std::optional<raft::Error>& error) {
                                   set_damage(error.transform([this](const raft::Error& found) {
                                     return raft::Damage{
                                         .part = storage_->failed_part(), .error = found, .needed = {}};
                                   }));
                                 }};
  auto started = ReplicaServer::start(options, parts, log(), std::move(events));
  ASSIGN_OR_RETURN(server_, with_repair_advice(std::move(started), directory_, storage_->failed_part()));
  // An error is only logged, so that a full disk does not prevent the start.
  if (const auto recorded =
          MemberFiles(directory_).record_log_and_place({list().cluster, list().self.value()});
      !recorded)
    log_event(log(), raft::LogLevel::kError, "marker-write-failed", {{"error", recorded.error().text()}});
  serve_deadline_ = config_.environment.now() + scaled(cluster_config(), kPublishWaitMax);
  // Only the implementation of ReplicaServer has this base.
  return &dynamic_cast<raft::RunningReplica&>(*server_);
}

raft::Result<void> KvParticipant::tick() {
  RETURN_IF_ERROR(maintain());
  if (must_restart() || is_removed()) return {};
  if (has_diverged_.exchange(false)) on_diverged();
  if (must_restart()) return {};
  if (peer_urls_updated_.exchange(false)) {
    // If the process crashes before this, the next start finds that the cluster already has the new URLs.
    last_start_.peer_urls.replaces.clear();
    write_last_start_file();
  }
  if (must_note_history_.exchange(false)) {
    // If this fails, the others tell this member again after its next start.
    if (const auto noted = cluster_config().directory->write(kKeepsHistoryFile, ""); !noted)
      log_event(log(), raft::LogLevel::kError, "marker-write-failed", {{"error", noted.error().text()}});
  }
  const auto now = config_.environment.now();
  write_peers_if_due(now);
  publish(now);
  if (!has_new_urls()) check_own_schemes(server_->members(), now);
  return {};
}

/// A failed write is repeated until it succeeds, but only logged once.
void KvParticipant::write_peers_if_due(Clock::time_point now) {
  if (!server_->has_state()) return;
  if (!have_peers_changed_.exchange(false) && !(peers_retry_ && now >= *peers_retry_)) return;
  const auto noted = update_former_peers(config_, directory_, list().self, server_->members());
  if (!noted && !peers_retry_)
    log_event(log(), raft::LogLevel::kError, "marker-write-failed", {{"error", noted.error().text()}});
  peers_retry_ = noted ? std::nullopt : std::optional(now + kPeersRetryInterval);
}

void KvParticipant::check_own_schemes(const std::vector<kv::MemberInfo>& members, Clock::time_point now) {
  const kv::MemberInfo* const self = find_member(members, list().self);
  if (self == nullptr || now < next_scheme_warning_) return;
  const std::vector<std::string> wrong = urls_with_wrong_scheme(config_, self->peer_urls);
  if (wrong.empty()) return;
  next_scheme_warning_ = now + kSchemeWarningInterval;
  std::vector<std::string> right = self->peer_urls;
  for (const std::string& url : wrong) std::erase(right, url);
  for (const std::string& url : with_other_schemes(wrong)) {
    if (std::ranges::count(right, url) == 0) right.push_back(url);
  }
  const std::string advice =
      peer_tls_of(config_)
          ? "restart this member with the scheme of its URLs, or run: "
          : "all members need --peer-cert-file before a URL changes to https; before you restart any, run: ";
  log_event(log(), raft::LogLevel::kWarning, "peer-scheme-mismatch",
            {{"urls", raft::comma_list(wrong)},
             {"listen_peer_urls", raft::comma_list(texts(config_.listen_peer_urls))},
             {"action", advice + "kvctl member update " + raft::describe(list().self) +
                            " --peer-urls=" + raft::shell_word(raft::comma_list(right)) +
                            " --expect-cluster=" + raft::format_hex(list().cluster)}});
}

void KvParticipant::on_diverged() {
  const auto ordered =
      order_resync(config_, directory_, list().self, server_->members(), server_->status().applied);
  if (!ordered) {
    std::string action = "this member continues to reject requests";
    if (const auto noted = cluster_config().directory->write(own_file(kDivergedPrefix), ""); !noted)
      action += ", but only until it restarts: " + noted.error().text();
    return log_event(log(), raft::LogLevel::kError, "state-recovery-failed",
                     {{"error", ordered.error().text()}, {"action", action}});
  }
  log_event(log(), raft::LogLevel::kWarning, "state-recovery-started",
            {{"data_dir", config_.data_dir}, {"action", "setting the data aside, and joining again"}});
  restart();
}

/// Sends this member's name and client URLs to the cluster at the start, and again while the cluster lacks
/// them: the message to the leader is lost if the connection breaks, and clients are not served before.
void KvParticipant::publish(Clock::time_point now) {
  if (now < next_publish_ || !server_->has_leader()) return;
  if (publish_interval_ > kPublishIntervalMin && published()) return;
  next_publish_ = now + publish_interval_;
  publish_interval_ = std::min(2 * publish_interval_, kPublishIntervalMax);
  kv::PublishMemberOp op{server_->status().member, config_.name, texts(config_.advertise_client_urls)};
  server_->write(std::move(op), [](const std::expected<kv::Outcome, kv::RequestFailure>&) {});
}

/// A crash can take entries from the state that clients have seen, so these are applied first. A single
/// member has committed all that it has written.
bool KvParticipant::may_serve() const {
  if (repairs().fetches_state() && !server_->has_state()) return true;
  const raft::LogState& log = storage_->log().initial_state();
  const ServerStatus status = server_->status();
  const bool has_peers = server_->members().size() > 1;
  if (status.applied < log.commit) return false;
  if (was_diverged_ && has_peers && !status.diverged && status.agreed_index == raft::Index()) return false;
  if ((status.is_reverted && !has_peers) || forgotten_member()) return false;
  if (has_former_cluster()) return false;
  const bool awaits_callers = sole_voter_wait() > std::chrono::milliseconds() && !status.leader;
  const bool is_complete = (status.applied >= log.last && !awaits_callers) || has_peers;
  return (is_complete && published() && !awaits_first_version()) ||
         config_.environment.now() >= serve_deadline_;
}

/// A new cluster chooses its command version as soon as all members have reported theirs. If all are
/// connected, clients wait for that, so that they find every feature and nothing is stored in older formats.
bool KvParticipant::awaits_first_version() const {
  return machine().command_version() == kBaseVersion &&
         std::ranges::all_of(server_->members(), [this](const MemberInfo& member) {
           return member.id == list().self || transport().connected(member.id);
         });
}

bool KvParticipant::published() const {
  return std::ranges::any_of(server_->members(), [this](const kv::MemberInfo& member) {
    return member.id == list().self && member.name == config_.name &&
           member.client_urls == texts(config_.advertise_client_urls);
  });
}

/// The server rejects requests until a moment after the table has changed.
bool KvParticipant::awaits_promotion() const {
  return server_->is_learner() && std::ranges::none_of(server_->members(), [this](const MemberInfo& member) {
           return member.id == list().self && member.learner && !member.promote_when_caught_up;
         });
}

std::string KvParticipant::status_line() const {
  const kv::ServerStatus status = server_->status();
  if (!status.leader) return election_line();
  const std::string leader = name_of(*status.leader);
  const std::string applied = std::to_string(status.applied.value());
  const std::uint64_t received = storage_->received_bytes();
  if (received > 0)
    return "receiving a snapshot from " + leader + ": " + raft::format_bytes(received) + " so far";
  if (!published()) {
    return "catching up with the leader, " + leader + ": applied " + applied + " of " +
           std::to_string(status.commit.value()) + " log entries";
  }
  return (*status.leader == list().self ? "leader" : "follower of " + leader) + ", term " +
         std::to_string(status.term.value()) + ", applied " + applied;
}

/// Describes why there is no leader, as far as this member can tell.
std::string KvParticipant::election_line() const {
  const std::vector<MemberInfo> members = server_->members();
  const std::size_t voters = count_voters(members);
  const std::size_t connected = count_voters(members, [this](const MemberInfo& one) {
    return one.id == list().self || transport().connected(one.id);
  });
  if (voters == 0) return "waiting for the leader of the cluster to connect";
  std::string awaited = connected > voters / 2 ? "the election of a leader" : "a majority of the members";
  if (server_->status().is_copy && connected < voters)
    awaited = "all members, because the files of this one were copied";
  return "waiting for " + awaited + ": " + std::to_string(connected) + " of " + std::to_string(voters) +
         " connected";
}

/// Returns the name of a member, or its ID if the name is not known.
std::string KvParticipant::name_of(raft::NodeId id) const {
  // A new member has no table of members until it has received a snapshot.
  for (const auto& members : {server_->members(), list().members}) {
    const auto found = std::ranges::find(members, id, &kv::MemberInfo::id);
    if (found != members.end() && !found->name.empty()) return found->name;
  }
  return raft::describe(id);
}

}  // namespace kv::member
