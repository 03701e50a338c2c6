// Converts etcd's requests to operations of the state machine. Requests must have been validated
// (validate.h). Responses are encoded in encode.h.
#pragma once

#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/machine/command.h"
#include "libkv/server/server.h"

namespace kv::api {

// These functions move keys and values out of the request.
RangeOp to_op(etcdserverpb::RangeRequest& request);
PutOp to_op(etcdserverpb::PutRequest& request);
DeleteRangeOp to_op(etcdserverpb::DeleteRangeRequest& request);
TxnOp to_op(etcdserverpb::TxnRequest& request);

}  // namespace kv::api
