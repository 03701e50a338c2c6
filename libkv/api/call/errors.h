// Maps errors to gRPC status codes and texts. They are exactly those of etcd, because clients compare both
// (ETCD_API.md#timeouts-and-overload and #errors).
#pragma once

#include "libkv/mvcc/range.h"
#include "libkv/rpc/status.h"
#include "libkv/server/server.h"

namespace kv::api {

inline constexpr std::string_view kTooManyRequestsText = "etcdserver: too many requests";

/// Errors that the API detects itself, before it passes a request on.
struct ApiError {
  rpc::Code code;
  std::string_view text;
  bool operator==(const ApiError&) const = default;
};

namespace errors {

using enum rpc::Code;

inline constexpr ApiError kEmptyKey{kInvalidArgument, "etcdserver: key is not provided"};
inline constexpr ApiError kKeyNotFound{kInvalidArgument, "etcdserver: key not found"};
inline constexpr ApiError kValueProvided{kInvalidArgument, "etcdserver: value is provided"};
inline constexpr ApiError kLeaseProvided{kInvalidArgument, "etcdserver: lease is provided"};
inline constexpr ApiError kTooManyOps{kInvalidArgument, "etcdserver: too many operations in txn request"};
inline constexpr ApiError kDuplicateKey{kInvalidArgument, "etcdserver: duplicate key given in txn request"};
inline constexpr ApiError kInvalidSortOption{kInvalidArgument, "etcdserver: invalid sort option"};
inline constexpr ApiError kInvalidClientVersion{kInvalidArgument, "etcdserver: invalid client api version"};
inline constexpr ApiError kNotSupportedForLearner{kFailedPrecondition,
                                                  "etcdserver: rpc not supported for learner"};
inline constexpr ApiError kNoLeader{kUnavailable, "etcdserver: no leader"};
/// The one error after which etcd's Go client repeats a write. See rerouting.h.
inline constexpr ApiError kGoElsewhere{kUnavailable, "there is no connection available"};
inline constexpr ApiError kBadMessage{kInternal,
                                      "grpc: error unmarshalling request: the message is not valid protobuf"};
inline constexpr ApiError kNestedTooDeeply{
    kInternal, "grpc: error unmarshalling request: transactions are nested more than 256 levels deep"};
static_assert(kTxnDepthMax == 256);
inline constexpr ApiError kResponseTooLarge{kResourceExhausted,
                                            "grpc: trying to send message larger than max 2147483647"};
inline constexpr ApiError kLeaseTtlTooLarge{kOutOfRange, "etcdserver: too large lease TTL"};
inline constexpr ApiError kBadUrls{kInvalidArgument, "etcdserver: given member URLs are invalid"};
inline constexpr ApiError kDowngradeFormat{kInvalidArgument,
                                           "etcdserver: wrong downgrade target version format"};
inline constexpr ApiError kDowngradeTarget{kInvalidArgument, "etcdserver: invalid downgrade target version"};
inline constexpr ApiError kNoDowngrade{kFailedPrecondition, "etcdserver: no inflight downgrade job"};

}  // namespace errors

rpc::Status status_of(ApiError error);
rpc::Status status_of(KvError error);
rpc::Status status_of(ServerError error);
/// Appends the detail of the failure to the text.
rpc::Status status_of(const RequestFailure& failure);
rpc::Status status_of(const AuthRefusal& refusal);
/// I/O errors are reported as Internal, without details; these are in the log.
rpc::Status status_of(const ReadFault& fault);

}  // namespace kv::api
