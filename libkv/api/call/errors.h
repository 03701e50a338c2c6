// Maps errors to gRPC status codes and texts. They are exactly those of etcd, because clients compare both
// (ETCD_API.md#timeouts-and-overload and #errors).
#pragma once

#include "libkv/mvcc/range.h"
#include "libkv/rpc/status.h"
#include "libkv/server/server.h"

namespace kv::api {

inline constexpr std::string_view kTooManyRequestsText = "etcdserver: too many requests";

/// Errors that the API detects itself, before it passes a request on.
enum class ApiError : std::uint8_t {
  kEmptyKey,
  kKeyNotFound,
  kValueProvided,
  kLeaseProvided,
  kTooManyOps,
  kDuplicateKey,
  kInvalidSortOption,
  kInvalidClientVersion,
  kNotSupportedForLearner,
  kNoLeader,
  kBadMessage,        ///< the request is not a valid protobuf message of its type
  kResponseTooLarge,  ///< exceeds the size limit of gRPC messages
  kLeaseTtlTooLarge,
  kBadUrls,  ///< the peer URLs of a member are invalid
  kDowngradeFormat,
  kDowngradeTarget,
  kNoDowngrade,
  kNestedTooDeeply,  ///< more than kTxnDepthMax levels of transactions
};

rpc::Status status_of(ApiError error);
rpc::Status status_of(KvError error);
rpc::Status status_of(ServerError error);
/// Appends the detail of the failure to the text.
rpc::Status status_of(const RequestFailure& failure);
rpc::Status status_of(const AuthRefusal& refusal);
/// I/O errors are reported as Internal, without details; these are in the log.
rpc::Status status_of(const ReadFault& fault);

}  // namespace kv::api
