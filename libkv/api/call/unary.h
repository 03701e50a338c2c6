// Helpers for all methods: check and parse a request, send a response or an error.
#pragma once

#include <google/protobuf/io/coded_stream.h>

#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "libkv/api/call/errors.h"
#include "libkv/api/call/methods.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/kv/decode.h"
#include "libkv/api/proto/rpc.pb.h"
#include "libkv/machine/command.h"

namespace kv::api {

inline void refuse(const rpc::CallPtr& call, rpc::Status status) {
  if (status.message == kTooManyRequestsText)
    return call->finish_at_limit("too_many_requests", std::move(status));
  call->finish(std::move(status));
}

/// The checks that etcd makes before every method, in etcd's order. Returns the error if one fails. Also
/// counts the request by the client's API version.
std::optional<rpc::Status> intercept(CallContext context, const rpc::ServerCall& call, LearnerPolicy learners,
                                     bool is_stream = false);
/// The same with the policy that the table of methods has for this call.
std::optional<rpc::Status> intercept(CallContext context, const rpc::ServerCall& call);

/// Maximum nesting of protobuf messages. Each nested transaction takes two levels, and the log accepts no
/// deeper ones.
inline constexpr int kMessageDepthMax = static_cast<int>(2 * kTxnDepthMax);

/// Why a request could not be parsed, given the part of it that was.
ApiError parse_error(const etcdserverpb::TxnRequest& partial);
inline ApiError parse_error(const google::protobuf::Message& /*partial*/) {
  return errors::kBadMessage;
}

/// Parses `bytes` into `request`. If they are not a valid message, answers the call with an error and returns
/// false.
template <class Message>
bool parse(const rpc::CallPtr& call, std::string_view bytes, Message& request) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  input.SetRecursionLimit(kMessageDepthMax);
  if (request.ParseFromCodedStream(&input) && input.ConsumedEntireMessage()) return true;
  refuse(call, status_of(parse_error(request)));
  return false;
}

inline void reply(const rpc::CallPtr& call, const google::protobuf::Message& response) {
  call->reply(response.SerializeAsString());
}

/// Returns a response in which only the header is filled.
template <class Response>
Response response_at(const Origin& origin, std::int64_t revision) {
  Response response;
  auto& header = *response.mutable_header();
  header.set_cluster_id(origin.cluster_id);
  header.set_member_id(origin.member.value());
  header.set_revision(revision);
  header.set_raft_term(origin.term.value());
  return response;
}

/// The same with the term of the last applied entry. Reads of keys use KvServer::origin_at() instead.
template <class Response>
Response response_at(CallContext context, std::int64_t revision) {
  return response_at<Response>(context.state().origin(), revision);
}

/// Returns the callback for a write. It calls `next(outcome)`, or answers the call with the error.
template <class Next>
WriteDone on_success(rpc::CallPtr call, Next next) {
  return [call = std::move(call),
          next = std::move(next)](const std::expected<Outcome, RequestFailure>& outcome) {
    if (!outcome) return refuse(call, status_of(outcome.error()));
    if (!outcome->result) return refuse(call, status_of(outcome->result.error()));
    next(*outcome);
  };
}

/// Runs `work` as a slow task, when there is so much memory for it.
inline void post_with_memory(rpc::ServerCall& call, std::size_t bytes, std::function<void()> work) {
  call.post_sliced([work = std::move(work), needed = std::optional(bytes)]() mutable {
    if (!needed) work();
    return std::exchange(needed, std::nullopt);
  });
}

}  // namespace kv::api
