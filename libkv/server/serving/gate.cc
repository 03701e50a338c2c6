#include "libkv/server/serving/gate.h"

#include <algorithm>
#include <string>

namespace kv {
namespace {

/// The number of waits that are added, at least, between two searches for those that have ended.
constexpr std::size_t kWaitsPerSweep = 256;

std::size_t bytes_of(const CallAttempt& attempt) {
  return std::max(attempt.bytes, ServingGate::kCallBytesMin);
}

ServingOutage outage_of(Obstacle obstacle, MemberComponent::Clock::duration lasted) {
  return {.reason = std::string(name_of(obstacle)),
          .lasted = std::chrono::duration_cast<std::chrono::milliseconds>(lasted)};
}

bool is_cut_off(Obstacle obstacle) {
  return obstacle == Obstacle::kNoLeader || obstacle == Obstacle::kNoQuorum ||
         obstacle == Obstacle::kLeaderUnreachable;
}

}  // namespace

ServingGate::ServingGate(ServingGateOptions options)
    : options_(std::move(options)),
      timeout_(std::max(options_.election_timeout, kHealthTimeoutMin)),
      judge_(timeout_, std::max<Clock::duration>(options_.request_timeout, 2 * timeout_)),
      random_(options_.seed) {}

std::optional<ServingOutage> ServingGate::outage(Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  if (!verdict().cannot_serve()) return std::nullopt;
  return outage_of(verdict().obstacle, now - since_);
}

bool ServingGate::expects_comebacks() const {
  const std::lock_guard lock(mutex_);
  return verdict().cannot_serve() || options_.now() < ended_ + options_.request_timeout;
}

void ServingGate::listen(Listener listener) {
  const std::lock_guard lock(mutex_);
  listeners_.push_back(std::move(listener));
}

ServingGate::Call ServingGate::arrive(const CallAttempt& attempt) {
  const Clock::time_point now = options_.now();
  const Clock::duration jitter(random_.below(Clock::duration(kHoldJitter).count()));
  return {.attempt = attempt, .history = comebacks_.arrive(attempt, now), .due = now + kHoldMin + jitter};
}

void ServingGate::admit(const CallAttempt& attempt, std::function<void()> begin,
                        std::function<void()> send_elsewhere) {
  std::unique_lock lock(mutex_);
  if (verdict().serves() || has_stopped_ || held_bytes_ + bytes_of(attempt) > kHeldBytesMax) {
    lock.unlock();
    return begin();
  }
  held_bytes_ += bytes_of(attempt);
  held_.push_back({arrive(attempt), std::move(begin), std::move(send_elsewhere)});
}

std::shared_ptr<ServingGate::Wait> ServingGate::while_waiting(const CallAttempt& attempt, Need need,
                                                              std::function<void()> send_elsewhere) {
  auto wait = std::make_shared<Wait>(std::move(send_elsewhere));
  const std::lock_guard lock(mutex_);
  if (waiting_.size() >= waiting_limit_) {
    std::erase_if(waiting_, [](const Waiting& one) { return one.wait.expired(); });
    waiting_limit_ = (2 * waiting_.size()) + kWaitsPerSweep;
  }
  Call call = arrive(attempt);
  if (need == Need::kEvents && verdict().serves()) call.history = {};  // it waits for the next outage
  waiting_.push_back({call, need, wait});
  return wait;
}

void ServingGate::update() {
  Actions actions;
  {
    const std::lock_guard lock(mutex_);
    const std::optional<ServingJudge::Observation> observation = options_.observe();
    if (!observation || has_stopped_) return;
    const Clock::time_point now = observation->now;
    note_verdict(judge_.update(*observation), now, actions);
    is_alone_ = verdict().cannot_serve() && options_.is_alone && options_.is_alone();
    if (now >= next_recall_) recall_staying(now);
    release_held(now, actions);
    if (verdict().cannot_serve()) end_waits(now, actions);
    if (now >= next_cleanup_) {
      next_cleanup_ = now + kComebackTime;
      comebacks_.forget_overdue(now);
      std::erase_if(listeners_, [](const Listener& one) { return one.expired(); });
    }
  }
  for (const auto& action : actions) action();
}

/// Makes the watches that have stayed count as new calls, so that they are sent away again. Other members may
/// have recovered since their clients found no better one.
void ServingGate::recall_staying(Clock::time_point now) {
  next_recall_ = now + options_.request_timeout;
  for (Waiting& one : std::exchange(staying_, {})) {
    one.call.history = {};
    waiting_.push_back(std::move(one));
  }
}

void ServingGate::note_verdict(ServingVerdict next, Clock::time_point now, Actions& actions) {
  const ServingVerdict before = verdict_.exchange(next, std::memory_order_relaxed);
  if (before.cannot_serve() == next.cannot_serve()) return;
  if (next.cannot_serve()) {
    since_ = now;
    cause_ = next.obstacle;
  } else {
    ended_ = now;
  }
  options_.changed(outage_of(cause_, now - since_), next.cannot_serve());
  recall_staying(now);
  for (const Listener& one : listeners_) {
    if (auto listener = one.lock()) actions.emplace_back([listener = std::move(listener)] { (*listener)(); });
  }
}

/// Requires that the member cannot serve.
///
/// A call also stays once its first refusal is a request timeout ago. A client with many endpoints, none of
/// which serves, would otherwise use up its attempts before it has been here kRefusalsMax times.
///
/// Different calls can be mistaken for one that comes back. A read that stays by mistake is only late, but a
/// write fails. So the rule is stricter for writes (CallAttempt::ends_at_timeout). An attempt counts as a
/// comeback only if it arrives after the pause of a Go client with a single endpoint. And once a write has
/// stayed, the next attempt counts as a new call.
ServingGate::Decision ServingGate::decide(const Call& call, Clock::time_point now) {
  if (is_alone_) return Decision::kStay;
  if (now < call.due) return Decision::kWait;
  const CallAttempt& attempt = call.attempt;
  const Comebacks::History& history = call.history;
  if (history.refusals >= kRefusalsMax ||
      (history.refusals > 0 && call.due - history.began >= options_.request_timeout)) {
    if (!attempt.ends_at_timeout)
      comebacks_.expect(attempt, history, now, now + options_.request_timeout + kComebackTime);
    return Decision::kStay;
  }
  const Comebacks::History next{.refusals = history.refusals + 1,
                                .began = history.refusals == 0 ? now : history.began};
  if (attempt.ends_at_timeout) {
    comebacks_.expect(attempt, next, now + kClientPauseMin, now + kClientPauseMax);
  } else {
    comebacks_.expect(attempt, next, now, now + kComebackTime);
  }
  return Decision::kSendElsewhere;
}

void ServingGate::release_held(Clock::time_point now, Actions& actions) {
  const ServingVerdict current = verdict();
  if (!current.serves() && !current.cannot_serve()) return;
  std::erase_if(held_, [&](const Held& one) {
    const bool gets_error = one.call.attempt.requires_leader && current.obstacle == Obstacle::kNoLeader;
    const Decision decision = current.serves() || gets_error ? Decision::kStay : decide(one.call, now);
    if (decision == Decision::kWait) return false;
    actions.push_back(decision == Decision::kStay ? one.begin : one.send_elsewhere);
    held_bytes_ -= bytes_of(one.call.attempt);
    return true;
  });
}

void ServingGate::end_waits(Clock::time_point now, Actions& actions) {
  const Obstacle obstacle = verdict().obstacle;
  std::erase_if(waiting_, [&](const Waiting& one) {
    if (one.wait.expired()) return true;
    if (one.need == Need::kLeader && !is_cut_off(obstacle)) return false;
    if (one.call.attempt.requires_leader && obstacle == Obstacle::kNoLeader) return false;
    const Decision decision = decide(one.call, now);
    if (decision == Decision::kStay && one.need == Need::kEvents) staying_.push_back(one);
    if (decision == Decision::kSendElsewhere) {
      actions.emplace_back([weak = one.wait] {
        if (const auto wait = weak.lock(); wait && wait->end()) wait->send_elsewhere_();
      });
    }
    return decision != Decision::kWait;
  });
}

void ServingGate::fail_requests() {
  std::unique_lock lock(mutex_);
  has_stopped_ = true;
  const std::vector<Held> held = std::exchange(held_, {});
  lock.unlock();
  for (const Held& one : held) one.send_elsewhere();
}

}  // namespace kv
