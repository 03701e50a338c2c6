#include "libkv/client/lock.h"

#include <algorithm>
#include <utility>

#include "libkv/client/error_class.h"
#include "libkv/client/held_key.h"
#include "libkv/client/loss_handler.h"
#include "libkv/client/txn.h"
#include "libkv/client/watcher.h"
#include "libraft/base/units.h"

namespace kv::client {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

RangeRequest oldest_key_request(const std::string& prefix) {
  RangeRequest request = get_op(prefix_range(prefix)).request_range();
  request.set_limit(1);
  request.set_sort_target(RangeRequest::CREATE);
  request.set_sort_order(RangeRequest::ASCEND);
  return request;
}

/// Waits for a deletion in `range` after `revision`. Returns false if `until` ends the wait.
Result<bool> await_deletion(Client& client, const KeyRange& range, std::int64_t revision,
                            const Until& until) {
  if (until.is_over()) return false;
  ASSIGN_OR_RETURN(const auto response, watch_deletions(client, range, revision)->next(until));
  return response.has_value();
}

std::string slots_suffix(std::int64_t slots) {
  return slots > 1 ? "-of-" + std::to_string(slots) : "";
}

/// Reads the newest `count` keys of the queue.
RangeRequest newest_keys_request(const std::string& name, std::int64_t count) {
  RangeRequest request = oldest_key_request(name + "/");
  request.set_sort_order(RangeRequest::DESCEND);
  request.set_limit(count);
  return request;
}

/// Whether a key holds the lock if these are the newest ones before it.
bool leaves_room(const RangeResponse& ahead, std::int64_t slots) {
  const auto agrees = [suffix = slots_suffix(slots)](const auto& kv) { return kv.key().ends_with(suffix); };
  return ahead.kvs_size() < slots && std::ranges::all_of(ahead.kvs(), agrees);
}

/// Reports the values of the leader at `revision` (0: now) until its key is deleted. Without a leader, waits
/// until a client campaigns. Returns the revision of that change, or nothing if the observer stops. The next
/// leader is read at that revision, as it may have resigned since.
Result<std::optional<std::int64_t>> follow_leader(Client& client, const std::string& name,
                                                  std::int64_t revision, const LeaderHandler& handler,
                                                  const Until& until, std::ostream* notices,
                                                  bool& has_responded) {
  RangeRequest request = oldest_key_request(name + "/");
  request.set_revision(revision);
  ASSIGN_OR_RETURN(const auto first, client.call(request, until));
  has_responded = true;
  const bool vacant = first.kvs().empty();
  if (!vacant && !handler(first.header(), first.kvs(0))) return std::nullopt;
  Watcher watcher(client, {.range = vacant ? prefix_range(name + "/") : KeyRange{first.kvs(0).key()},
                           .revision = (revision > 0 ? revision : first.header().revision()) + 1,
                           .notices = notices});
  for (;;) {
    ASSIGN_OR_RETURN(const auto response, watcher.next(until));
    if (!response) return std::nullopt;
    for (const auto& event : response->events()) {
      if (vacant || event.type() == mvccpb::Event::DELETE) return event.kv().mod_revision();
      if (!handler(response->header(), event.kv())) return std::nullopt;
    }
  }
}

}  // namespace

Lock::Lock(Client& client, LockOptions options)
    : client_(client), options_(std::move(options)), own_lease_(std::in_place, client), lease_(*own_lease_) {}

Lock::Lock(Client& client, Lease& lease, LockOptions options)
    : client_(client), options_(std::move(options)), lease_(lease) {}

Lock::~Lock() {
  [[maybe_unused]] const auto released = release_by({lease_.expiry()});
}

Result<void> Lock::on_lost(std::function<void()> handler, const Executor& executor) {
  return LossHandler::set(loss_handler_, Background::of(client_)->leases, lease_.lost(), std::move(handler),
                          executor);
}

Result<RangeResponse> Lock::acquire(const Until& until) {
  if (options_.slots < 1) return fail(ErrorCode::kInvalidArgument, "a lock needs at least one slot");
  if (own_lease_) {
    if (options_.waits_through_outages && !held_) lease_.tolerate_outages();
    RETURN_IF_ERROR(lease_.grant(options_.ttl, {.stop = until.stop}));
  } else if (options_.waits_through_outages) {
    return fail(ErrorCode::kInvalidArgument, "waits_through_outages needs a lock with a lease of its own");
  } else if (!lease_.is_granted()) {
    return fail(ErrorCode::kInvalidArgument,
                "the lease of the lock has not been granted; call grant() first");
  } else if (is_released_ || lease_.lost().stop_requested()) {
    return fail(ErrorCode::kLost, is_released_ ? "the lock was released" : lease_.loss_reason());
  }
  std::stop_source either;
  const std::stop_callback on_stop(until.stop, [&either] { either.request_stop(); });
  const std::stop_callback on_loss(lease_.lost(), [&either] { either.request_stop(); });
  auto entry = wait_for_turn({until.deadline, either.get_token()});
  if (lease_.lost().stop_requested()) return fail(ErrorCode::kLost, lease_.loss_reason());
  if (entry && !held_) {
    auto held = std::make_shared<HeldKey>(client_, key_, revision_, lease_.state_);
    RETURN_IF_ERROR(held->start(entry->header().revision()));
    held_ = std::move(held);
  }
  return entry;
}

Result<void> Lock::release(const Until& until) {
  const SteadyTime now = SteadyTime::clock::now();
  return release_by({until.deadline > now ? until.deadline : now + lease_.margin(), until.stop});
}

// A shared lease outlives the lock, so a key that is left behind would hold the lock for ever. Hence
// this ends the lease unless the key is certainly gone, and no request can bring it back.
Result<void> Lock::release_by(const Until& limit) {
  LossHandler::remove(loss_handler_);
  if (held_) held_->stop();
  if (own_lease_) return lease_.revoke(limit);
  if (std::exchange(is_released_, true) || (revision_ == 0 && !is_in_doubt_)) return {};
  const auto removed =
      client_.call(remove_op({key_}).request_delete_range(), limit, Idempotency::kIdempotent);
  if (!removed) {
    lease_.abandon("the lock " + options_.name + " could not be released: " + removed.error().text);
    return std::unexpected(removed.error());
  }
  if (is_in_doubt_) lease_.abandon("a request for the lock " + options_.name + " has an unknown outcome");
  return {};
}

Result<std::optional<RangeResponse>> Lock::join_queue(const Until& until) {
  if (until.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
  if (key_.empty()) {
    key_ = options_.name + "/" + raft::format_hex(static_cast<std::uint64_t>(lease_.id())) +
           (own_lease_ ? "" : "-" + std::to_string(++lease_.locks_)) + slots_suffix(options_.slots);
  }
  const std::int64_t slots = options_.slots;
  etcdserverpb::RequestOp read_queue;
  *read_queue.mutable_request_range() = newest_keys_request(options_.name, slots);
  Txn txn;
  txn.when(create_revision_of(key_) == 0).otherwise(get_op({key_}));
  txn.then(std::move(read_queue)).then(put_op(key_, options_.value, lease_.id())).then(get_op({key_}));
  // The key is written only if it does not exist, so the transaction can be retried, provided that the lease
  // ends with the lock. With a shared lease, a late copy could follow the release, so it is an ordinary
  // write. That is not cancelled either, because its outcome would be unknown.
  auto response = own_lease_ ? client_.call(txn.request, until, Idempotency::kIdempotent)
                             : client_.call(txn.request, {.stop = lease_.lost()});
  if (response &&
      (response->responses().empty() || response->responses().rbegin()->response_range().kvs().empty()))
    response = fail(ErrorCode::kProtocol, kInvalidResponse);
  if (!response) {
    using enum ErrorCode;
    const ErrorCode code = response.error().code;
    is_in_doubt_ = is_in_doubt_ || code == kOutcomeUnknown || code == kProtocol || code == kInternal;
    if (code == kNotFound && !own_lease_) lease_.abandon("the lease has expired or was revoked");
    return std::unexpected(std::move(response.error()));
  }
  RangeResponse entry = std::move(*response->mutable_responses()->rbegin()->mutable_response_range());
  *entry.mutable_header() = response->header();
  revision_ = entry.kvs(0).create_revision();
  if (response->succeeded() && leaves_room(response->responses(0).response_range(), slots) &&
      lease_.require_renewals())
    return entry;
  return std::nullopt;
}

Result<RangeResponse> Lock::wait_for_turn(const Until& until) {
  const Until stopped{.stop = until.stop};
  if (revision_ == 0) {
    ASSIGN_OR_RETURN(auto entry, join_queue(stopped));
    if (entry) return std::move(*entry);
  }
  // Each client waits only for its predecessor, so that a released lock wakes one client and not all of them.
  const std::int64_t slots = options_.slots;
  RangeRequest request = newest_keys_request(options_.name, slots);
  request.set_max_create_revision(revision_ - 1);
  for (;;) {
    ASSIGN_OR_RETURN(const RangeResponse ahead, client_.call(request, stopped));
    if (leaves_room(ahead, slots)) return take_turn(until);
    if (options_.on_wait) {
      ASSIGN_OR_RETURN(const RangeResponse oldest, read_holder(client_, options_.name, stopped));
      if (oldest.kvs().empty() || oldest.kvs(0).key() == key_) continue;
      options_.on_wait(oldest.kvs(0));
    }
    // Any holder of a semaphore may be the first to leave.
    const KeyRange awaited = slots > 1 ? prefix_range(options_.name + "/") : KeyRange{ahead.kvs(0).key()};
    const auto gone = await_deletion(client_, awaited, ahead.header().revision(), until);
    if (!gone && gone.error().code != ErrorCode::kCompacted) return std::unexpected(gone.error());
    if (until.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
    if (gone && !*gone) return fail(ErrorCode::kConflict, "another client holds the lock");
  }
}

Result<RangeResponse> Lock::take_turn(const Until& until) {
  const Until limit{std::max(until.deadline, SteadyTime::clock::now() + lease_.margin()), until.stop};
  while (!lease_.require_renewals()) {
    if (until.stop.stop_requested()) return fail(ErrorCode::kCancelled, "cancelled");
    if (limit.is_over()) return fail(ErrorCode::kTimeout, "the lease of the lock could not be renewed");
    pause_for(kLockRetryPause, limit);
  }
  return read_lock_key(client_, key_, revision_, {.stop = until.stop});
}

Result<void> Lock::proclaim(std::string value, const Until& until) {
  if (held_ && !is_released_ && !lease_.lost().stop_requested()) {
    Txn txn;
    txn.when(create_revision_of(key_) == revision_).then(put_op(key_, std::move(value), lease_.id()));
    ASSIGN_OR_RETURN(const TxnOutcome result, txn.commit(client_, until));
    if (result.succeeded) return {};
  }
  return fail(ErrorCode::kLost, "the lock is not held");
}

Result<void> observe_leaders(Client& client, const std::string& name, const LeaderHandler& handler,
                             const Until& until, std::ostream* notices) {
  std::pair<std::string, std::int64_t> reported;
  const LeaderHandler report_once = [&](const auto& header, const mvccpb::KeyValue& kv) {
    const std::pair<std::string, std::int64_t> leader{kv.key(), kv.mod_revision()};
    return std::exchange(reported, leader) == leader || handler(header, kv);
  };
  bool has_responded = false;
  for (std::int64_t revision = 0;;) {
    const auto changed = follow_leader(client, name, revision, report_once, until, notices, has_responded);
    if (until.is_over() || (changed && !*changed)) return {};
    if (!changed && has_responded && is_outage(changed.error())) {
      pause_for(kLockRetryPause, until);
      continue;
    }
    // If the history was compacted or replaced, the current leader is read again.
    if (!changed && changed.error().code != ErrorCode::kCompacted &&
        changed.error().reason != Reason::kOtherCluster)
      return std::unexpected(changed.error());
    revision = changed ? **changed : 0;
  }
}

Result<RangeResponse> read_holder(Client& client, const std::string& name, const Until& until) {
  return client.call(oldest_key_request(name + "/"), until);
}

}  // namespace kv::client
