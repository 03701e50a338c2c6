#include "libraft/lifecycle/join.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "libraft/base/units.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/core/describe.h"
#include "libraft/core/membership.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {
namespace {

/// How long it may take until all members know that a member was added, and how often to ask them.
constexpr std::chrono::milliseconds kPropagationTimeout{3000};
constexpr std::chrono::milliseconds kRequestInterval{200};

Error unknown_member_error(const ClusterConfig& config, std::uint64_t cluster) {
  const Wording& words = config.wording;
  const auto advised = [&](const std::string& step) {
    return words.cluster_option.empty() ? " " + step
                                        : "\n  " + step + words.cluster_option + format_hex(cluster);
  };
  if (config.join_token) {
    return {ErrorCode::kMismatch, words.join_token,
            "is for member " + format_hex(config.join_token->member) + ", which is no longer in cluster " +
                format_hex(cluster) + "; add it again:" + advised(words.to_add_with_token)};
  }
  return {ErrorCode::kInvalidArgument, words.own_place_setting,
          "cluster " + describe(NodeId(cluster)) + " has no member with " + words.own_place +
              "; add it first:" + advised(words.to_add)};
}

/// Initial members vote before they have a name, and nodes never get one.
bool has_run(const MemberList& list, const MemberInfo& member) {
  return is_named(member) || is_in(list.voters, member.id);
}

using Joined = Result<std::optional<MemberList>>;

/// What the responses say about a server that joins with an empty data directory.
class JoinAnswers {
 public:
  explicit JoinAnswers(const ClusterConfig& config) : config_(config) {}

  /// Returns the result if this response decides it. Anybody may know that a member has run. That it has not,
  /// or that it is no member, is only believed from a current list.
  std::optional<Joined> add(PeerPoll::Response response) {
    auto& [url, bytes, list] = response;
    errors_.erase(url);
    if (!list) {
      errors_.emplace(url, list.error());
      return std::nullopt;
    }
    const auto& token = config_.join_token;
    if (token && list->cluster != token->cluster) {
      return Joined(
          fail(ErrorCode::kMismatch, config_.wording.join_token,
               "is for cluster " + format_hex(token->cluster) + ", but " + url + " belongs to cluster " +
                   format_hex(list->cluster) +
                   "; after a restore or a recovery, add this member again, and use the new token"));
    }
    cluster_ = list->cluster;
    const MemberInfo* const at_own_urls = find_lost_member(list->members, config_.is_own);
    const MemberInfo* const self = token ? find_member(list->members, NodeId(token->member)) : at_own_urls;
    if (self == nullptr) {
      // After an earlier loss, another member has the place of the one in the token.
      has_successor_ |= at_own_urls != nullptr && (has_run(*list, *at_own_urls) || at_own_urls->replaces ||
                                                   config_.directory->is_first_start());
      is_absence_certain_ |= list->is_current;
      if (list->is_current || !has_successor_) awaits_leader_ = !is_absence_certain_;
      return std::nullopt;
    }
    if (has_run(*list, *self)) return Joined(std::nullopt);
    awaits_leader_ = !list->is_current;
    if (awaits_leader_) return std::nullopt;
    list->self = self->id;
    return Joined(std::move(*list));
  }

  [[nodiscard]] bool awaits_leader() const { return awaits_leader_; }
  [[nodiscard]] bool has_successor() const { return has_successor_; }

  /// The result if no response has decided it.
  [[nodiscard]] Joined otherwise() const {
    if (has_successor_) return std::nullopt;
    if (config_.join_token && !errors_.empty()) return fail(errors_.begin()->second);
    if (cluster_) return fail(unknown_member_error(config_, *cluster_));
    std::string texts;
    Cause cause = Cause::kOther;
    for (const auto& [url, error] : errors_) {
      if (error.code != ErrorCode::kUnavailable) return fail(error);
      texts += (texts.empty() ? "" : "; ") + error.text();
      cause = std::max(cause, error.cause);
    }
    const std::string source =
        config_.join_token ? config_.wording.join_peers : config_.wording.initial_cluster;
    return fail(ErrorCode::kUnavailable, "no member listed in " + source + " responded",
                texts.empty() ? "it lists only this member" : texts, cause);
  }

 private:
  const ClusterConfig& config_;
  std::map<std::string, Error> errors_;  // of those whose last response was one
  std::optional<std::uint64_t> cluster_;
  bool has_successor_ = false;
  bool is_absence_certain_ = false;
  bool awaits_leader_ = false;
};

}  // namespace

/// A token may be so new that the others have not applied the addition yet, so with one they are asked
/// repeatedly for a while.
Joined join_cluster(const ClusterConfig& config, const WaitingSink& waiting, const LogSink& log,
                    const std::stop_token& stop) {
  const auto began = config.now();
  const auto until = config.join_token ? began + scaled(config, kPropagationTimeout) : began;
  const std::vector<std::string> peers = peer_urls_in_settings(config);
  PeerPoll poll(config, encode_request(PeerRequest::kJoin, config.random()));
  RETURN_IF_ERROR(poll.ask(peers));
  auto asked_at = began;
  JoinAnswers answers(config);
  std::optional<Joined> decided;

  const auto is_over = [&]() -> Result<bool> {
    if (decided) return true;
    const bool asks_again = config.now() < until || answers.awaits_leader() || config.waits_until_added;
    if (!asks_again) return answers.has_successor() || poll.is_done();
    if (config.now() - asked_at < kRequestInterval) return false;
    asked_at = config.now();
    RETURN_IF_ERROR(poll.ask(peers));
    return false;
  };
  const auto reason = [&]() -> std::string {
    if (config.now() - began < config.election_timeout) return "";
    if (answers.awaits_leader())
      return "waiting until the cluster has a leader, which knows whether this member has run before";
    const Joined result = answers.otherwise();
    return !result && config.waits_until_added ? result.error().text() : "";
  };
  const auto on_response = [&](PeerPoll::Response response) { decided = answers.add(std::move(response)); };
  RETURN_IF_ERROR(poll.wait({is_over, on_response, reason, kRequestInterval, {}}, waiting, log, stop));
  return decided ? std::move(*decided) : answers.otherwise();
}

}  // namespace raft
