// Encodes the responses of the KV service directly from the results of the state machine, with one allocation
// and one copy of each value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>

#include "libkv/machine/outcome.h"
#include "libkv/server/server.h"

namespace kv::api {

/// The content of a response header (ETCD_API.md#response-headers).
struct Header {
  Origin origin;
  std::int64_t revision = 0;
};

/// gRPC's limit for the size of a message. Larger responses cannot be sent.
inline constexpr std::size_t kMessageBytesMax = 2147483647;

/// Encodes a PutResponse, DeleteRangeResponse, TxnResponse or CompactionResponse in protobuf's
/// format. Returns an empty string if the response would exceed kMessageBytesMax; a valid response is never
/// empty, as it has a header. The cost is proportional to the size of the result.
std::string encode(const Header& header, const TxnResult& result);
std::string encode(const Header& header, const OperationResult& result);
/// The same for the value of `result`, as a response of its own.
std::string encode(const Header& header, const OpResult& result);
/// Reads a range and encodes the RangeResponse.
std::expected<std::string, ReadFault> encode_range(const Header& header, const ReadView& view,
                                                   const RangeOp& op);

/// The fields of a RangeResponse that follow its keys. `summary` has no keys.
std::string encode_range_end(const RangeResult& summary);
/// The tag and the size that precede a nested message.
std::string nested_prefix(std::size_t field, std::size_t size);

/// Returns whether a result contains no keys and values, so that encoding it takes very little time.
bool is_small(const OperationResult& result);

}  // namespace kv::api
