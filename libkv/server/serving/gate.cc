#include "libkv/server/serving/gate.h"

#include <algorithm>
#include <string>

#include "libraft/base/check.h"

namespace kv {
namespace {

/// The number of waits that are added, at least, between two searches for those that have ended.
constexpr std::size_t kWaitsPerSweep = 256;

/// See ServingGate::holding_time().
constexpr int kOutageParts = 12;
constexpr int kDeadlineParts = 24;
constexpr std::chrono::microseconds kHoldPerByte{1};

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

bool ServingGate::clients_may_return() const {
  const std::lock_guard lock(mutex_);
  return verdict().cannot_serve() || options_.now() < ended_ + options_.request_timeout;
}

void ServingGate::listen(Listener listener) {
  const std::lock_guard lock(mutex_);
  listeners_.push_back(std::move(listener));
}

/// A short time is best for a client that has a better endpoint. The others need a longer one:
///   - A hundred attempts of 100 ms would be used up in 15 seconds. So the time is a twelfth of the outage so
///     far, with which they last for about six minutes. A large call is held longer, so that it is not sent
///     at more than 1 MB/s. But the attempts need not outlast the deadline: the time is at most a 24th of
///     what is left, and does not grow if that is less than the request timeout. It also stays below the
///     request timeout, at which a read fails.
///   - Endless attempts only have to be cheap.
///   - Two attempts must together last as long as the call would wait at a member of etcd.
ServingGate::Clock::duration ServingGate::holding_time(const CallAttempt& attempt,
                                                       Clock::time_point now) const {
  const Clock::duration grown = verdict().serves() ? Clock::duration() : (now - served_at_) / kOutageParts;
  switch (attempt.retries) {
    case CallAttempt::Retries::kUntilServed:
      break;
    case CallAttempt::Retries::kHundred: {
      if (attempt.deadline && *attempt.deadline - now < options_.request_timeout) break;
      Clock::duration longest = options_.request_timeout * 9 / 10;
      if (attempt.deadline) longest = std::min(longest, (*attempt.deadline - now) / kDeadlineParts);
      return std::min(longest, grown + (static_cast<std::int64_t>(attempt.bytes) * kHoldPerByte));
    }
    case CallAttempt::Retries::kEndless:  // one that requires a leader is about to get its error
      return attempt.leaderless_timeouts ? Clock::duration() : std::min(grown, timeout_ / 2);
    case CallAttempt::Retries::kOnce:
      return options_.request_timeout / 2;
  }
  return {};
}

ServingGate::Call ServingGate::arrive(const CallAttempt& attempt) {
  const Clock::time_point now = options_.now();
  const Clock::duration jitter(random_.below(Clock::duration(kHoldJitter).count()));
  return {.attempt = attempt,
          .due = now + std::max<Clock::duration>(kHoldMin, holding_time(attempt, now)) + jitter};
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
  waiting_.push_back({arrive(attempt), need, wait});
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
    if (verdict().serves()) served_at_ = now;
    if (observation->has_leader && !observation->is_quorum_silent) led_at_ = now;
    is_alone_ = verdict().cannot_serve() && options_.is_alone && options_.is_alone();
    if (now >= next_cleanup_) {
      next_cleanup_ = now + options_.request_timeout;
      moves_.clear();
      std::erase_if(listeners_, [](const Listener& one) { return one.expired(); });
    }
    release_held(now, actions);
    if (verdict().cannot_serve() && !is_alone_) end_waits(now, actions);
  }
  for (const auto& action : actions) action();
}

void ServingGate::note_verdict(ServingVerdict next, Clock::time_point now, Actions& actions) {
  const ServingVerdict before = verdict_.exchange(next, std::memory_order_relaxed);
  const bool was_learner = std::exchange(is_learner_, options_.is_learner && options_.is_learner());
  if (before.cannot_serve() != next.cannot_serve()) {
    if (next.cannot_serve()) {
      since_ = now;
      cause_ = next.obstacle;
      next_cleanup_ = now;
    } else {
      ended_ = now;
    }
    options_.changed(outage_of(cause_, now - since_), next.cannot_serve());
  } else if (was_learner == is_learner_) {
    return;
  }
  for (const Listener& one : listeners_) {
    if (auto listener = one.lock()) actions.emplace_back([listener = std::move(listener)] { (*listener)(); });
  }
}

/// The error ends a stream for good, although another member may serve. So even when it is due, the first few
/// streams of a connection in each request timeout are sent elsewhere instead. A client without a better
/// endpoint uses these up in a moment. The limit for all connections together does the same for a proxy that
/// opens a new one each time. At worst, a stream gets the error that etcd would have given it.
bool ServingGate::gets_leader_error(const CallAttempt& attempt, Clock::time_point now) const {
  if (!attempt.leaderless_timeouts || verdict().obstacle != Obstacle::kNoLeader ||
      now - led_at_ < *attempt.leaderless_timeouts * timeout_)
    return false;
  return attempt.retries != CallAttempt::Retries::kEndless || moves_.size() == kMovesMax ||
         std::ranges::count(moves_, attempt.connection) >= kMovesPerConnection;
}

void ServingGate::release_held(Clock::time_point now, Actions& actions) {
  const ServingVerdict current = verdict();
  if (!current.serves() && !current.cannot_serve()) return;
  std::erase_if(held_, [&](const Held& one) {
    const CallAttempt& attempt = one.call.attempt;
    const bool begins = current.serves() || is_alone_ || gets_leader_error(attempt, now);
    if (!begins && now < one.call.due) return false;
    RAFT_CHECK(begins || current.is_final);  // a doubt sends nobody away
    actions.push_back(begins ? one.begin : one.send_elsewhere);
    const bool is_counted = attempt.leaderless_timeouts && attempt.retries == CallAttempt::Retries::kEndless;
    if (!begins && is_counted && moves_.size() < kMovesMax) moves_.push_back(attempt.connection);
    held_bytes_ -= bytes_of(attempt);
    return true;
  });
  // A call leaves `held_` when it begins or is sent away, so it cannot do both.
  RAFT_CHECK(held_.empty() == (held_bytes_ == 0) && held_bytes_ <= kHeldBytesMax);
  RAFT_CHECK(held_.empty() || !current.serves());
}

/// Open watches sit out an election that takes a little longer, because moving them costs a login each.
void ServingGate::end_waits(Clock::time_point now, Actions& actions) {
  RAFT_CHECK(verdict().is_final);
  const Obstacle obstacle = verdict().obstacle;
  const bool moves_watches = now - served_at_ >= timeout_ / 2;
  std::erase_if(waiting_, [&](const Waiting& one) {
    if (one.wait.expired()) return true;
    if (now < one.call.due || (one.need == Need::kLeader && !is_cut_off(obstacle)) ||
        (one.need == Need::kEvents && !moves_watches))
      return false;
    actions.emplace_back([weak = one.wait] {
      if (const auto wait = weak.lock(); wait && wait->end()) wait->send_elsewhere_();
    });
    return true;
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
