#include "libraft/lifecycle/participant.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/escape.h"
#include "libraft/base/format.h"
#include "libraft/base/units.h"
#include "libraft/cluster/membership_manager.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/core/describe.h"
#include "libraft/core/effects.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "libraft/lifecycle/join.h"
#include "libraft/lifecycle/key_file.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {
namespace {

/// How long a member that has bootstrapped a cluster alone also gives way to former peers that know it by
/// another ID, as those of a restored cluster do. Later, a wrong URL in some other cluster must not stop it.
constexpr std::chrono::minutes kProbation{10};

/// Maximum number of joining servers whose requests are remembered.
constexpr std::size_t kJoinRequestsMax = 64;

/// The longest election timeout for which a start waits.
constexpr std::chrono::milliseconds kPromiseMax{50000};

/// A member with a copied log says what it waits for after so many election timeouts without a leader, and
/// repeats that at this interval.
constexpr int kCopyWarningTimeouts = 5;
constexpr std::chrono::minutes kCopyWarningInterval{1};

/// The time between two attempts to order the repair of a running member, or to record its end.
constexpr std::chrono::seconds kRepairRetryInterval{3};

/// How long a removed member keeps asking whether it has a successor, if nobody can tell.
constexpr std::chrono::seconds kSuccessorWaitMax{10};

bool verifies_all_callers(const ClusterConfig& config) {
  return verifies_peers(config.tls) && std::ranges::all_of(config.listen_peer_urls, &Url::has_tls);
}

/// Whether a stage needs a participant that has nothing open.
bool begins_attempt(Stage stage) {
  return stage == Stage::kPreparing || stage == Stage::kRepairing;
}

}  // namespace

Result<void> check_former_cluster(const MemberDirectory& directory) {
  ASSIGN_OR_RETURN(const auto text, directory.read(kFormerClusterFile));
  if (!text) return {};
  return fail(ErrorCode::kMismatch, directory.path(kFormerClusterFile), *text + " and remove this file");
}

Result<void> claim_directory(const MemberDirectory& directory, const Identity& identity) {
  if (!directory.has(kIdentityFile)) RETURN_IF_ERROR(directory.begin_first_start());
  RETURN_IF_ERROR(directory.claim(identity));
  RETURN_IF_ERROR(directory.check_log(identity, std::nullopt));
  // Opening the log removes the evidence, even if the start fails afterwards.
  ASSIGN_OR_RETURN(const bool is_copy, directory.was_log_copied());
  return is_copy ? directory.files().write(directory.copied_file(), "") : Result<void>();
}

Result<void> accept_parts(const MemberDirectory& directory, const Identity& identity,
                          const OpenedParts& opened, std::uint64_t random) {
  RETURN_IF_ERROR(directory.check_log(identity, opened));
  // A member only runs with a log that continues its state.
  RAFT_CHECK(opened.base.index <= opened.applied.index && opened.applied.index <= opened.last);
  RETURN_IF_ERROR(directory.end_procedure());  // a record that is still there is for another member
  RETURN_IF_ERROR(directory.record_start(random, opened.last));
  return directory.record_log_origin();
}

Result<void> keep_earlier_promise(const ClusterConfig& config) {
  const MemberDirectory& directory = *config.directory;
  ASSIGN_OR_RETURN(const auto text, directory.read(kPromiseFile));
  std::chrono::milliseconds earlier(0);
  if (text) {
    // If the file is damaged, the earlier promise is unknown, and the configured election timeout is assumed.
    auto earlier_ms = static_cast<std::uint32_t>(config.election_timeout.count());
    std::from_chars(text->data(), text->data() + text->size(), earlier_ms);
    earlier = std::chrono::milliseconds(earlier_ms);
  }
  const auto promise = config.lease_reads ? config.election_timeout : std::chrono::milliseconds(0);
  if (promise == earlier) return {};
  if (promise < earlier) config.sleep(std::min(earlier, kPromiseMax));
  return directory.write(kPromiseFile, std::to_string(promise.count()) + "\n");
}

Result<void> Participant::start(const Renew& renew, const std::stop_token& stop) {
  for (History history;;) {
    Participant& attempt = renew(history.life_cycle.stage);
    attempt.history_ = std::move(history);
    auto ran = attempt.run_stages(true, stop);
    if (!begins_attempt(attempt.stage())) return ran;
    history = attempt.history_;
  }
}

/// The directory was empty, so there is nothing to repair. After any error, the caller ends the member.
Result<void> Participant::finish_start(const std::stop_token& stop) {
  return stage() == Stage::kRunning ? Result<void>() : run_stages(false, stop);
}

/// Returns when the member runs or has stopped, when it needs a new participant, or when it defers a wait.
Result<void> Participant::run_stages(bool may_defer, const std::stop_token& stop) {
  for (;;) {
    const Result<Finding> finding = run_stage(may_defer, stop);
    RETURN_IF_ERROR(advance(finding));
    if (stage() == Stage::kRunning || begins_attempt(stage()) || finding == Finding::kNotYet) return {};
  }
}

Result<Finding> Participant::run_stage(bool may_defer, const std::stop_token& stop) {
  switch (stage()) {
    case Stage::kPreparing: {
      ASSIGN_OR_RETURN(situation_, prepare());
      return Finding::kDone;
    }
    case Stage::kImporting:
    case Stage::kRecovering:
    case Stage::kRestoring:
      return create_cluster(stop);
    case Stage::kIdentifying:
      return identify();
    case Stage::kBootstrapping:
    case Stage::kReplacing:
      return bootstrap(may_defer, stop);
    case Stage::kJoining:
      return may_defer && defers_waiting() ? Finding::kNotYet : join(stop);
    case Stage::kOpening:
      return open_and_run();
    case Stage::kRepairing:
      if (stop.stop_requested()) break;
      return repair_at_start(history_.damage.value(), stop);
    case Stage::kRunning:
      return keep_running();
    case Stage::kStopped:
      break;
  }
  return fail(history_.error);
}

/// The only place at which the stage changes. Returns the error if the stage has failed.
Result<void> Participant::advance(const Result<Finding>& finding) {
  Finding found = finding.value_or(Finding::kError);
  if (!finding) {
    history_.error = finding.error();
    history_.damage =
        can_end_with(stage(), Finding::kDamage) ? find_damage_at_start(finding.error()) : std::nullopt;
    if (history_.damage) found = Finding::kDamage;
  }
  history_.life_cycle = next_stage(history_.life_cycle, situation_, found);
  return finding ? Result<void>() : fail(finding.error());
}

Result<Finding> Participant::identify() {
  config_ = configure();
  const MemberDirectory& directory = *config_.directory;
  RETURN_IF_ERROR(directory.check_usable());
  RETURN_IF_ERROR(repairs_.load(config_));
  const auto identity = directory.identity();
  if (!identity && (identity.error().code != ErrorCode::kNotFound || directory.has(kIdentityFile)))
    return fail(identity.error());
  situation_.has_identity = identity.has_value();
  situation_.was_added = config_.joins;
  situation_.has_lost_data = config_.has_lost_data;
  if (!identity) return Finding::kDone;

  ASSIGN_OR_RETURN(list_, check_owner(*identity));
  // A repair may just have moved the state away. The members in the settings must not replace it.
  if (const RepairRecord& repair = repairs_.record(); repair.is_under_way && repair.owner == *identity)
    list_ = {.cluster = identity->cluster, .self = NodeId(identity->member)};
  ASSIGN_OR_RETURN(auto file, read_bootstrap_file(directory));
  if (file) list_ = bootstrapped_member_list(std::move(*file), *identity);
  return Finding::kDone;
}

Result<Finding> Participant::bootstrap(bool may_defer, const std::stop_token& stop) {
  if (!bootstrap_) RETURN_IF_ERROR(bootstrap_.emplace(config_, log_, waiting_).open());
  if (may_defer && defers_waiting()) return Finding::kNotYet;
  auto found = bootstrap_->run(stop);
  if (!found) {
    ASSIGN_OR_RETURN(const bool rejoins, rejoin(bootstrap_->former_peers()));
    return rejoins ? Result<Finding>(Finding::kMustRestart) : fail(std::move(found.error()));
  }
  if (*found) {
    list_ = std::move(**found);
    return Finding::kDone;
  }
  bootstrap_.reset();
  config_.joins = true;
  return Finding::kNeverRan;
}

/// Returns whether the next start joins the former peers at `urls`.
Result<bool> Participant::rejoin(const std::vector<std::string>& urls) {
  if (urls.empty() || !config_.replace_lost_members) return false;
  ASSIGN_OR_RETURN(const bool is_ordered, order_rejoin(urls));
  if (is_ordered) {
    log_event(log_, LogLevel::kWarning, "former-cluster-found",
              {{"msg",
                "a cluster expects one of its members at this address, so this one has lost its data, and "
                "joins again"},
               {"peer_urls", comma_list(urls)}});
  }
  return is_ordered;
}

Result<Finding> Participant::on_former_cluster() {
  const std::uint64_t cluster = former_cluster_;
  ASSIGN_OR_RETURN(const bool rejoins, rejoin(callers_.of(cluster)));
  if (rejoins) return Finding::kMustRestart;
  RETURN_IF_ERROR(config_.directory->write(kFormerClusterFile, describe_former_cluster(config_, cluster)));
  RETURN_IF_ERROR(check_former_cluster(*config_.directory));
  return Finding::kNotYet;
}

Result<Finding> Participant::join(const std::stop_token& stop) {
  ASSIGN_OR_RETURN(auto joined, join_cluster(config_, waiting_, log_, stop));
  if (!joined) return Finding::kHasRun;
  list_ = std::move(*joined);
  return Finding::kDone;
}

Result<Finding> Participant::open_and_run() {
  RETURN_IF_ERROR(on_identified());
  ASSIGN_OR_RETURN(const auto lost, config_.directory->read(own_file(kLostHistoryPrefix)));
  if (lost) return fail(ErrorCode::kCorruption, config_.directory->path(own_file(kLostHistoryPrefix)), *lost);
  RETURN_IF_ERROR(load_key());
  // The peer port comes first. If it is in use, another process may be using the data directory as well. At
  // the first start it is open already, and answers the members that have not bootstrapped the cluster yet.
  if (!bootstrap_) RETURN_IF_ERROR(open_peer_port());
  RETURN_IF_ERROR(open_storage(bootstrap_.has_value()));
  store_key();
  opened_ = config_.directory->inodes();
  is_copy_ = config_.directory->files().has_file(config_.directory->copied_file());
  next_copy_warning_ = config_.now() + (kCopyWarningTimeouts * config_.election_timeout);
  held_directory_ = config_.directory->hold();
  RETURN_IF_ERROR(keep_earlier_promise(config_));
  if (bootstrap_) {
    bootstrap_.reset();
    probation_end_ = config_.now() + kProbation;
    RETURN_IF_ERROR(open_peer_port());
  }
  may_have_grown_ = (is_copy_ || !peer_urls_in_settings(config_).empty()) && config_.now() >= probation_end_;
  peers_.emplace(config_, list_, has_new_urls(), *transport_, log_);
  ASSIGN_OR_RETURN(replica_, start_replica());
  if (repairs_.fetches_state() && replica_->members().empty()) {
    for (const MemberInfo& member : repairs_.record().members)
      replica_->membership().peers().add_urls(member.id, member.peer_urls);
  }
  // Another member has to say which keys to check. A store that is open to all needs none.
  if (key_ && replica_->members().empty() && admission().would_check()) peers_->on_unknown_peer();
  // Members that a sole voter has forgotten may not know its address, so it looks for them too.
  if (sole_voter_wait() > std::chrono::milliseconds() && replica_->configuration().members.voters.size() == 1)
    peers_->on_unknown_peer();
  is_running_ = true;
  RETURN_IF_ERROR(transport_->start_without_thread(
      [this](NodeId from, std::vector<Message> messages) { replica_->receive(from, std::move(messages)); },
      [this](NodeId peer) { replica_->disconnected(peer); }));
  return Finding::kDone;
}

/// Without a key, the member runs on: it needs none in a store without logins, or with verified certificates.
Result<void> Participant::load_key() {
  if (!config_.has_key) return {};
  ASSIGN_OR_RETURN(const auto stored, read_key_file(*config_.directory));
  const std::string secret = stored ? *stored : draw_secret(config_);
  auto key = MemberKey::from_secret(secret);
  if (!key) {
    log_event(log_, LogLevel::kWarning, "member-key-missing", {{"error", key.error().text()}});
    return {};
  }
  key_ = std::move(*key);
  if (!stored) unstored_secret_ = secret;
  return {};
}

/// Only the process that has opened the log writes a key. A full disk does not prevent the start, but the key
/// is then not published, because the next start will have another one.
void Participant::store_key() {
  if (!unstored_secret_) return;
  const MemberDirectory& directory = *config_.directory;
  if (directory.has(kMemberKeyFile)) {
    const std::string file = directory.path(kMemberKeyFile);
    const bool is_kept = directory.files().rename(file, file + ".damaged").has_value();
    log_event(log_, LogLevel::kWarning, "member-key-replaced",
              {{"msg", "the file is damaged or unreadable, so this member has a new key"},
               {"file", file},
               {"kept_as", is_kept ? file + ".damaged" : "nothing"}});
  }
  const auto written = write_key_file(directory, *unstored_secret_);
  if (written) return unstored_secret_.reset();
  log_event(log_, LogLevel::kError, "marker-write-failed", {{"error", written.error().text()}});
}

std::vector<NodeId> Participant::late_members() const {
  std::vector<NodeId> late;
  if (!list_.is_initial_member || bootstrappers_.empty()) return late;
  for (const MemberInfo& member : list_.members) {
    if (!std::ranges::contains(bootstrappers_, member.id, &Bootstrapper::member)) late.push_back(member.id);
  }
  return late;
}

std::string Participant::own_file(const char* prefix) const {
  return prefix + format_hex(list_.cluster) + "-" + describe(list_.self);
}

void Participant::stop_transport() {
  held_directory_.reset();
  bootstrap_.reset();
  if (transport_) transport_->stop();
}

void Participant::on_failure(const Error& error) {
  failure_ = error;
  has_failed_ = true;
  wake();
}

bool Participant::is_settled() const {
  const std::vector<MemberInfo> known = replica_->members();
  return replica_->has_leader() && has_asked_leader_ && !is_copy_ && !replica_->core_status().is_reverted &&
         !peers_->is_looking_up() && !leaves_at_ && !repairs_.record().is_under_way &&
         find_member(known, list_.self) != nullptr;
}

Result<void> Participant::open_peer_port() {
  ASSIGN_OR_RETURN(auto options, transport_options(config_, list_, log_));
  ASSIGN_OR_RETURN(const auto file, read_bootstrap_file(*config_.directory));
  if (file && cluster_id_of(file->state.bootstrappers) == list_.cluster)
    bootstrappers_ = file->state.bootstrappers;
  options.key = key_;
  options.on_refused_id = [this](NodeId id) {
    admission().note_claim(id);
    if (forgotten_member()) wake();
  };
  options.check_peer = std::bind_front(&Participant::check_peer, this);
  options.member_list = std::bind_front(&Participant::respond_to_member_list_request, this, false);
  options.member_list_with_certificate =
      std::bind_front(&Participant::respond_to_member_list_request, this, true);
  options.on_other_urls = std::bind_front(&Callers::add, &callers_);
  options.is_removed = [this](NodeId id) { return replica_->was_removed(id); };
  options.on_other_cluster = std::bind_front(&Participant::on_other_cluster, this, false);
  options.on_other_leader = std::bind_front(&Participant::on_other_cluster, this, true);
  options.is_leader = [this] { return is_running_ && knows_members(); };
  options.on_unknown_peer = [this] {
    if (peers_->on_unknown_peer()) wake();
  };
  options.on_removed = [this](const std::string&) {
    removed_.store(true, std::memory_order_relaxed);
    wake();
  };
  ASSIGN_OR_RETURN(transport_, bind_peer_port(config_, std::move(options)));
  return {};
}

/// Called on the thread of the transport. The peer may be a member of which this one has yet to learn.
std::optional<Refusal> Participant::check_peer(const PeerProof& peer) {
  auto refusal = admission().check_peer(peer, config_.now());
  if (refusal && refusal->code != RefusalCode::kAddress && peers_->on_unknown_peer()) wake();
  return refusal;
}

/// Called on the thread of the transport.
std::string Participant::respond_to_member_list_request(bool has_certificate, std::string_view bytes) {
  const auto members = [this] {
    return encode_member_list(config_.codec, list_.cluster, replica_->members());
  };
  const DecodedRequest request = decode_request(bytes);
  switch (request.kind) {
    case PeerRequest::kMembers:
      break;
    case PeerRequest::kBootstrap:
      return respond_to_bootstrap_request(decode_bootstrap_request(bytes).value(), has_certificate,
                                          members());
    case PeerRequest::kJoin:
      return respond_to_join_request(request.nonce());
    case PeerRequest::kReport:
      return encode_peer_report(config_.codec,
                                {.identity = {.cluster = list_.cluster, .member = list_.self.value()},
                                 .files = has_failed_ ? Soundness() : soundness(),
                                 .configuration = replica_->configuration().members,
                                 .members = replica_->members(),
                                 .may_replace = config_.replace_lost_members});
    case PeerRequest::kCheck:
      if (has_failed_ || replica_->request_check(request.nonce())) break;
      return response_tag(PeerRequest::kCheck);  // the check is not complete yet
    case PeerRequest::kSignedMembers:
      if (!key_) break;
      return sign_member_list(*key_, request.nonce(), replica_->stores_keys() && admission().is_closed(),
                              members());
    case PeerRequest::kFormats:
    case PeerRequest::kRestore:
      return respond(request.kind) + members();
  }
  return members();
}

std::string Participant::respond_to_bootstrap_request(const BootstrapRequest& request, bool has_certificate,
                                                      std::string members) {
  const PeerProof server{.key = proven_key(request, list_.cluster), .has_certificate = has_certificate};
  std::string replacement;
  if (request.replaces) {
    replacement = replica_->membership().replace_lost(*request.replaces, request.sender.nonce, server);
    wake();  // for ask_at_addresses()
  }
  return encode_bootstrap_response(
      {.report = {.cluster = list_.cluster,
                  .sender = {.member = list_.self},
                  .bootstrappers = bootstrappers_},
       .token = config_.joins ? "" : config_.token,  // a member that has joined may only have the default
       .member_list = std::move(members),
       .replacement = std::move(replacement)});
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
    replica_->read([this, nonce](bool succeeded) {
      const std::lock_guard guard(mutex_);
      join_requests_.erase(nonce);
      if (succeeded) join_requests_.emplace(nonce, true);
    });
  }
  // Outgoing voters are included: they have run too, and members that missed the change count their votes.
  const Membership applied = replica_->configuration().members;
  std::vector<NodeId> voters = applied.voters;
  std::ranges::copy_if(applied.outgoing, std::back_inserter(voters),
                       [&](NodeId id) { return !is_in(applied.voters, id); });
  return encode_join_response(config_.codec, {.cluster = list_.cluster,
                                              .members = replica_->members(),
                                              .is_current = is_current,
                                              .voters = std::move(voters)});
}

/// The leader knows the current members. So does each of two voters, because no change is committed without
/// it. That matters when the other one has lost its disk, and there can be no leader.
bool Participant::knows_members() const {
  const bool is_one_of_two = replica_->membership().peers().is_one_of_two();
  return (replica_->is_leader() || is_one_of_two) && replica_->has_applied_all();
}

/// Unless it knows_members(), a member may have missed that this server was removed from its cluster. It is
/// only believed while nothing was written here. A cluster that was restored or recovered has no
/// bootstrappers, so its former members cannot stop it.
void Participant::on_other_cluster(bool is_current, std::uint64_t cluster, NodeId wanted) {
  // Without certificates, the caller may be any stranger, who must not be able to stop a closed store that is
  // in use.
  if (!verifies_all_callers(config_) && admission().is_closed() && replica_->has_data()) return;
  // A program may add its former peers again at once. They belong to the other cluster, so they never vote
  // here.
  const bool is_sought =
      is_current && wanted == list_.self && replica_->configuration().members.voters.size() == 1;
  const bool is_alone = bootstrappers_.size() == 1 && (replica_->members().size() == 1 || is_sought);
  const bool is_new = config_.now() < probation_end_;
  const bool is_believed = is_current ? is_new || wanted == list_.self : is_new && !replica_->has_data();
  if (is_alone && is_believed) former_cluster_ = cluster;
  if (former_cluster_ != 0) wake();
}

Result<void> Participant::check_directory() const {
  return config_.directory->check_unchanged({.cluster = list_.cluster, .member = list_.self.value()},
                                            opened_);
}

Result<void> Participant::maintain(const std::stop_token& stop) {
  // If the program has ignored must_restart(), it must still learn that the replica has stopped.
  if (must_restart()) return has_failed_ ? fail(failure_) : Result<void>();
  if (stage() == Stage::kStopped) return fail(history_.error);
  RAFT_CHECK(stage() == Stage::kRunning);
  Result<Finding> finding = run_stage(false, stop);
  if (!finding) {
    const auto cause = stop.stop_requested() ? std::nullopt : find_damage_behind(finding.error());
    refusal_.clear();
    if (cause && try_repair({.damage = *cause, .peer_urls = {}, .has_failed = true, .stop = stop}))
      finding = Finding::kMustRestart;
  } else if (*finding == Finding::kNotYet && !is_removed() && repair_if_due(stop)) {
    finding = Finding::kMustRestart;
  }
  return advance(finding);
}

Result<Finding> Participant::keep_running() {
  if (has_failed_ && failure_.where == LostHistory::kPlace) {
    std::string text = failure_.what + "; " + config_.wording.after_lost_history;
    if (const auto noted =
            config_.directory->write(own_file(kLostHistoryPrefix), failure_.where + " " + text);
        !noted)
      text += ". Do not start this member before, as it may overwrite them: " + noted.error().text();
    return fail(failure_.code, failure_.where, text);
  }
  if (has_failed_) return fail(failure_);
  if (is_removed()) return on_removed();
  RETURN_IF_ERROR(check_directory());
  if (former_cluster_ != 0 && !is_replaying_log()) return on_former_cluster();
  // The answer shows whether the leader lacks entries that are committed here, even if their terms agree.
  if (replica_->has_leader() && !std::exchange(has_asked_leader_, true)) replica_->read([](bool) {});
  warn_if_reverted();
  if (is_copy_) maintain_copy();
  complete_repair();
  const std::vector<MemberInfo> known = replica_->members();
  peers_->log_names(known);
  ask_at_addresses(known);
  // A new member has no table of members until it has received a snapshot.
  peers_->look_up(replica_->has_leader(),
                  std::bind_front(&PeerDirectory::add_urls, &replica_->membership().peers()), admission(),
                  known.empty() ? list_.members : known, config_.now());
  if (const auto other = forgotten_member(); other && !is_replaying_log()) return stop_as_outdated(*other);
  return Finding::kNotYet;
}

/// Finds out which server waits at the address of each member that has never run, and that one wants to
/// replace.
void Participant::ask_at_addresses(const std::vector<MemberInfo>& known) {
  for (const NodeId id : admission().take_members_to_ask()) {
    const MemberInfo* const member = find_member(known, id);
    if (member == nullptr) continue;
    const auto note_nonce = [&](const PeerPoll::Response& response) {
      const auto answer = decode_bootstrap_response(response.bytes.value_or(""));
      if (!answer || answer->report.cluster) return false;
      admission().found_at_address(id, answer->report.sender.nonce);
      return true;
    };
    ask_peers(config_, urls_to_ask(config_, config_.urls_of(*member)), encode_bootstrap_request({}),
              note_nonce);
  }
}

Admission& Participant::admission() const {
  return replica_->membership().admission();
}

void Participant::set_damage(std::optional<Damage> damage) {
  std::unique_lock lock(mutex_);
  damage_ = std::move(damage);
  const bool needs_repair = damage_.has_value();
  lock.unlock();
  if (needs_repair) wake();
}

std::optional<Damage> Participant::damage() const {
  const std::lock_guard lock(mutex_);
  return damage_;
}

/// Returns whether a repair was ordered.
bool Participant::repair_if_due(const std::stop_token& stop) {
  const std::optional<Damage> known = damage();
  if (!known) {
    refusal_.clear();
    check_nonce_.reset();
    return false;
  }
  if (config_.now() < next_repair_attempt_) return false;
  if (!check_nonce_) check_nonce_ = config_.random();
  // A check also fails for other reasons, such as a file that this process may not read.
  const auto found = find_damage(*config_.directory, known->error, {.opening = known->part, .opened = {}});
  const bool is_ordered =
      found && try_repair({.damage = *found, .peer_urls = {}, .check_nonce = check_nonce_, .stop = stop});
  next_repair_attempt_ = config_.now() + kRepairRetryInterval;
  return is_ordered;
}

/// The others must learn of the damage before they are asked. Then the last one of several damaged members
/// finds no sound one, and keeps its data.
bool Participant::try_repair(RepairRequest request) {
  {
    const std::lock_guard lock(mutex_);
    if (damage_ || request.has_failed) damage_ = request.damage;
  }
  const std::vector<MemberInfo> known = replica_->members();
  for (const MemberInfo& member : known.empty() ? list_.members : known) {
    if (member.id != list_.self) request.peer_urls.append_range(config_.urls_of(member));
  }
  const auto ordered = request_repair(request);
  if (!ordered && std::exchange(refusal_, ordered.error().text()) != ordered.error().text())
    on_repair_refused(ordered.error(), request.damage);
  return ordered.has_value();
}

void Participant::complete_repair() {
  if (repairs_.record().is_under_way && replica_->has_leader() && is_whole()) {
    repairs_.complete(log_);
  } else if (repairs_.has_unrecorded_end() && config_.now() >= next_record_attempt_) {
    next_record_attempt_ = config_.now() + kRepairRetryInterval;
    static_cast<void>(repairs_.record_end());  // complete() has logged the error
  }
}

std::function<void()> Participant::on_copy_caught_up() {
  if (!is_copy_) return nullptr;
  return [this] {
    has_copy_caught_up_ = true;
    wake();
  };
}

/// If the messages of such a member arrive, they show the core that this log is outdated
/// (libraft/core/reverts.h). But its connections are refused if its key or the host in its certificate is
/// unknown, or if it calls a successor of this member. In a closed store without certificates, any stranger
/// can make such a call, so it only counts if there is a reason to doubt the files.
std::optional<NodeId> Participant::forgotten_member() const {
  if (!replica_->membership().peers().is_sole_voter()) return std::nullopt;
  const auto unknown = admission().unknown_member();
  const bool is_believed =
      unknown && (may_have_grown_ || verifies_all_callers(config_) || !admission().is_closed());
  return is_believed ? unknown : std::nullopt;
}

/// This member cannot follow the cluster, so it stops instead of serving as a second leader. The file keeps
/// it from doing that after a restart.
Result<Finding> Participant::stop_as_outdated(NodeId forgotten) {
  const std::string name = own_file(kLostHistoryPrefix);
  const std::string text = formatted(
      "member {} of this cluster is unknown here, so these files are from before the cluster grew, and must "
      "be moved away; if "
      "this member has accepted writes since they were put back, {}; if the other members are lost for good, "
      "delete {} instead",
      describe(forgotten), config_.wording.after_lost_history, config_.directory->path(name));
  RETURN_IF_ERROR(config_.directory->write(name, text));
  return fail(ErrorCode::kCorruption, config_.data_dir, text);
}

/// The others reconnect at least once in reconnect_delay_max. If this member has moved, they must first learn
/// its URLs, which takes as long again. A cluster that this start has bootstrapped has no past.
std::chrono::milliseconds Participant::sole_voter_wait() const {
  if (!may_have_grown_) return {};
  return scaled(config_, (has_new_urls() ? 4 : 2) * config_.limits.reconnect_delay_max);
}

/// Comes before maintain_copy(), whose advice would not help: these files are known to be old.
void Participant::warn_if_reverted() {
  const CoreStatus status = replica_->core_status();
  if (!status.is_reverted || (status.leader && replica_->connected(*status.leader))) return;
  if (config_.now() < next_copy_warning_) return;
  next_copy_warning_ = config_.now() + kCopyWarningInterval;
  log_event(
      log_, LogLevel::kWarning, "waiting-for-members",
      {{"msg",
        "the files of this member were copied or reverted, and lack writes that it has acknowledged, so "
        "it votes only once it has heard from all voting members; start the others, and list them in " +
            config_.wording.initial_cluster},
       {"action", "if one is lost for good, " + config_.wording.after_lost_voter}});
}

void Participant::maintain_copy() {
  const std::string file = config_.directory->copied_file();
  if (has_copy_caught_up_) {
    is_copy_ = !config_.directory->files().remove(file);  // otherwise the next call tries again
  } else if (!replica_->has_leader() && config_.now() >= next_copy_warning_) {
    next_copy_warning_ = config_.now() + kCopyWarningInterval;
    log_event(
        log_, LogLevel::kWarning, "waiting-for-members",
        {{"msg",
          "the files of this member were copied and may lack writes that it has acknowledged, so it votes "
          "only once it has heard from all voting members; start the others"},
         {"action",
          "if one is lost or all run already, and these files are the newest that this member has had, "
          "restart it after: rm " +
              shell_word(file)}});
  }
}

/// If this server has run without its volume, or was removed and added again, a new member has taken its
/// place. It then replaces that one in turn. Only a member that knows of the removal can say that there is no
/// such successor. Without that answer, this member asks again for a while, and for as long as it lacks the
/// descriptors or threads to ask, because a service manager does not restart a member that was removed.
Result<Finding> Participant::on_removed() {
  replica_->membership().confirm_removal();
  const std::vector<std::string> urls = config_.replace_lost_members
                                            ? urls_to_ask(config_, peer_urls_in_settings(config_))
                                            : std::vector<std::string>();
  bool is_certain = urls.empty();
  const auto has_successor = [&](const PeerPoll::Response& response) {
    const Cause cause = response.list ? Cause::kOther : response.list.error().cause;
    if (cause == Cause::kNoDescriptor || cause == Cause::kNoThread) leaves_at_.reset();
    if (!response.list || response.list->cluster != list_.cluster) return false;
    const std::vector<MemberInfo>& members = response.list->members;
    is_certain = is_certain || (!members.empty() && find_member(members, list_.self) == nullptr);
    const MemberInfo* const other = find_lost_member(members, config_.is_own);
    if (other == nullptr || other->id == list_.self) return false;
    // It may not have run, or was stopped before the cluster had its name.
    if (!other->name.empty()) return other->name == config_.name;
    return !other->learner || other->promote_when_caught_up || other->replaces.has_value();
  };
  if (!ask_peers(config_, urls, encode_request(PeerRequest::kMembers), has_successor)) {
    leaves_at_ = leaves_at_.value_or(config_.now() + scaled(config_, kSuccessorWaitMax));
    if (!is_certain && config_.now() < leaves_at_) return Finding::kNotYet;
    return fail(
        ErrorCode::kMismatch, config_.data_dir,
        "this member was removed from the cluster; to add it again, " + config_.wording.after_removal);
  }
  RETURN_IF_ERROR(config_.directory->order_set_aside());
  log_event(log_, LogLevel::kWarning, "old-data-set-aside",
            {{"msg", "this member was replaced, and joins again"}, {"data_dir", config_.data_dir}});
  return Finding::kMustRestart;
}

}  // namespace raft
