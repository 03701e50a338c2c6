#include "libraft/lifecycle/participant.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/units.h"
#include "libraft/cluster/membership_manager.h"
#include "libraft/core/describe.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "libraft/lifecycle/join.h"
#include "libraft/lifecycle/key_file.h"

namespace raft {
namespace {

/// How long a member that has bootstrapped a cluster alone also gives way to former peers that know it by
/// another ID, as those of a restored cluster do. Later, a wrong URL in some other cluster must not stop it.
constexpr std::chrono::minutes kProbation{10};

/// The longest election timeout for which a start waits.
constexpr std::chrono::milliseconds kPromiseMax{50000};

/// A member with a copied log says what it waits for after so many election timeouts without a leader.
constexpr int kCopyWarningTimeouts = 5;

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
    former_cluster_ = bootstrap_->await_former_cluster();
    for (const std::string& text : bootstrap_->former_peers()) {
      if (const auto url = parse_url(text)) callers_.add(former_cluster_, {*url});
    }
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

}  // namespace raft
