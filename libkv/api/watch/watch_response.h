// Encodes the responses of a watch stream (ETCD_API.md#watch).
#pragma once

#include <cstddef>
#include <string>

#include "libkv/api/kv/encode.h"
#include "libkv/rpc/server.h"
#include "libkv/watch/watches.h"

namespace kv::api {

std::string encode(const Header& header, const WatchCreated& created);
std::string encode(const Header& header, const WatchCanceled& canceled);
/// Encodes a progress notification for one watch, or for all watches of the stream with kNoWatchId.
std::string encode_progress(const Header& header, std::int64_t watch_id);

/// Encodes events and sends the response. If the watch asked for fragments and the response has at
/// least `fragment_bytes`, it is split into fragments below that size; a single event is never split.
void send_events(const Header& header, const WatchEvents& events, std::size_t fragment_bytes,
                 rpc::ServerCall& call);

}  // namespace kv::api
