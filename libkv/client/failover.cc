#include "libkv/client/failover.h"

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/descriptors.h"
#include "libraft/base/format.h"
#include "libraft/base/text.h"
#include "libraft/base/units.h"

namespace kv::client {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kFirstPause{25};
constexpr milliseconds kPauseMax{400};

}  // namespace

TimeLimit time_limit(const Settings& settings, SteadyTime began, SteadyTime deadline) {
  if (settings.timeout.count() != 0) deadline = std::min(deadline, began + settings.timeout);
  return {began, deadline > began + kDurationMax ? SteadyTime::max() : std::max(deadline, began)};
}

std::vector<std::size_t> endpoints_from(const Settings& settings, std::size_t first) {
  std::vector<std::size_t> indexes(settings.endpoints.size());
  for (std::size_t i = 0; i < indexes.size(); ++i) indexes[i] = (first + i) % indexes.size();
  return indexes;
}

std::string describe(const Settings& settings, const FailedAttempt& attempt) {
  const std::string prefix = settings.endpoints[attempt.endpoint].text + ": ";
  return attempt.message.starts_with(prefix) ? attempt.message : prefix + attempt.message;
}

Failover::Failover(const Settings& settings, std::size_t first)
    : settings_(&settings), first_(first), candidates_(endpoints_from(settings, first)) {}

void Failover::record(FailedAttempt attempt) {
  RAFT_CHECK(attempt.endpoint < settings_->endpoints.size());
  const Retry retry = attempt.error_class.retry;
  if (retry == Retry::kNever || retry == Retry::kLater) candidates_.clear();
  ++round_.failures;
  if (retry == Retry::kElsewhere) ++round_.final_refusals;
  round_.cause = std::max(round_.cause, attempt.cause);
  round_.was_redirected = round_.was_redirected || attempt.is_redirect;
  round_.has_reached = round_.has_reached || attempt.sent;
  has_reached_ = has_reached_ || attempt.sent;
  if (attempt.sent || !has_reached_ || retry == Retry::kNever || refusal()) decisive_ = attempt;
  const std::size_t endpoint = attempt.endpoint;
  failures_.insert_or_assign(endpoint, std::move(attempt));
}

void Failover::skip_silent() {
  for (const std::size_t endpoint : std::exchange(candidates_, {})) {
    failures_.try_emplace(endpoint,
                          FailedAttempt{.endpoint = endpoint, .message = "could not connect: no response"});
  }
}

milliseconds Failover::end_round(std::optional<std::size_t> first) {
  first_ = first.value_or(first_);
  candidates_ = endpoints_from(*settings_, first_);
  last_round_ = std::exchange(round_, {});
  // A member holds a call before it redirects it, and serves it if it recovers in that time. That already
  // spaces the rounds, so a longer pause would only delay the operation.
  pause_ = last_round_.was_redirected ? kFirstPause : std::clamp(2 * pause_, kFirstPause, kPauseMax);
  return pause_;
}

bool Failover::gives_up(const TimeLimit& limit, SteadyTime next_round) const {
  const std::size_t count = settings_->endpoints.size();
  if (refusal() || last_round_.final_refusals >= count) return true;
  if (has_reached_) return next_round >= limit.deadline;
  if (raft::is_final_shortage(last_round_.cause)) return true;
  const auto refuses_tls = [](const auto& one) { return one.second.cause == raft::Cause::kTlsMismatch; };
  const bool waits =
      settings_->waits_for_servers && std::cmp_less(std::ranges::count_if(failures_, refuses_tls), count);
  return next_round >= limit.deadline || (!waits && next_round >= limit.began + settings_->dial_timeout);
}

Failover Failover::since_last_round() const {
  Failover late = *this;
  if (has_reached_ && !last_round_.has_reached) {
    late.has_reached_ = false;
    late.decisive_ = {.error_class = {ErrorCode::kUnreachable, Retry::kAnywhere}};
  }
  return late;
}

std::string Failover::summary() const {
  return raft::joined(failures_, "; ", [this](const auto& one) { return describe(*settings_, one.second); });
}

std::optional<Error> Failover::refusal() const {
  if (decisive_.error_class.retry != Retry::kNever) return std::nullopt;
  return Error{decisive_.error_class.code, describe(*settings_, decisive_), decisive_.cause,
               decisive_.reason};
}

Error Failover::error(const TimeLimit& limit, std::string_view effect) const {
  if (auto refused = refusal()) return std::move(*refused);
  const auto [code, retry] = decisive_.error_class;
  const bool is_limited = limit.deadline != SteadyTime::max();
  const std::string waited = raft::format_duration(
      is_limited ? std::chrono::ceil<milliseconds>(limit.deadline - limit.began) : milliseconds(0));
  Error error{.code = code,
              .text = summary(),
              .cause = (round_.failures > 0 ? round_ : last_round_).cause,
              .reason = decisive_.reason};
  if (code == ErrorCode::kUnreachable) {
    error.text.insert(0, settings_->endpoints.empty() ? "no endpoint could be reached: there are none"
                                                      : "no endpoint could be reached: ");
  } else if (code == ErrorCode::kTimeout) {
    error.text.insert(0, raft::formatted("timed out after {}: ", waited));
  } else {
    error.text =
        raft::formatted("gave up{} ({}): {}{}", retry == Retry::kElsewhere ? "" : " after " + waited, effect,
                        error.text, settings_->advice ? settings_->advice(decisive_.message) : "");
  }
  return error;
}

}  // namespace kv::client
