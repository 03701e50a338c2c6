// Checks etcd's requests before they are proposed, in the same order as etcd (ETCD_API.md#order-of-checks),
// and converts the valid ones to operations of the state machine. Responses are encoded in encode.h.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "libkv/api/call/errors.h"
#include "libkv/api/proto/rpc.pb.h"
#include "libkv/machine/command.h"
#include "libkv/server/server.h"

namespace kv::api {

std::optional<ApiError> validate(const etcdserverpb::RangeRequest& request);
std::optional<ApiError> validate(const etcdserverpb::PutRequest& request);
std::optional<ApiError> validate(const etcdserverpb::DeleteRangeRequest& request);
/// Checks the number of operations, then each operation (depth first), then whether a key is written twice
/// (ETCD_API.md#txn).
std::optional<ApiError> validate(const etcdserverpb::TxnRequest& request, std::size_t ops_max);

// These functions move keys and values out of the request.
RangeOp to_op(etcdserverpb::RangeRequest& request);
PutOp to_op(etcdserverpb::PutRequest& request);
DeleteRangeOp to_op(etcdserverpb::DeleteRangeRequest& request);
TxnOp to_op(etcdserverpb::TxnRequest& request);

}  // namespace kv::api
