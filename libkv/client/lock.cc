#include "libkv/client/lock.h"

#include "libkv/client/watcher.h"
#include "tools/common/escape.h"
#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

// The key is written only if it does not exist. The transaction is therefore idempotent, and can be retried.
constexpr Method kJoinQueue{etcdserverpb::KV::Txn, Idempotency::kIdempotent};

RangeRequest oldest_key_request(const std::string& prefix) {
  RangeRequest request;
  request.set_key(prefix);
  request.set_range_end(prefix_end(prefix));
  request.set_limit(1);
  request.set_sort_target(RangeRequest::CREATE);
  request.set_sort_order(RangeRequest::ASCEND);
  return request;
}

/// Reads the entry immediately before ours. Each client waits only for its predecessor, so that a released
/// lock wakes one client and not all of them.
Outcome<RangeResponse> read_predecessor(Client& client, const QueueEntry& entry) {
  RangeRequest request = oldest_key_request(entry.name + "/");
  request.set_sort_order(RangeRequest::DESCEND);
  request.set_max_create_revision(entry.revision - 1);
  return client.call<RangeResponse>(kRange, request);
}

/// Waits for the deletion of `key`, which existed at `revision`. Returns true if the key may have been
/// deleted, and false if `stop` returned true or `deadline` has passed.
Outcome<bool> await_deletion(Client& client, Notifier& notifier, const std::string& key,
                             std::int64_t revision, SteadyTime deadline, const Predicate& stop) {
  WatchOptions options{.range = {.key = key, .range_end = {}}, .revision = revision + 1};
  options.filters = {etcdserverpb::WatchCreateRequest::NOPUT};
  Watcher watcher(client, notifier, nullptr, std::move(options));
  const auto response = watcher.next(deadline, stop);
  if (response) return response->has_value();
  if (response.error().exit == kExitLimit) return true;  // compacted: the caller reads the key again
  return refuse(response.error());
}

}  // namespace

Outcome<QueueEntry> join_queue(Client& client, const std::string& name, std::int64_t lease,
                               const std::string& value) {
  QueueEntry entry{.name = name, .key = name + "/" + id_text(static_cast<std::uint64_t>(lease))};
  TxnRequest request;
  auto& absent = *request.add_compare();
  absent.set_key(entry.key);
  absent.set_target(etcdserverpb::Compare::CREATE);
  absent.set_create_revision(0);
  auto& put = *request.add_success()->mutable_request_put();
  put.set_key(entry.key);
  put.set_value(value);
  put.set_lease(lease);
  request.add_failure()->mutable_request_range()->set_key(entry.key);
  TRY_ASSIGN(const auto response, client.call<TxnResponse>(kJoinQueue, request));
  if (response.succeeded()) {
    entry.revision = response.header().revision();
    return entry;
  }
  if (response.responses_size() == 0 || response.responses(0).response_range().kvs_size() == 0) {
    return refuse(kExitProtocol, kInvalidResponse);
  }
  entry.revision = response.responses(0).response_range().kvs(0).create_revision();
  return entry;
}

Outcome<bool> wait_for_turn(Client& client, Notifier& notifier, QueueEntry& entry, SteadyTime deadline,
                            const Predicate& stop) {
  for (;;) {
    TRY_ASSIGN(const RangeResponse predecessor, read_predecessor(client, entry));
    if (predecessor.kvs_size() == 0) {
      entry.acquired_revision = predecessor.header().revision();
      return true;
    }
    TRY_ASSIGN(const bool gone, await_deletion(client, notifier, predecessor.kvs(0).key(),
                                               predecessor.header().revision(), deadline, stop));
    if (!gone) return false;
  }
}

Outcome<RangeResponse> read_entry(Client& client, const QueueEntry& entry) {
  RangeRequest request;
  request.set_key(entry.key);
  request.set_min_create_revision(entry.revision);
  request.set_max_create_revision(entry.revision);
  return client.call<RangeResponse>(kRange, request);
}

Outcome<RangeResponse> read_holder(Client& client, const std::string& name) {
  return client.call<RangeResponse>(kRange, oldest_key_request(name + "/"));
}

}  // namespace tools::kvctl
