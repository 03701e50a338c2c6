#include "libraft/disk/write_behind.h"

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"

namespace raft {
namespace {

/// What a waiting write takes besides its own bytes. This also limits their number.
constexpr std::uint64_t kOverheadBytes = 512;
/// How much is still written after close(). Each write buffer takes several syncs of a disk that is slow.
constexpr std::uint64_t kClosingBytesMax = 8U << 20U;

}  // namespace

void WriteBehind::add(Index index, std::uint64_t bytes, Write write) {
  const std::lock_guard lock(mutex_);
  RAFT_CHECK(index >= (writes_.empty() ? stored() : writes_.back().index));
  added_ += bytes + kOverheadBytes;
  writes_.push_back({.index = index, .end = added_.load(), .write = std::move(write)});
  if (is_due()) has_work_.notify_one();
}

void WriteBehind::note_stored(Index index) {
  if (!is_empty()) return add(index, 0, [] { return Result<void>(); });
  stored_ = index;
}

void WriteBehind::add_chore(Chore chore) {
  std::unique_lock lock(mutex_);
  const Index last = writes_.empty() ? stored() : writes_.back().index;
  lock.unlock();
  add(last, 0, [this, next = std::move(chore)]() mutable {
    const std::lock_guard its_turn(mutex_);
    chores_.push_back(std::move(next));
    return Result<void>();
  });
}

/// Takes no lock if no write waits. No wake-up is lost: add() increases added_ before it reads logged_, and
/// this function sets logged_ before it reads added_. So at least one of the two sees the change of the
/// other, and wakes the thread.
void WriteBehind::set_log(Index logged, bool is_disk_slow) {
  if (is_disk_slow_.load() != is_disk_slow) is_disk_slow_ = is_disk_slow;
  if (logged_.load() == logged) return;
  logged_ = logged;
  if (is_empty()) return;
  const std::lock_guard lock(mutex_);
  has_work_.notify_one();
}

bool WriteBehind::is_due() const {
  return !chores_.empty() || (!writes_.empty() && writes_.front().index <= logged_.load());
}

bool WriteBehind::is_out_of_time() const {
  return closes_at_ && std::chrono::steady_clock::now() >= *closes_at_;
}

bool WriteBehind::has_work() const {
  const std::lock_guard lock(mutex_);
  return is_due();
}

bool WriteBehind::awaits_log() const {
  const std::lock_guard lock(mutex_);
  return !writes_.empty() && writes_.front().index > logged_.load();
}

bool WriteBehind::await_work() {
  std::unique_lock lock(mutex_);
  has_work_.wait(lock, [this] { return closes_at_ || is_due(); });
  if (is_due() && !is_out_of_time()) return true;
  closes_at_.reset();  // the state machine may get another driver
  return false;
}

/// The later writes wait as if the log lacked their entries, until the set_log() of another driver. Without
/// one, the files stay as a crash would leave them, and the next start applies these entries again.
void WriteBehind::close(std::chrono::milliseconds limit) {
  const std::lock_guard lock(mutex_);
  auto last = std::ranges::upper_bound(writes_, done_.load() + kClosingBytesMax, {}, &Waiting::end);
  if (last != writes_.begin()) --last;
  if (last != writes_.end()) logged_ = std::min(logged_.load(), last->index);
  closes_at_ = std::chrono::steady_clock::now() + limit;
  has_work_.notify_one();
}

/// Leaves out the writes that are added meanwhile, so that the chores get their turn.
Result<void> WriteBehind::write_logged() {
  std::unique_lock lock(mutex_);
  for (std::size_t left = writes_.size(); left > 0 && writes_.front().index <= logged_.load(); --left) {
    if (is_out_of_time()) break;
    Write write = std::exchange(writes_.front().write, nullptr);
    lock.unlock();
    RETURN_IF_ERROR(write());
    write = nullptr;  // it may hold the last reference to a database
    lock.lock();
    stored_ = writes_.front().index;
    done_ = writes_.front().end;
    writes_.pop_front();
  }
  return {};
}

Result<void> WriteBehind::work() {
  RETURN_IF_ERROR(write_logged());
  std::unique_lock lock(mutex_);
  if (chores_.empty() || is_out_of_time()) return {};
  Chore chore = std::move(chores_.front());
  chores_.pop_front();
  lock.unlock();
  ASSIGN_OR_RETURN(const bool continues, chore());
  if (!continues) return {};
  lock.lock();
  chores_.push_back(std::move(chore));
  return {};
}

WriteBehind::Backlog WriteBehind::backlog() const {
  const std::lock_guard lock(mutex_);
  const auto unlogged = std::ranges::upper_bound(writes_, logged_.load(), {}, &Waiting::index);
  const std::uint64_t logged_end = unlogged == writes_.begin() ? done_.load() : std::prev(unlogged)->end;
  return {.unlogged_bytes = added_ - logged_end, .bytes = added_ - done_};
}

}  // namespace raft
