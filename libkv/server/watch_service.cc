#include "libkv/server/watch_service.h"

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/delayed_wakeups.h"
#include "libraft/base/thread.h"
#include "libraft/base/waiting.h"

namespace kv {
namespace {

/// The number of history slices that are sent before new changes are processed.
constexpr int kSlicesPerTurn = 16;
/// The maximum time for which the sending thread sleeps.
constexpr std::chrono::seconds kSleepMax{60};

std::size_t bytes_of(const CollectedChanges& collected) {
  std::size_t bytes = 0;
  for (const Change& change : collected.changes) bytes += change.bytes();
  return bytes;
}

}  // namespace

class WatchService::Stream final : public WatchStream {
 public:
  Stream(WatchService& service, Hub::StreamId id) : service_(service), id_(id) {}
  ~Stream() override {
    service_.push([id = id_](Hub& hub) { hub.close(id); });
  }

  bool create(WatchRequest request) override {
    return ask([id = id_, request = std::move(request)](Hub& hub) { hub.create(id, request); });
  }
  bool refuse(std::string reason) override {
    return ask([id = id_, reason = std::move(reason)](Hub& hub) { hub.refuse(id, reason); });
  }
  bool cancel(std::int64_t watch_id) override {
    return ask([id = id_, watch_id](Hub& hub) { hub.cancel(id, watch_id); });
  }
  bool request_progress() override {
    return ask([id = id_](Hub& hub) { hub.request_progress(id); });
  }
  void await_requests(const std::function<void()>& done) override {
    service_.push([done](Hub&) { done(); });
  }
  void prepare_move(const std::function<void()>& done) override {
    service_.push([&service = service_, id = id_, done](Hub& hub) {
      service.has_moved_streams_ = true;
      hub.prepare_move(id);
      done();
    });
  }

 private:
  template <class Run>
  bool ask(Run run) {
    if (waiting_->load(std::memory_order_relaxed) >= kWatchRequestsMax) return false;
    waiting_->fetch_add(1, std::memory_order_relaxed);
    service_.push([run = std::move(run), waiting = waiting_](Hub& hub) {
      run(hub);
      waiting->fetch_sub(1, std::memory_order_relaxed);
    });
    return true;
  }

  WatchService& service_;
  const Hub::StreamId id_;
  /// Shared by the stream and its requests.
  const std::shared_ptr<std::atomic<std::size_t>> waiting_ = std::make_shared<std::atomic<std::size_t>>(0);
};

WatchService::WatchService(const HubOptions& options, WatchServiceCallbacks callbacks)
    : callbacks_(std::move(callbacks)),
      hub_(options, callbacks_.view().revision(), callbacks_.view().compacted_revision()) {}

raft::Result<void> WatchService::start() {
  reader_.emplace(raft::Worker::Options{.name = "watch-history"});
  RETURN_IF_ERROR(reader_->start());
  ASSIGN_OR_RETURN(sender_, raft::start_thread("watch-events", [this] { run_sender(); }));
  return {};
}

bool WatchService::send_events() {
  process(take({}));
  return has_more_history_;
}

bool WatchService::wants_history() const {
  const std::lock_guard lock(mutex_);
  return requested_read_.has_value();
}

void WatchService::stop_threads() {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    changed_.notify_all();
  }
  if (reader_) reader_->stop();
  if (sender_.joinable()) sender_.join();
  for (Message& message : take({})) handle(message);  // also those that open a stream
  hub_.stop(WatchEnd::kStopped);
  before_compaction_.reset();
  kept_for_read_.reset();
}

std::unique_ptr<WatchStream> WatchService::open(std::shared_ptr<WatchSink> sink,
                                                const WatchStreamOptions& options) {
  const Hub::StreamId id = next_stream_.fetch_add(1, std::memory_order_relaxed);
  auto stream = std::make_unique<Stream>(*this, id);
  const bool taken = push([id, sink, options](Hub& hub) { hub.open(id, sink, options); });
  if (!taken) sink->ended(WatchEnd::kStopped);
  return stream;
}

WatchCounts WatchService::counts() const {
  const std::lock_guard lock(mutex_);
  WatchCounts counts = counts_;
  counts.pending = inbox_events_ + taken_events_;
  return counts;
}

/// A pass over all watches uses the newest permissions, so it also serves for the changes that wait behind
/// it.
void WatchService::check_permissions() {
  push([this, change = ++permission_changes_](Hub& hub) {
    if (change <= checked_changes_) return;
    checked_changes_ = permission_changes_;
    hub.check_permissions();
  });
}

void WatchService::on_applied(AppliedBatch& batch) {
  if (batch.holds<AuthResult>()) check_permissions();
  end_batch(batch.view, std::move(batch.changes));
  if (callbacks_.has_diverged()) end_streams();
}

Collect WatchService::begin_batch() {
  before_batch_ = callbacks_.view();
  return demand();
}

void WatchService::end_batch(const ReadView& view, CollectedChanges collected) {
  RAFT_CHECK(before_batch_);
  const ReadView before = *std::exchange(before_batch_, std::nullopt);
  add_changes({.revision = view.revision(), .collected = std::move(collected)});
  if (view.compacted_revision() == before.compacted_revision()) return;
  push([this, before, revision = view.compacted_revision()](Hub&) {
    unannounced_ = revision;
    if (!before_compaction_) {
      before_compaction_ = before;
      compacted_at_ = Clock::now();
    }
    announce_compaction(Clock::now());
  });
}

/// A client that was sent elsewhere may have no other endpoint. If it has to log in, it can only resume its
/// watches once this member has caught up, and so has applied the compactions that it missed. Had the watches
/// stayed, they would have passed those in time. So the hub goes on serving the compacted history until such
/// clients have had their chance.
void WatchService::announce_compaction(Clock::time_point now) {
  if (!unannounced_) return;
  const bool is_awaited =
      has_moved_streams_ && callbacks_.clients_may_return && callbacks_.clients_may_return();
  if (is_awaited && now < compacted_at_ + kCompactedHistoryTimeMax) return;
  has_moved_streams_ = is_awaited;
  hub_.compacted(*std::exchange(unannounced_, std::nullopt));
}

void WatchService::release_compacted_history(Clock::time_point now) {
  announce_compaction(now);
  if (!before_compaction_ || unannounced_) return;
  if (hub_.needs_compacted_history() && now < compacted_at_ + kCompactedHistoryTimeMax) return;
  hub_.lose_compacted_history();
  before_compaction_.reset();
}

void WatchService::add_changes(AppliedChanges batch) {
  const std::size_t bytes = bytes_of(batch.collected);
  std::unique_lock lock(mutex_);
  if (stopped_) return;
  if (inbox_bytes_ + bytes > kWatchInboxBytesMax) batch.collected = {};
  if (batch.collected.how != Collect::kNothing) {
    inbox_bytes_ += bytes;
    inbox_events_ += batch.collected.changes.size();
  }
  auto* const last = inbox_.empty() ? nullptr : std::get_if<AppliedChanges>(&inbox_.back());
  if (batch.collected.how == Collect::kNothing && last != nullptr &&
      last->collected.how == Collect::kNothing) {
    *last = std::move(batch);
  } else {
    inbox_.emplace_back(std::move(batch));
  }
  if (!watching_) return;
  lock.unlock();  // or the thread would wake up only to wait for the lock
  changed_.notify_one();
}

void WatchService::end_streams() {
  push([](Hub& hub) { hub.stop(WatchEnd::kStopped); });
}

void WatchService::on_snapshot_installed() {
  check_permissions();
  const ReadView view = callbacks_.view();
  push([this, revision = view.revision(), compacted = view.compacted_revision()](Hub& hub) {
    hub.installed(revision, compacted);
    unannounced_.reset();
    before_compaction_.reset();
  });
}

bool WatchService::push(Message message) {
  const std::lock_guard lock(mutex_);
  if (stopped_) return false;
  inbox_.push_back(std::move(message));
  changed_.notify_one();
  return true;
}

WatchService::Clock::duration WatchService::sleep_max() const {
  return unannounced_ ? std::chrono::seconds(1) : kSleepMax;
}

void WatchService::run_sender() {
  for (;;) {
    const Clock::time_point tick_at = ticked_at_ + hub_.time_to_next_tick().value_or(sleep_max());
    process(take(has_more_history_ ? Clock::time_point()
                                   : std::min(tick_at, progress_due_at_.value_or(tick_at))));
    const std::lock_guard lock(mutex_);
    if (stopped_) return;
  }
}

std::deque<WatchService::Message> WatchService::take(Clock::time_point until) {
  const bool watching = hub_.demand() != Collect::kNothing;
  std::unique_lock lock(mutex_);
  watching_ = watching;
  counts_ = hub_.counts();
  taken_events_ = 0;
  if (until != Clock::time_point())
    changed_.wait_until(lock, raft::waitable(until), [this] { return stopped_ || !inbox_.empty(); });
  inbox_bytes_ = 0;
  taken_events_ = std::exchange(inbox_events_, 0);
  return std::exchange(inbox_, {});
}

/// Processes the waiting messages first, and then sends a limited amount of history.
void WatchService::process(std::deque<Message> messages) {
  for (Message& message : messages) handle(message);
  demand_.store(hub_.demand(), std::memory_order_relaxed);
  const Clock::time_point now = Clock::now();
  const bool due = now >= ticked_at_ + hub_.time_to_next_tick().value_or(sleep_max());
  if (due) {
    ticked_at_ = now;
    hub_.tick(now, callbacks_.has_leader());
  }
  has_more_history_ = true;
  for (int slices = 0; has_more_history_ && slices < kSlicesPerTurn; ++slices)
    has_more_history_ = hub_.sync_watchers();
  progress_due_at_ = hub_.report_progress(now);
  release_compacted_history(now);
  if (const auto op = hub_.take_read()) {
    const std::lock_guard lock(mutex_);
    requested_read_ = op;
    kept_for_read_ = before_compaction_;
    if (reader_) reader_->add({.run = [this](const std::stop_token&) { read_history(); }});
  }
}

void WatchService::handle(Message& message) {
  if (auto* const batch = std::get_if<AppliedChanges>(&message)) {
    const raft::DelayedWakeups wakeups;  // the threads of the clients get the events for all of them at once
    hub_.applied(std::move(*batch));
  } else {
    std::get<Task>(message)(hub_);
  }
}

void WatchService::read_history() {
  std::unique_lock lock(mutex_);
  const std::optional<ChangesOp> op = std::exchange(requested_read_, std::nullopt);
  const std::optional<ReadView> older = std::exchange(kept_for_read_, std::nullopt);
  lock.unlock();
  if (!op) return;
  const ReadView view = callbacks_.view();
  push([read = view.changes_kept_by(older.value_or(view), *op)](Hub& hub) mutable {
    hub.complete_read(std::move(read));
  });
}

}  // namespace kv
