#include "libkv/client/held_key.h"

#include <algorithm>
#include <utility>

#include "libkv/client/txn.h"

namespace kv::client {
namespace {

/// The watch begins after this time, from the revision of the turn. Short turns need no watch.
constexpr std::chrono::milliseconds kWatchDelay{20};

}  // namespace

Result<etcdserverpb::RangeResponse> read_lock_key(Client& client, const std::string& key,
                                                  std::int64_t created, const Until& until) {
  etcdserverpb::RangeRequest request = get_op({key}).request_range();
  request.set_min_create_revision(created);
  request.set_max_create_revision(created);
  auto found = client.call(request, until);
  if (found && found->kvs_size() == 0) return fail(ErrorCode::kLost, "its key was deleted");
  return found;
}

std::unique_ptr<Watcher> watch_deletions(Client& client, KeyRange range, std::int64_t revision) {
  const std::shared_ptr<Background>& background = Background::of(client);
  return std::make_unique<Watcher>(std::shared_ptr<WatchHub>(background, &background->lock_watches),
                                   WatchOptions{.range = std::move(range),
                                                .revision = revision + 1,
                                                .filters = {etcdserverpb::WatchCreateRequest::NOPUT}});
}

Result<void> HeldKey::start(std::int64_t revision) {
  RETURN_IF_ERROR(Background::of(client_)->lock_watches.handlers().start());
  revision_ = revision;
  watch_after(kWatchDelay);
  return {};
}

void HeldKey::stop() {
  stopped_.request_stop();
  const std::lock_guard lock(mutex_);
  watcher_.reset();
}

void HeldKey::run_after(std::chrono::milliseconds delay, TaskThread& thread, void (HeldKey::*step)()) {
  const auto task = [weak = weak_from_this(), step] {
    if (const auto self = weak.lock()) (*self.*step)();
  };
  thread.post(task, SteadyTime::clock::now() + delay);
}

void HeldKey::watch_after(std::chrono::milliseconds delay) {
  run_after(delay, Background::of(client_)->lock_watches.handlers(), &HeldKey::watch);
}

/// Without a thread for the read, the watch fails again, and this is repeated.
void HeldKey::read_after(std::chrono::milliseconds delay) {
  TaskThread& thread = Background::of(client_)->lock_reads;
  if (!thread.start()) return watch_after(kLockRetryPause);
  run_after(delay, thread, &HeldKey::read_again);
}

void HeldKey::watch() {
  const std::lock_guard lock(mutex_);
  if (stopped_.stop_requested() || lease_->lost.stop_requested()) return;
  watcher_ = watch_deletions(client_, {key_}, revision_);
  // This cannot fail, because its thread is the caller.
  static_cast<void>(watcher_->subscribe(std::bind_front(&HeldKey::on_change, this)));
}

/// After other errors, only the loss of the lease is still noticed.
void HeldKey::on_change(const Result<etcdserverpb::WatchResponse>& change) {
  if (change) return report_deletion();
  if (change.error().is_temporary()) return watch_after(kLockRetryPause);
  if (change.error().code == ErrorCode::kCompacted) read_after({});
}

/// The reads of other locks wait meanwhile, so this has a time limit even if the client has none.
void HeldKey::read_again() {
  if (lease_->lost.stop_requested()) return;
  const auto limit = std::max<std::chrono::milliseconds>(lease_->margin(), std::chrono::seconds(1));
  const auto found =
      read_lock_key(client_, key_, created_, {SteadyTime::clock::now() + limit, stopped_.get_token()});
  if (!found && found.error().is_temporary()) return read_after(kLockRetryPause);
  if (!found) return report_deletion();
  revision_ = found->header().revision();
  watch_after({});
}

void HeldKey::report_deletion() {
  if (!stopped_.stop_requested()) Background::of(client_)->leases.lose(*lease_, "its key was deleted");
}

}  // namespace kv::client
