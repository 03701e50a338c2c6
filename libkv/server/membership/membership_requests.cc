#include "libkv/server/membership/membership_requests.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "libraft/base/escape.h"
#include "libraft/base/url.h"
#include "libraft/base/url_spelling.h"
#include "libraft/core/describe.h"

namespace kv {

using ChangeKind = raft::MemberChange::Kind;

namespace {

/// The table compares URLs as text, as it must for the commands of older versions. So a URL that another
/// member than `id` has gets the spelling of that one.
void use_known_spellings(raft::NodeId id, std::vector<std::string>& urls,
                         const std::vector<MemberInfo>& members) {
  for (const MemberInfo& member : members) {
    if (member.id == id) continue;
    for (const std::string& known : member.peer_urls)
      std::ranges::replace(urls, raft::canonical_text(known), known, raft::canonical_text);
  }
}

}  // namespace

std::optional<raft::MemberChange> change_of(const Operation& operation) {
  if (const auto* const op = std::get_if<AddMemberOp>(&operation))
    return raft::MemberChange{ChangeKind::kAdd, op->member};
  if (const auto* const op = std::get_if<RemoveMemberOp>(&operation))
    return raft::MemberChange{ChangeKind::kRemove, {.id = op->member}};
  if (const auto* const op = std::get_if<UpdateMemberOp>(&operation))
    return raft::MemberChange{ChangeKind::kUpdate, {.id = op->member, .peer_urls = op->peer_urls}};
  if (const auto* const op = std::get_if<PromoteMemberOp>(&operation))
    return raft::MemberChange{ChangeKind::kPromote, {.id = op->member}};
  return std::nullopt;
}

Operation operation_of(const raft::MemberChange& change) {
  switch (change.kind) {
    case ChangeKind::kAdd:
      return AddMemberOp{.member = change.member};
    case ChangeKind::kRemove:
      return RemoveMemberOp{change.member.id};
    case ChangeKind::kUpdate:
      return UpdateMemberOp{change.member.id, change.member.peer_urls};
    case ChangeKind::kPromote:
      return PromoteMemberOp{change.member.id};
  }
  std::unreachable();
}

MembershipRequests::MembershipRequests(const ForwardedRequestsOptions& promotions, MemberContext& context,
                                       const KvStateMachine& machine, raft::MembershipManager& changes)
    : context_(context),
      machine_(machine),
      promotions_(promotions, context,
                  {.encode = encode_promotion_message,
                   .decode = decode_promotion_message,
                   .answer =
                       [this](const PromotionMessage& request, auto /*asker*/, const auto& reply) {
                         if (!context_.is_leader()) return;
                         // A linearizable read confirms that this member is still the leader.
                         context_.read([this, learner = request.learner, reply](const auto& view) {
                           if (view && context_.is_leader()) reply(check_promotion(learner));
                         });
                       }}),
      changes_(changes) {
  update();
}

/// The member table changes with membership commands, and with the configurations that complete such a
/// change.
void MembershipRequests::on_applied(AppliedBatch& batch) {
  const bool configured = std::ranges::any_of(
      batch.entries, [](const raft::Entry& entry) { return entry.type == raft::EntryType::kConfiguration; });
  if (configured || batch.holds<MembersResult>()) update();
}

void MembershipRequests::on_message(raft::NodeId from, const ComponentMessage& message) {
  if (message.kind == ComponentMessageKind::kPromotion) return promotions_.on_message(from, message);
  if (auto urls = decode_peer_urls_message(message)) changes_.announcer().on_urls(from, std::move(*urls));
}

void MembershipRequests::on_tick(Clock::time_point now) {
  promotions_.on_tick(now);
  changes_.on_tick(now);
}

void MembershipRequests::fail_requests() {
  promotions_.fail_requests();
  changes_.stop();
}

template <class Result, class Done>
void MembershipRequests::answer_when_configured(std::optional<raft::NodeId> voter, Result result, Done done) {
  changes_.await_configuration(
      voter, [result = std::move(result), done = std::move(done)](const raft::Result<void>& configured) {
        if (configured) return done(result);
        const bool is_stopped = configured.error().code == raft::ErrorCode::kCancelled;
        done(std::unexpected(RequestFailure{is_stopped ? ServerError::kStopped : ServerError::kTimeout,
                                            Stage::kProposed, configured.error().what}));
      });
}

/// A repeated removal, which finds no member, waits as well.
WriteDone MembershipRequests::after_configuration(std::optional<raft::NodeId> voter, WriteDone done) {
  return [this, voter, done = std::move(done)](std::expected<Outcome, RequestFailure> outcome) {
    const bool waits =
        outcome && (outcome->result || (!voter && outcome->result.error() == KvError::kMemberNotFound));
    waits ? answer_when_configured(voter, std::move(outcome), done) : done(std::move(outcome));
  };
}

ReadDone MembershipRequests::after_removals(const ReadDone& done) {
  return [this, done](std::expected<ReadView, RequestFailure> view) {
    view ? answer_when_configured(std::nullopt, std::move(view), done) : done(std::move(view));
  };
}

std::optional<ServerError> MembershipRequests::check_change(const Operation& operation) const {
  const auto change = change_of(operation);
  const auto refusal = change ? changes_.check_change(*change) : std::nullopt;
  if (!refusal) return std::nullopt;
  switch (*refusal) {
    case raft::ChangeRefusal::kNotEnoughStarted:
      return ServerError::kNotEnoughStarted;
    case raft::ChangeRefusal::kUnhealthy:
      return ServerError::kUnhealthy;
    case raft::ChangeRefusal::kLearnerNotReady:
      return ServerError::kLearnerNotReady;
  }
  std::unreachable();
}

/// The decision of the leader: only the leader knows how far a learner has caught up. If the member does not
/// exist or is not a learner, the promotion is allowed here, and the member table rejects it.
PromotionVerdict MembershipRequests::check_promotion(raft::NodeId learner) const {
  const Operation operation = PromoteMemberOp{learner};
  if (learner_to_promote(context_.members(), *change_of(operation)) &&
      std::ranges::count(context_.caught_up_peers(), learner) == 0) {
    return PromotionVerdict::kNotInSync;
  }
  const auto error = check_change(operation);
  if (!error) return PromotionVerdict::kAllowed;
  return *error == ServerError::kLearnerNotReady ? PromotionVerdict::kNotInSync
                                                 : PromotionVerdict::kNotEnoughStarted;
}

void MembershipRequests::change(Operation operation, WriteDone done, const WriteOptions& options) {
  if (const auto* const promotion = std::get_if<PromoteMemberOp>(&operation)) {
    return promote(*promotion, after_configuration(promotion->member, std::move(done)), options);
  }
  if (std::holds_alternative<RemoveMemberOp>(operation))
    done = after_configuration(std::nullopt, std::move(done));
  if (auto* const op = std::get_if<AddMemberOp>(&operation))
    use_known_spellings(op->member.id, op->member.peer_urls, context_.members());
  if (auto* const op = std::get_if<UpdateMemberOp>(&operation))
    use_known_spellings(op->member, op->peer_urls, context_.members());
  // The table of this member may lack a name that is committed already.
  const bool may_be_behind = check_change(operation) == ServerError::kNotEnoughStarted &&
                             context_.has_leader() && changes_.quorum_connected();
  const auto decide = [this, operation = std::move(operation), done = std::move(done), options] {
    if (const auto error = check_change(operation))
      return done(std::unexpected(RequestFailure{*error, Stage::kQueued}));
    context_.write(operation, done, options);
  };
  may_be_behind ? context_.read([decide](const auto&) { decide(); }) : decide();
}

void MembershipRequests::promote(const PromoteMemberOp& op, WriteDone done, const WriteOptions& options) {
  promotions_.submit(
      {.learner = op.member}, [this, op, options, done = std::move(done)](const auto& verdict) {
        if (verdict == PromotionVerdict::kAllowed) return context_.write(op, done, options);
        const ServerError refusal = verdict == PromotionVerdict::kNotInSync ? ServerError::kLearnerNotReady
                                                                            : ServerError::kNotEnoughStarted;
        done(std::unexpected(RequestFailure{verdict ? refusal : verdict.error(), Stage::kQueued}));
      });
}

std::string manual_replacement(const raft::MemberChange& change, const MemberInfo& lost,
                               std::uint64_t cluster) {
  const std::string reason = "the leader has --replace-lost-members=false; ";
  const std::string only_here = " --expect-cluster=" + raft::describe(raft::NodeId(cluster));
  if (change.kind == ChangeKind::kRemove)
    return reason + "run kvctl member remove " + raft::describe(lost.id) + only_here;
  return reason + "stop this member, run kvctl member replace " + raft::describe(lost.id) +
         " NAME --peer-urls=" + raft::shell_word(raft::comma_list(lost.peer_urls)) + only_here +
         " and start this member with the settings that the command prints";
}

}  // namespace kv
