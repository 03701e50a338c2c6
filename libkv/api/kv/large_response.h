// Responses of the KV service whose keys and values are read while they are sent.
#pragma once

#include <cstddef>
#include <memory>

#include "libkv/api/call/service_context.h"
#include "libkv/api/kv/encode.h"
#include "libkv/machine/apply/unread_results.h"
#include "libkv/rpc/server.h"

namespace kv::api {

/// Responses up to this size have the same bytes as protobuf would write. It is the
/// default limit of gRPC's clients, which the padding of larger ones (range_wire.h) must not make them
/// exceed.
inline constexpr std::size_t kWholeResponseBytesMax = 4U << 20U;

/// Must be called before a call that keeps `unread` waits for its client, because a compaction cannot delete
/// these records meanwhile.
void hold_records(ReadContext context, rpc::ServerCall& call, const UnreadResults& unread);

/// Returns the steps that answer the call with `result`, completed by `unread`, or with an error. They read
/// kWholeResponseBytesMax, and examine all keys in the index.
rpc::Steps reply_with_unread(ReadContext context, const rpc::CallPtr& call, const Header& header,
                             OpResult result, std::shared_ptr<const UnreadResults> unread);

}  // namespace kv::api
