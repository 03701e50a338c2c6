#include "libraft/socket/handshakes.h"

#include <sys/socket.h>

#include <algorithm>
#include <utility>

namespace raft {

Handshakes::Handshakes(std::size_t threads, std::size_t unanswered_max,
                       std::function<void(const std::string& source)> on_ended)
    : unanswered_max_(unanswered_max),
      on_ended_(std::move(on_ended)),
      worker_({.name = "handshakes", .threads_max = threads, .has_low_priority = true}) {}

/// The worker gets a task for each step, but which step a task runs is decided when it starts.
void Handshakes::add(const std::string& source, Step step, bool first) {
  std::unique_lock lock(mutex_);
  if (stopping_) return;
  std::deque<Step>& steps = sources_[source].steps;
  if (steps.empty()) turns_.push_back(source);
  first ? steps.push_front(std::move(step)) : steps.push_back(std::move(step));
  lock.unlock();  // the task needs it at once
  worker_.add({.run = [this](const std::stop_token&) { take_next()(); }});
}

Handshakes::Step Handshakes::take_next() {
  const std::lock_guard lock(mutex_);
  const auto source = sources_.find(turns_.front());
  turns_.pop_front();
  std::deque<Step>& steps = source->second.steps;
  Step step = std::move(steps.front());
  steps.pop_front();
  steps.empty() ? forget_if_idle(source) : turns_.push_back(source->first);
  return step;
}

void Handshakes::forget_if_idle(Sources::iterator source) {
  if (source->second.steps.empty() && source->second.unanswered.empty()) sources_.erase(source);
}

std::uint64_t Handshakes::await_answer(const std::string& source, int socket) {
  std::string ended;
  std::uint64_t ticket = 0;
  {
    const std::lock_guard lock(mutex_);
    ticket = ++last_ticket_;
    sources_[source].unanswered.emplace(ticket, socket);
    if (++unanswered_ <= unanswered_max_) return ticket;
    const auto most =
        std::ranges::max_element(sources_, {}, [](const auto& one) { return one.second.unanswered.size(); });
    const auto oldest = most->second.unanswered.begin();
    ::shutdown(oldest->second, SHUT_RDWR);  // its owner notices this, and closes the socket
    most->second.unanswered.erase(oldest);
    --unanswered_;
    ended = most->first;
    forget_if_idle(most);
  }
  on_ended_(ended);
  return ticket;
}

void Handshakes::answered(const std::string& source, std::uint64_t ticket) {
  const std::lock_guard lock(mutex_);
  const auto found = sources_.find(source);
  if (found == sources_.end()) return;  // the handshake was ended
  unanswered_ -= found->second.unanswered.erase(ticket);
  forget_if_idle(found);
}

void Handshakes::stop() {
  worker_.stop();
  Sources dropped;  // freed without the lock
  const std::lock_guard lock(mutex_);
  stopping_ = true;
  dropped.swap(sources_);
}

}  // namespace raft
