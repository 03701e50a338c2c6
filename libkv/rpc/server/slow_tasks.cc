#include "libkv/rpc/server/slow_tasks.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "libkv/rpc/limits.h"

namespace kv::rpc {

SlowTask SlowTask::whole(Work work) {
  auto step = [work = std::move(work)] {
    work();
    return std::optional<std::size_t>();
  };
  return {.steps = std::move(step), .bytes = kPieceBytes};
}

SlowTask SlowTask::sliced(Steps steps) {
  return {.steps = std::move(steps), .bytes = kAllowanceBytes / 2, .is_sliced = true};
}

bool SlowTasks::Account::is_memory_short() const {
  return response_bytes_.load(std::memory_order_relaxed) > kConnectionAheadBytesMax ||
         memory_->pressure() != Pressure::kNone;
}

SlowTasks::SlowTasks(ClientMemory& memory, std::size_t threads)
    : memory_(memory), threads_({.name = "kv-slow", .threads_max = threads, .has_low_priority = true}) {}

void SlowTasks::add(std::shared_ptr<Account> account, SlowTask task) {
  const std::lock_guard lock(mutex_);
  open_.insert(++last_number_);
  account->open_.insert(last_number_);
  schedule(std::make_shared<Entry>(
      Entry{.task = std::move(task), .account = std::move(account), .number = last_number_}));
}

/// The oldest task never waits for the memory of other tasks, or all could wait for each other.
bool SlowTasks::has_memory_for(const Entry& entry) const {
  if (entry.task.bytes <= std::max(entry.granted_bytes, kAllowanceBytes)) return true;
  if (entry.number == *open_.begin()) return memory_.responses <= memory_.bytes_max;
  const Account& account = *entry.account;
  const bool is_short = entry.has_run < kTierEnds.front() && entry.task.bytes <= kPieceBytes;
  return memory_.pressure() != Pressure::kFull && (is_short || entry.number == *account.open_.begin() ||
                                                   account.granted_bytes_ <= kConnectionAheadBytesMax);
}

void SlowTasks::grant(Entry& entry, std::size_t bytes) {
  const std::size_t added = bytes - std::exchange(entry.granted_bytes, bytes);  // may wrap around
  entry.account->granted_bytes_ += added;
  memory_.tasks += added;
}

void SlowTasks::schedule(std::shared_ptr<Entry> entry) {
  if (!has_memory_for(*entry)) {
    const std::uint64_t number = entry->number;
    waiting_.emplace(number, std::move(entry));
    return;
  }
  grant(*entry, std::max(entry->granted_bytes, entry->task.bytes));
  enqueue(std::move(entry));
}

void SlowTasks::enqueue(std::shared_ptr<Entry> entry) {
  std::size_t tier = 0;
  while (tier < kTierEnds.size() && (entry->task.continues || entry->has_run >= kTierEnds[tier])) ++tier;
  Queue::Flow& flow = entry->account->flows_[tier];
  tiers_[tier].ready.push(flow, std::move(entry));
  turns_.push(tiers_[tier].flow, tier);
  threads_.add({.run = [this](const std::stop_token&) { run_turn(); }});
}

void SlowTasks::resume() {
  const std::lock_guard lock(mutex_);
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto one = next++;
    const SlowTask& task = one->second->task;
    if (task.is_abandoned && task.is_abandoned()) {
      enqueue(std::move(waiting_.extract(one).mapped()));  // its turn ends it
    } else if (has_memory_for(*one->second)) {
      schedule(std::move(waiting_.extract(one).mapped()));
    }
  }
}

void SlowTasks::run_turn() {
  std::unique_lock lock(mutex_);
  const std::size_t tier = turns_.pop();
  std::shared_ptr<Entry> entry = tiers_[tier].ready.pop();
  SlowTask& task = entry->task;
  const auto began = std::chrono::steady_clock::now();
  std::chrono::nanoseconds took{0};
  std::optional<std::size_t> needed;
  do {
    grant(*entry, std::max(entry->granted_bytes, needed.value_or(0)));
    lock.unlock();
    needed = task.is_abandoned && task.is_abandoned() ? std::nullopt : task.steps();
    if (!needed) task.steps = nullptr;  // frees its data on this thread
    took = std::chrono::steady_clock::now() - began;
    lock.lock();
    task.bytes = needed.value_or(0);
  } while (needed && took < kTimeSlice && has_memory_for(*entry));
  entry->has_run += took;
  const auto cost = static_cast<std::uint64_t>(took.count());
  turns_.charge(tiers_[tier].flow, cost);
  tiers_[tier].ready.charge(entry->account->flows_[tier], cost);
  if (needed) return schedule(std::move(entry));
  lock.unlock();
  // Its memory counts until its connection has got the response, and counts that.
  entry->account->inbox_->post([this, entry] { end(entry); });
}

void SlowTasks::end(const std::shared_ptr<Entry>& entry) {
  {
    const std::lock_guard lock(mutex_);
    grant(*entry, 0);
    open_.erase(entry->number);
    entry->account->open_.erase(entry->number);
  }
  resume();
  if (entry->task.done) entry->task.done();
}

void SlowTasks::stop() {
  threads_.stop();
  // No other thread is left. The entries and their accounts refer to each other.
  while (!turns_.empty()) tiers_[turns_.pop()].ready.pop();
  waiting_.clear();
}

}  // namespace kv::rpc
