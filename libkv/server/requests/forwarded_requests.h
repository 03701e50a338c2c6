// Requests that only the leader can answer, such as renewing a lease. Forwards them to the leader, and
// repeats them until there is a response, also after a change of leader.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "libkv/server/component_message.h"
#include "libkv/server/member_context.h"
#include "libkv/server/server.h"
#include "libraft/core/effects.h"
#include "libraft/core/status.h"

namespace kv {

struct ForwardedRequestsOptions {
  std::chrono::milliseconds request_timeout{7000};
  /// The time after which an unanswered request is sent again, possibly to another leader.
  std::chrono::milliseconds retry_interval{500};
  std::size_t requests_max = 0;    ///< maximum number of waiting requests of this member's clients
  std::uint64_t first_ticket = 1;  ///< must be different each time the member starts
};

/// `Message` is both the request and the response: LeaseMessage or PromotionMessage. The component that owns
/// this passes on the notifications that it receives. Thread-safe. Callbacks run without the lock.
template <class Message>
class ForwardedRequests {
 public:
  using Clock = std::chrono::steady_clock;
  using Answer = typename decltype(Message::answer)::value_type;
  using Done = std::function<void(std::expected<Answer, ServerError>)>;
  /// Not called if this member is no longer the leader. The requesting member then sends the request again.
  using Reply = std::function<void(const Answer&)>;

  /// The member that has sent a request, and the term in which it did so. 0: not known.
  struct Asker {
    raft::NodeId id;
    raft::Term term;
  };

  struct Callbacks {
    std::string (*encode)(const Message&);
    std::optional<Message> (*decode)(const ComponentMessage&);
    /// Answers a request of any member, including this one, if this member is the leader.
    std::function<void(const Message& request, Asker asker, Reply reply)> answer;
  };

  ForwardedRequests(const ForwardedRequestsOptions& options, MemberContext& context, Callbacks callbacks)
      : options_(options),
        context_(context),
        callbacks_(std::move(callbacks)),
        next_ticket_(options.first_ticket) {}

  /// The ticket of `request` is set here. It is accepted until `reserve` more than requests_max wait.
  void submit(Message request, Done done, std::size_t reserve = 0) {
    std::unique_lock lock(mutex_);
    if (closed_ || waiting_.size() >= options_.requests_max + reserve) {
      const ServerError error = closed_ ? ServerError::kStopped : ServerError::kTooManyRequests;
      lock.unlock();
      return done(std::unexpected(error));
    }
    request.ticket = next_ticket_++;
    const auto now = Clock::now();
    if (waiting_.empty()) silent_since_ = now;
    waiting_.emplace(request.ticket, Waiting{request, std::move(done), now + options_.request_timeout, now});
    const auto leader = leader_;
    lock.unlock();
    if (leader) send(*leader, request);  // otherwise on_tick() sends it
  }

  /// For how long requests have been waiting without any response from the leader, if it is another member.
  [[nodiscard]] Clock::duration leader_silence(Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    const bool is_asked = !waiting_.empty() && leader_ && *leader_ != context_.self();
    return is_asked ? now - silent_since_ : Clock::duration::zero();
  }

  // See MemberComponent.
  void on_message(raft::NodeId from, const ComponentMessage& received, raft::Term term = {}) {
    if (const auto message = callbacks_.decode(received)) process({from, term}, *message);
  }
  /// If there is a new leader, the next tick sends all waiting requests to it.
  void on_status_changed(const raft::CoreStatus& status) {
    const std::lock_guard lock(mutex_);
    if (std::exchange(leader_, status.leader) == status.leader) return;
    for (auto& [ticket, one] : waiting_) one.sent_at = {};
    checked_at_ = {};
    silent_since_ = Clock::now();
  }
  void on_tick(Clock::time_point now) {
    std::optional<raft::NodeId> leader;
    std::vector<Done> expired;
    std::vector<Message> overdue;
    {
      const std::lock_guard lock(mutex_);
      if (now - checked_at_ < kCheckInterval) return;
      checked_at_ = now;
      leader = leader_;
      for (auto& [ticket, one] : waiting_) {
        if (one.deadline <= now) {
          expired.push_back(std::move(one.done));
        } else if (leader && now - one.sent_at >= options_.retry_interval) {
          one.sent_at = now;
          overdue.push_back(one.request);
        }
      }
      std::erase_if(waiting_, [now](const auto& one) { return one.second.deadline <= now; });
    }
    for (const Done& done : expired)
      done(std::unexpected(leader ? ServerError::kTimeout : ServerError::kNoLeader));
    for (const Message& request : overdue) send(*leader, request);
  }
  void fail_requests() {
    std::unordered_map<std::uint64_t, Waiting> all;
    {
      const std::lock_guard lock(mutex_);
      closed_ = true;
      all.swap(waiting_);
    }
    for (const auto& [ticket, one] : all) one.done(std::unexpected(ServerError::kStopped));
  }

 private:
  struct Waiting {
    Message request;
    Done done;
    Clock::time_point deadline;
    Clock::time_point sent_at;
  };

  /// The interval at which the waiting requests are checked.
  static constexpr std::chrono::milliseconds kCheckInterval{100};

  void send(raft::NodeId to, const Message& message) {
    if (to == context_.self()) return process({.id = to}, message);
    context_.send(to, {.kind = static_cast<ComponentMessageKind>(message.kind),
                       .is_response = message.answer.has_value(),
                       .body = callbacks_.encode(message)});
  }

  void process(Asker from, const Message& message) {
    if (message.answer) return complete(message.ticket, *message.answer);
    callbacks_.answer(message, from, [this, from, response = message](const Answer& answer) mutable {
      response.answer = answer;
      send(from.id, response);
    });
  }

  /// Responses to requests that are no longer waiting are ignored.
  void complete(std::uint64_t ticket, const Answer& answer) {
    Done done;
    {
      const std::lock_guard lock(mutex_);
      silent_since_ = Clock::now();
      if (auto node = waiting_.extract(ticket); !node.empty()) done = std::move(node.mapped().done);
    }
    if (done) done(answer);
  }

  const ForwardedRequestsOptions options_;
  MemberContext& context_;
  const Callbacks callbacks_;
  std::mutex mutex_;  // guards the following members
  std::optional<raft::NodeId> leader_;
  std::uint64_t next_ticket_;
  bool closed_ = false;
  std::unordered_map<std::uint64_t, Waiting> waiting_;
  Clock::time_point checked_at_;  // when the waiting requests were last checked
  Clock::time_point silent_since_;
};

}  // namespace kv
