#include "libkv/member/participant.h"

#include <algorithm>
#include <utility>

#include "libkv/machine/command_version.h"
#include "libkv/member/first_start.h"
#include "libkv/member/founding_file.h"
#include "libkv/member/member_list.h"
#include "libkv/member/resync.h"
#include "libkv/server/membership/reconfiguration.h"
#include "libraft/base/units.h"
#include "libraft/core/describe.h"
#include "libraft/core/effects.h"

namespace kv::member {
namespace {

/// How soon the name and the client URLs are sent again. Each further time takes twice as long.
constexpr std::chrono::seconds kPublishIntervalMin{1};

/// A new member waits up to this time until the cluster knows its name before it serves clients. etcd does
/// the same, with its option --wait-cluster-ready-timeout. Without a majority, clients can then still make
/// requests that need none.
constexpr std::chrono::milliseconds kPublishWaitMax{5000};

/// How long a member that has founded a cluster alone also gives way to former peers that know it by another
/// ID, as those of a restored cluster do. Later, a wrong URL in some other cluster must not stop it.
constexpr std::chrono::minutes kProbation{10};

/// Maximum number of joining servers whose requests are remembered.
constexpr std::size_t kJoinRequestsMax = 64;

/// A restart must not let a snapshot overwrite the only copy of lost entries, nor serve a diverged state.
constexpr const char* kLostHistoryFile = "/lost-history-";
constexpr const char* kDivergedFile = "/diverged-";

raft::Result<void> check_former_cluster(const DataDirectory& directory) {
  const auto text = directory.read(directory.former_cluster_file());
  if (!text) return {};
  return raft::fail(raft::ErrorCode::kMismatch, directory.former_cluster_file(),
                    *text + " and remove this file");
}

}  // namespace

raft::Result<void> prepare_start(Config& config) {
  RETURN_IF_ERROR(config.directory().set_aside_if_ordered());
  RETURN_IF_ERROR(resync_if_ordered(config));
  RETURN_IF_ERROR(complete_config(config));
  return check_former_cluster(config.directory());
}

Participant::Participant(const Config& config, raft::LogSink log, StartProgress progress, Adjustments adjust)
    : config_(config),
      log_(std::move(log)),
      progress_(std::move(progress)),
      adjust_(std::move(adjust)),
      publish_interval_(kPublishIntervalMin) {}

raft::Result<void> Participant::start(const std::stop_token& stop) {
  std::optional<FirstStart> first_start;
  const bool founds = FirstStart::is_due(config_);
  if (!founds) {
    RETURN_IF_ERROR(directory_.check_usable());
    if (!directory_.is_in_use()) progress_.step("contacting the other members of the cluster");
    const auto waiting = [this, is_logged = false]() mutable {
      const std::string text =
          "waiting until the cluster has a leader, which knows whether this member has run before";
      progress_.waiting(text);
      if (!std::exchange(is_logged, true))
        log_event(log_, raft::LogLevel::kWarning, "waiting-for-members", {{"msg", text}});
    };
    ASSIGN_OR_RETURN(list_, find_member_list(config_, waiting, stop));
  }
  if (founds || list_.is_lost) {
    first_start.emplace(config_, log_, progress_.waiting);
    ASSIGN_OR_RETURN(list_, first_start->run(stop));
  }
  if (!list_.is_initial_member && config_.environment.disk == nullptr && !directory_.has_log()) {
    list_.formats = ask_for_formats(config_, list_.cluster);
    if (list_.formats) {
      RETURN_IF_ERROR(check_supported(list_.formats->command_version, kSupportedVersion));
    } else if (directory_.is_first_start() || !directory_.identity()) {
      log_event(log_, raft::LogLevel::kWarning, "configuration-warning",
                {{"msg",
                  "no member has reported its version; a rollback of this one to 0.2 will need an empty data "
                  "directory"}});
    }
  }
  if (const auto lost = directory_.read(own_file(kLostHistoryFile)))
    return raft::fail(raft::ErrorCode::kCorruption, own_file(kLostHistoryFile), *lost);
  was_diverged_ = directory_.read(own_file(kDivergedFile)).has_value();
  // The peer port comes first. If it is in use, another process may be using the data directory as well. At
  // the first start it is open already, and answers the members that have not founded the cluster yet.
  if (!first_start) RETURN_IF_ERROR(bind_peer_port());
  ASSIGN_OR_RETURN(storage_, Storage::open(config_, list_, adjust_, log_, progress_.step));
  RETURN_IF_ERROR(update_last_start(first_start.has_value()));
  RETURN_IF_ERROR(keep_earlier_promise(config_));
  if (first_start) {
    first_start.reset();
    probation_end_ = config_.environment.now() + kProbation;
    RETURN_IF_ERROR(bind_peer_port());
  }
  return start_replica();
}

/// The file no longer applies after a recovery or a replacement.
std::string Participant::own_file(const char* prefix) const {
  return directory_.home() + prefix + raft::format_hex(list_.cluster) + "-" + raft::describe(list_.self);
}

void Participant::stop() {
  if (server_) server_->stop();
  if (transport_) transport_->stop();
}

raft::Result<void> Participant::bind_peer_port() {
  ASSIGN_OR_RETURN(auto options, transport_options(config_, list_, log_));
  const auto founding = read_founding_file(directory_);
  if (founding && raft::founded_cluster(founding->state.founders) == list_.cluster)
    founders_ = founding->state.founders;
  options.member_list = [this](std::string_view request) { return respond_to_member_list_request(request); };
  options.is_removed = [this](raft::NodeId id) { return machine().was_removed(id); };
  options.on_other_cluster = std::bind_front(&Participant::on_other_cluster, this, false);
  options.on_other_leader = std::bind_front(&Participant::on_other_cluster, this, true);
  options.is_leader = [this] { return is_current_leader(); };
  options.on_unknown_peer = [this] { peers_->on_unknown_peer(); };
  options.on_removed = [this](const std::string&) { removed_.store(true, std::memory_order_relaxed); };
  auto transport = config_.environment.transport(std::move(options));
  if (!transport) return raft::fail(with_option_name("listen-peer-urls", std::move(transport.error())));
  transport_ = std::move(*transport);
  return {};
}

/// Responds to a server that wants to join the cluster, or that has not founded one yet.
std::string Participant::respond_to_member_list_request(std::string_view bytes) {
  if (const auto nonce = decode_join_request(bytes)) return respond_to_join_request(*nonce);
  std::string members = encode_member_list(list_.cluster, machine().members());
  if (bytes == kFormatsRequest)
    return encode_formats({.command_version = machine().command_version(), .is_flat = directory_.is_flat()}) +
           members;
  const auto request = decode_founding_request(bytes);
  if (!request) return members;
  return encode_founding_response(
      {.report = {.cluster = list_.cluster, .sender = {.member = list_.self}, .founders = founders_},
       .member_list = std::move(members),
       .replacement =
           request->replaces ? server_->replace_lost_member(*request->replaces, request->sender.nonce) : ""});
}

/// This member may be behind. After a linearizable read, which the leader confirms, it knows everything that
/// had happened when the server asked for the first time.
std::string Participant::respond_to_join_request(std::uint64_t nonce) {
  std::unique_lock lock(mutex_);
  if (join_requests_.size() >= kJoinRequestsMax) join_requests_.clear();
  const auto [request, is_new] = join_requests_.try_emplace(nonce, false);
  const bool is_current = request->second;
  lock.unlock();
  if (is_new) {
    server_->read([this, nonce](const auto& view) {
      const std::lock_guard guard(mutex_);
      join_requests_.erase(nonce);
      if (view) join_requests_.emplace(nonce, true);
    });
  }
  return encode_join_response({.cluster = list_.cluster,
                               .members = machine().members(),
                               .is_current = is_current,
                               .voters = machine().configuration().members.voters});
}

/// A leader that is still applying entries may not know all changes of the members yet.
bool Participant::is_current_leader() const {
  if (!is_running_) return false;
  const ServerStatus status = server_->status();
  return status.leader == list_.self && status.applied >= status.commit;
}

/// A member that is not the leader may have missed that this server was removed from its cluster. It is only
/// believed while nothing was written here. A cluster that was restored or recovered has no founders, so its
/// former members cannot stop it.
void Participant::on_other_cluster(bool is_leader, std::uint64_t cluster, raft::NodeId wanted) {
  const bool is_alone = founders_.size() == 1 && machine().members().size() == 1;
  const bool is_new = config_.environment.now() < probation_end_;
  const bool is_believed =
      is_leader ? is_new || wanted == list_.self : is_new && machine().view().revision() <= 1;
  if (is_alone && is_believed) former_cluster_ = cluster;
}

/// Saves the options of this start. Must be called before the cluster is informed of them.
raft::Result<void> Participant::update_last_start(bool is_new) {
  const std::vector<MemberInfo> members = machine().members();
  ASSIGN_OR_RETURN(const auto last, read_last_start(directory_));
  const MemberInfo* const self = find_member(members, list_.self);
  const auto known = self != nullptr ? self->peer_urls : std::vector<std::string>();
  // If the last start was by a version that did not write this file, only the cluster knows which member
  // the directory belongs to.
  if (!last && self != nullptr && !config_.force_new_cluster)
    RETURN_IF_ERROR(check_owner(self->name, known, config_));
  last_start_ = make_last_start(last, config_, known);
  // A single member that was restored takes the URLs of its first start, so that others can join it there.
  const bool is_restored_alone = !is_new && !last && self != nullptr && self->name.empty() &&
                                 members.size() == 1 &&
                                 (founders_.empty() || (are_default_urls(known) && !list_.is_initial_member));
  if (is_restored_alone)
    last_start_ = make_last_start(LastStart{.peer_urls = {.urls = raft::sorted(known)}}, config_, known);
  if (last != last_start_) write_last_start_file();
  return {};
}

/// An error is only logged, so that a full disk does not prevent the start. The next start then compares its
/// options with those of an earlier one, or with the table of members.
void Participant::write_last_start_file() {
  if (const auto written = write_last_start(directory_, last_start_); !written)
    log_event(log_, raft::LogLevel::kError, "last-start-write-failed", {{"error", written.error().text()}});
}

raft::Result<void> Participant::start_replica() {
  const bool urls_changed = !last_start_.peer_urls.replaces.empty();
  peers_.emplace(config_, list_, urls_changed, *transport_, log_);
  ReplicaServerOptions options = server_options(config_, list_, last_start_.peer_urls);
  if (config_.jwt) {
    ASSIGN_OR_RETURN(options.auth.jwt, Jwt::load(*config_.jwt));
  }
  options.peer_counters = [this] { return transport_->counters(); };
  ReplicaServerParts parts{.log = &storage_->log(),
                           .machine = &machine(),
                           .transport = transport_.get(),
                           .waiter = transport_.get()};
  adjust_.server(options, parts);
  ReplicaServerEvents events{
      .failed =
          [this](const raft::Error& error) {
            failure_ = error;
            has_failed_ = true;
          },
      .diverged = [this](const Divergence&) { has_diverged_ = true; },
      .peers_changed = [this](const std::vector<MemberInfo>& all) { peers_->connect(all); },
      .peer_urls_updated = [this] { peer_urls_updated_ = true; }};
  ASSIGN_OR_RETURN(server_, ReplicaServer::start(options, parts, log_, std::move(events)));
  is_running_ = true;
  serve_deadline_ = config_.environment.now() + scaled(config_, kPublishWaitMax);
  return transport_->start_without_thread(
      [this](raft::NodeId from, std::vector<raft::Message> messages) {
        server_->receive(from, std::move(messages));
      },
      [this](raft::NodeId peer) { server_->disconnected(peer); });
}

raft::Result<void> Participant::tick() {
  if (has_failed_ && failure_.where == raft::LostHistory::kPlace) {
    std::string text =
        failure_.what + "; read them with kvwal dump, and see OLD DATA DIRECTORY STARTED in kvd-recovery(7)";
    if (const auto noted = directory_.write(own_file(kLostHistoryFile), failure_.where + " " + text); !noted)
      text += ". Do not start this member before, as it may overwrite them: " + noted.error().text();
    return raft::fail(failure_.code, failure_.where, text);
  }
  if (has_failed_) return raft::fail(failure_);
  if (is_removed()) return on_removed();
  RETURN_IF_ERROR(directory_.check_unchanged({.cluster = list_.cluster, .member = list_.self.value()}));
  if (former_cluster_ != 0) {
    RETURN_IF_ERROR(
        directory_.write(directory_.former_cluster_file(), describe_former_cluster(former_cluster_)));
    return check_former_cluster(directory_);
  }
  if (peer_urls_updated_.exchange(false)) {
    // If the process crashes before this, the next start finds that the cluster already has the new URLs.
    last_start_.peer_urls.replaces.clear();
    write_last_start_file();
  }
  const auto now = config_.environment.now();
  publish(now);
  const std::vector<MemberInfo> known = server_->members();
  peers_->log_names(known);
  if (last_start_.peer_urls.replaces.empty()) peers_->check_own_schemes(known, now);
  // A new member has no table of members until it has received a snapshot.
  peers_->look_up(*server_, known.empty() ? list_.members : known, now);
  return {};
}

bool Participant::must_restart() {
  if (has_diverged_.exchange(false)) on_diverged();
  return is_replaced_;
}

void Participant::on_diverged() {
  const auto ordered = order_resync(config_, list_.self, server_->members(), server_->status().applied);
  if (!ordered) {
    std::string action = "this member continues to reject requests";
    if (const auto noted = directory_.write(own_file(kDivergedFile), ""); !noted)
      action += ", but only until it restarts: " + noted.error().text();
    return log_event(log_, raft::LogLevel::kError, "state-recovery-failed",
                     {{"error", ordered.error().text()}, {"action", action}});
  }
  log_event(log_, raft::LogLevel::kWarning, "state-recovery-started",
            {{"data_dir", config_.data_dir}, {"action", "setting the data aside, and joining again"}});
  is_replaced_ = true;
}

/// If this server has run without its volume, or was removed and added again, a member with its URLs has
/// taken its place. It then replaces that one in turn.
raft::Result<void> Participant::on_removed() {
  server_->confirm_removal();
  if (is_replaced_) return {};
  const auto has_successor = [this](const MemberList& list) {
    const MemberInfo* const other =
        find_lost_member(list.members, texts(config_.initial_advertise_peer_urls));
    if (list.cluster != list_.cluster || other == nullptr || other->id == list_.self) return false;
    // It may not have run, or was stopped before the cluster had its name.
    if (!other->name.empty()) return other->name == config_.name;
    return !other->learner || other->promote_when_caught_up || other->replaces.has_value();
  };
  if (!config_.replace_lost_members ||
      !any_member_list(config_, peer_urls_in_settings(config_), has_successor)) {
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

/// Sends this member's name and client URLs to the cluster at the start, and again until the cluster has
/// them: the message to the leader is lost if the connection breaks, and clients are not served before.
void Participant::publish(Clock::time_point now) {
  if (now < next_publish_ || !server_->has_leader()) return;
  if (publish_interval_ > kPublishIntervalMin && published()) {
    next_publish_ = Clock::time_point::max();
    return;
  }
  // The answer shows whether the leader lacks entries that are committed here, even if their terms agree.
  server_->read([](const auto&) {});
  next_publish_ = now + publish_interval_;
  publish_interval_ *= 2;
  kv::PublishMemberOp op{server_->status().member, config_.name, texts(config_.advertise_client_urls)};
  server_->write(std::move(op), [](const std::expected<kv::Outcome, kv::RequestFailure>&) {});
}

/// A crash can take entries from the state that clients have seen, so these are applied first. A single
/// member has committed all that it has written.
bool Participant::may_serve() const {
  const raft::LogState& log = storage_->log().initial_state();
  const ServerStatus status = server_->status();
  const bool has_peers = server_->members().size() > 1;
  if (status.applied < log.commit) return false;
  if (was_diverged_ && has_peers && !status.diverged && status.agreed_index == raft::Index()) return false;
  const bool is_complete = status.applied >= log.last || has_peers;
  return (is_complete && published()) || config_.environment.now() >= serve_deadline_;
}

bool Participant::published() const {
  return std::ranges::any_of(server_->members(), [this](const kv::MemberInfo& member) {
    return member.id == list_.self && member.name == config_.name &&
           member.client_urls == texts(config_.advertise_client_urls);
  });
}

std::string Participant::status_line() const {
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
  return (*status.leader == list_.self ? "leader" : "follower of " + leader) + ", term " +
         std::to_string(status.term.value()) + ", applied " + applied;
}

/// Describes why there is no leader, as far as this member can tell.
std::string Participant::election_line() const {
  const std::vector<MemberInfo> members = server_->members();
  const std::size_t voters = count_voters(members);
  const std::size_t connected = count_voters(members, [this](const MemberInfo& one) {
    return one.id == list_.self || transport_->connected(one.id);
  });
  if (voters == 0) return "waiting for the leader of the cluster to connect";
  return (connected > voters / 2 ? "waiting for the election of a leader: "
                                 : "waiting for a majority of the members: ") +
         std::to_string(connected) + " of " + std::to_string(voters) + " connected";
}

/// Returns the name of a member, or its ID if the name is not known.
std::string Participant::name_of(raft::NodeId id) const {
  // A new member has no table of members until it has received a snapshot.
  for (const auto& members : {server_->members(), list_.members}) {
    const auto found = std::ranges::find(members, id, &kv::MemberInfo::id);
    if (found != members.end() && !found->name.empty()) return found->name;
  }
  return raft::describe(id);
}

}  // namespace kv::member
