// What locks and elections have in common (ETCD_API.md#locks-and-elections). Each participant creates a key
// NAME/LEASE that is attached to its lease. The participant with the oldest key holds the lock or is the
// leader; the others wait in the order of their keys. Clients that implement this themselves, like etcd's
// concurrency package, use the same keys.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "libkv/api/call/caller.h"
#include "libkv/api/context.h"
#include "libkv/machine/command.h"
#include "libkv/mvcc/range.h"

namespace kv::api {

/// TTL in seconds of the lease that the server grants if the client provides none. It is not renewed.
inline constexpr std::int64_t kRecipeTtl = 60;

std::string queue_prefix(const std::string& name);
/// The key that the owner of `lease` creates in the queue of `name`.
std::string queue_key(const std::string& name, std::int64_t lease);

/// A range with the oldest key of the queue.
RangeOp range_of_oldest(const std::string& name);
/// A range with the newest of the keys that were created before `revision`. Each participant waits only for
/// its predecessor, so the deletion of a key wakes one participant, not all.
RangeOp range_of_predecessor(const std::string& name, std::int64_t revision);
/// A range with `key`, if it still has the create revision `revision`.
RangeOp range_of_own_key(const std::string& key, std::int64_t revision);
Compare compare_create_revision(const std::string& key, std::int64_t revision);

/// Returns the error if `caller` may not read the queue of `name`.
std::optional<rpc::Status> queue_access_error(const Context& context, const Caller& caller,
                                              const std::string& name);

/// etcd's lock and election services return all errors with the code Unknown, and with their usual texts.
rpc::Status recipe_error(rpc::Status status);
rpc::Status empty_key_error();

using LeaseReady = std::function<void(std::int64_t lease)>;
/// Calls `ready(lease)`. If `lease` is 0, a new lease is granted first. If that fails, the call is answered
/// with the error. `ready` may run on another thread.
void with_lease(const Context& context, const rpc::CallPtr& call, const Caller& caller, std::int64_t lease,
                LeaseReady ready);

}  // namespace kv::api
