// The part of Participant that carries out Stage::kRunning: it notices when the member must repair itself,
// restart or stop.
#include <algorithm>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/escape.h"
#include "libraft/base/format.h"
#include "libraft/cluster/membership_manager.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/core/describe.h"
#include "libraft/core/effects.h"
#include "libraft/lifecycle/participant.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {
namespace {

/// How often a member with a copied log repeats what it waits for.
constexpr std::chrono::minutes kCopyWarningInterval{1};

/// The time between two attempts to order the repair of a running member, or to record its end.
constexpr std::chrono::seconds kRepairRetryInterval{3};

/// How long a removed member keeps asking whether it has a successor, if nobody can tell.
constexpr std::chrono::seconds kSuccessorWaitMax{10};

}  // namespace

bool Participant::is_settled() const {
  const std::vector<MemberInfo> known = replica_->members();
  return replica_->has_leader() && has_asked_leader_ && !is_copy_ && !replica_->core_status().is_reverted &&
         !peers_->is_looking_up() && !leaves_at_ && !repairs_.record().is_under_way &&
         find_member(known, list_.self) != nullptr;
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
