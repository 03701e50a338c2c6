#include "libkv/server/membership/membership_manager.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "libraft/base/escape.h"
#include "libraft/base/url.h"
#include "libraft/core/describe.h"

namespace kv {
namespace {

/// The interval at which the connections are checked.
constexpr std::chrono::milliseconds kConnectionCheckInterval{250};

}  // namespace

MembershipManager::MembershipManager(const Options& options, MemberContext& context,
                                     const KvStateMachine& machine, PeerDirectory& peers)
    : options_(options),
      context_(context),
      machine_(machine),
      peers_(peers),
      promotions_(options.promotions, context,
                  {.encode = encode_promotion_message,
                   .decode = decode_promotion_message,
                   .answer =
                       [this](const PromotionMessage& request, const auto& reply) {
                         if (!context_.is_leader()) return;
                         // A linearizable read confirms that this member is still the leader.
                         context_.read([this, learner = request.learner, reply](const auto& view) {
                           if (view && context_.is_leader()) reply(check_promotion(learner));
                         });
                       }}),
      connections_(context.self()) {
  update();
}

/// Takes the members from the state machine, for the transport, which connects to them. The other components
/// use MemberContext::members().
void MembershipManager::update() {
  peers_.update({.members = machine_.peers(),
                 .configuration = machine_.configuration().members,
                 .removed = machine_.was_removed(context_.self()),
                 .removed_members = machine_.removed_members()});
  answer_waiting();
}

/// The member table changes with membership commands, and with the configurations that complete such a
/// change.
void MembershipManager::on_applied(AppliedBatch& batch) {
  const bool configured = std::ranges::any_of(
      batch.entries, [](const raft::Entry& entry) { return entry.type == raft::EntryType::kConfiguration; });
  if (configured || batch.holds<MembersResult>()) update();
}

void MembershipManager::on_tick(Clock::time_point now) {
  promotions_.on_tick(now);
  if (now - connections_checked_at_ < kConnectionCheckInterval) return;
  connections_checked_at_ = now;
  connections_.update(now, context_.members(), [this](raft::NodeId id) { return context_.connected(id); });
  answer_waiting(now);
  withdraw_replacement(now);
}

void MembershipManager::fail_requests() {
  promotions_.fail_requests();
  is_stopped_ = true;
  answer_waiting();
}

void MembershipManager::confirm_removal() {
  is_removal_confirmed_ = true;
  answer_waiting();
}

/// A command only changes the member table. Until the configuration has followed, the quorum is the old one.
template <class Result, class Done>
void MembershipManager::answer_when_configured(std::optional<raft::NodeId> voter, Result result, Done done) {
  const auto answer = [result = std::move(result), done = std::move(done)](const auto& failure) {
    done(failure ? std::unexpected(*failure) : result);
  };
  {
    const std::lock_guard lock(mutex_);
    waiting_.push_back({voter, answer, Clock::now() + options_.promotions.request_timeout});
  }
  answer_waiting();
}

/// A repeated removal, which finds no member, waits as well.
WriteDone MembershipManager::after_configuration(std::optional<raft::NodeId> voter, WriteDone done) {
  return [this, voter, done = std::move(done)](std::expected<Outcome, RequestFailure> outcome) {
    const bool waits =
        outcome && (outcome->result || (!voter && outcome->result.error() == KvError::kMemberNotFound));
    waits ? answer_when_configured(voter, std::move(outcome), done) : done(std::move(outcome));
  };
}

ReadDone MembershipManager::after_removals(const ReadDone& done) {
  return [this, done](std::expected<ReadView, RequestFailure> view) {
    view ? answer_when_configured(std::nullopt, std::move(view), done) : done(std::move(view));
  };
}

void MembershipManager::answer_waiting(Clock::time_point now) {
  std::unique_lock lock(mutex_);
  if (waiting_.empty()) return;
  const raft::Membership committed = machine_.configuration().members;
  const bool needs_removed = std::ranges::any_of(machine_.removed_members(), [&](raft::NodeId id) {
    return committed.has(id) && !(id == context_.self() && is_removal_confirmed_);
  });
  const auto is_complete = [&](const Waiting& one) {
    return one.voter ? committed.is_voter(*one.voter) && !committed.joint() : !needs_removed;
  };
  std::vector<Waiting> ended;
  std::erase_if(waiting_, [&](const Waiting& one) {
    const bool ends = is_complete(one) || now >= one.deadline || is_stopped_;
    if (ends) ended.push_back(one);
    return ends;
  });
  lock.unlock();
  const RequestFailure failure{
      is_stopped_ ? ServerError::kStopped : ServerError::kTimeout, Stage::kProposed,
      "the change has begun, but is not complete; keep all members running until it is"};
  for (const Waiting& one : ended) one.answer(is_complete(one) ? std::nullopt : std::optional(failure));
}

/// A member whose volume was not mounted can return before its successor has caught up. That one is gone
/// then, because both have the same address. Only a successor that an administrator has added has no name.
void MembershipManager::withdraw_replacement(Clock::time_point now) {
  if (!context_.is_leader()) return;
  const std::vector<MemberInfo> members = context_.members();
  for (const MemberInfo& successor : members) {
    const MemberInfo* const back = successor.replaces ? find_member(members, *successor.replaces) : nullptr;
    if (back == nullptr || !successor.learner || successor.name.empty() ||
        back->peer_urls != successor.peer_urls)
      continue;
    const bool has_returned = connections_.connection_state(now, back->id) == ConnectionState::kActive;
    if (!has_returned || context_.connected(successor.id) || is_replacing_.exchange(true)) continue;
    context_.report(raft::LogLevel::kInfo, "replacement-withdrawn",
                    {{"member", raft::describe(back->id)}, {"msg", "it runs with its data again"}});
    context_.propose(RemoveMemberOp{successor.id}, [this](const auto&) { is_replacing_ = false; });
  }
}

std::optional<ServerError> MembershipManager::check_change(const Operation& operation) const {
  if (!options_.strict_reconfig_check) return std::nullopt;
  const auto now = Clock::now();
  return check_reconfiguration(context_.members(), operation,
                               [&](raft::NodeId id) { return connections_.connection_state(now, id); });
}

/// The decision of the leader: only the leader knows how far a learner has caught up. If the member does not
/// exist or is not a learner, the promotion is allowed here, and the member table rejects it.
PromotionVerdict MembershipManager::check_promotion(raft::NodeId learner) const {
  const Operation operation = PromoteMemberOp{learner};
  if (learner_to_promote(context_.members(), operation) &&
      std::ranges::count(context_.caught_up_peers(), learner) == 0) {
    return PromotionVerdict::kNotInSync;
  }
  const auto error = check_change(operation);
  if (!error) return PromotionVerdict::kAllowed;
  return *error == ServerError::kLearnerNotReady ? PromotionVerdict::kNotInSync
                                                 : PromotionVerdict::kNotEnoughStarted;
}

void MembershipManager::change(Operation operation, WriteDone done, const WriteOptions& options) {
  if (const auto* const promotion = std::get_if<PromoteMemberOp>(&operation)) {
    return promote(*promotion, after_configuration(promotion->member, std::move(done)), options);
  }
  if (std::holds_alternative<RemoveMemberOp>(operation))
    done = after_configuration(std::nullopt, std::move(done));
  if (const auto error = check_change(operation)) {
    return done(std::unexpected(RequestFailure{*error, Stage::kQueued}));
  }
  context_.write(std::move(operation), std::move(done), options);
}

void MembershipManager::promote(const PromoteMemberOp& op, WriteDone done, const WriteOptions& options) {
  promotions_.submit(
      {.learner = op.member}, [this, op, options, done = std::move(done)](const auto& verdict) {
        if (verdict == PromotionVerdict::kAllowed) return context_.write(op, done, options);
        const ServerError refusal = verdict == PromotionVerdict::kNotInSync ? ServerError::kLearnerNotReady
                                                                            : ServerError::kNotEnoughStarted;
        done(std::unexpected(RequestFailure{verdict ? refusal : verdict.error(), Stage::kQueued}));
      });
}

/// The new member does not count before it has caught up and can vote. Until then, the lost one remains a
/// member, so this is safe even if it was not lost.
std::string MembershipManager::replace_lost(raft::NodeId lost, std::uint64_t nonce) {
  if (!context_.is_leader()) return context_.has_leader() ? "" : "the cluster has no leader";
  const std::vector<MemberInfo> members = context_.members();
  const std::optional<Operation> op = replacement_of(members, lost, nonce, machine_.command_version());
  if (!op) return "";
  const std::vector<std::string>& peer_urls = find_member(members, lost)->peer_urls;
  const auto* const add = std::get_if<AddMemberOp>(&*op);
  if (!options_.replace_lost_members) {
    const std::string reason = "the leader has --replace-lost-members=false; ";
    if (add == nullptr) return reason + "run kvctl member remove " + raft::describe(lost);
    return reason + "stop this member, run kvctl member replace " + raft::describe(lost) +
           " NAME --peer-urls=" + raft::shell_word(raft::comma_list(peer_urls)) +
           " and start this member with the settings that the command prints";
  }
  if (context_.connected(lost)) return "that member is running, with another data directory";
  // A member that was added and has not joined yet has no vote, so the majority does not depend on it.
  const bool has_vote = raft::is_in(machine_.configuration().members.voters, lost);
  if (has_vote && check_change(*op))
    return "the leader is waiting until a majority has been connected for some seconds";
  if (is_replacing_.exchange(true)) return "the leader is changing the members";
  raft::LogFields lost_member{{"member", raft::describe(lost)}};
  if (add != nullptr) lost_member.push_back({"replaced_by", raft::describe(add->member.id)});
  lost_member.push_back({"peer_urls", raft::comma_list(peer_urls)});
  lost_member.push_back({"msg", "it runs with an empty data directory, and joins again as a new member"});
  context_.report(raft::LogLevel::kWarning, "member-lost", lost_member);
  context_.propose(*op, [this](const auto&) { is_replacing_ = false; });
  return add == nullptr ? "the leader is removing the learner whose data was lost"
                        : "the leader is adding the new member";
}

bool MembershipManager::quorum_connected() const {
  const std::vector<MemberInfo> members = context_.members();
  const std::size_t connected = count_voters(members, [this](const MemberInfo& member) {
    return member.id == context_.self() || context_.connected(member.id);
  });
  return 2 * connected > count_voters(members);
}

}  // namespace kv
