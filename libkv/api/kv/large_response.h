// Responses of the KV service whose keys and values are read while they are sent.
#pragma once

#include <cstddef>
#include <memory>

#include "libkv/api/kv/encode.h"
#include "libkv/machine/apply/unread_results.h"
#include "libkv/rpc/server.h"

namespace kv::api {

/// Responses up to this size are made at once, and have the same bytes as protobuf would write. It is the
/// default limit of gRPC's clients, which the padding of larger ones (range_wire.h) must not make them
/// exceed.
inline constexpr std::size_t kWholeResponseBytesMax = 4U << 20U;

/// Answers the call with `result`, completed by `unread`, or with an error. Takes as long as it takes to read
/// kWholeResponseBytesMax, and to examine all keys in the index.
void reply_with_unread(const rpc::CallPtr& call, const Header& header, const OpResult& result,
                       std::shared_ptr<const UnreadResults> unread);

}  // namespace kv::api
