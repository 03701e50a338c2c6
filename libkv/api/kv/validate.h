// Checks requests before they are proposed, in the same order as etcd (ETCD_API.md#order-of-checks).
#pragma once

#include <cstddef>
#include <optional>

#include "libkv/api/call/errors.h"
#include "libkv/api/proto/rpc.pb.h"

namespace kv::api {

std::optional<ApiError> validate(const etcdserverpb::RangeRequest& request);
std::optional<ApiError> validate(const etcdserverpb::PutRequest& request);
std::optional<ApiError> validate(const etcdserverpb::DeleteRangeRequest& request);
/// Checks the number of operations, then each operation (depth first), then whether a key is written twice
/// (ETCD_API.md#txn).
std::optional<ApiError> validate(const etcdserverpb::TxnRequest& request, std::size_t ops_max);

}  // namespace kv::api
