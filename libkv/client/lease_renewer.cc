#include "libkv/client/lease_renewer.h"

#include "libkv/client/error_class.h"

namespace kv::client {

using etcdserverpb::LeaseKeepAliveResponse;

Result<LeaseKeepAliveResponse> LeaseRenewer::send_request(std::int64_t lease,
                                                          std::chrono::milliseconds timeout,
                                                          const Until& until, bool may_repeat) {
  const std::string& endpoint = connection_.endpoint().text;
  const auto left = std::chrono::floor<std::chrono::milliseconds>(until.deadline - SteadyTime::clock::now());
  const auto channel = connection_.connect(std::min(timeout, left));
  if (!channel)
    return fail(ErrorCode::kUnreachable, endpoint + ": could not connect: " + channel.error().what);
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease);
  const Until login{std::min(until.deadline, SteadyTime::clock::now() + timeout), until.stop};
  RETURN_IF_ERROR(connection_.open(etcdserverpb::Lease::LeaseKeepAlive, request.SerializeAsString(),
                                   {.timeout = timeout}, login));
  const auto [bytes, end] = connection_.receive(until);
  // Only now: the gRPC proxy of etcd cancels a call as soon as the client has closed its half.
  connection_.half_close();
  if (end && connection_.discard_refused_token(end->message) && may_repeat)
    return send_request(lease, timeout, until, false);
  if (end) return fail(classify(*end, true, Idempotency::kIdempotent).code, endpoint + ": " + end->message);
  if (!bytes) return fail(ErrorCode::kTimeout, endpoint + ": no response");
  LeaseKeepAliveResponse response;
  if (!response.ParseFromString(*bytes)) return fail(ErrorCode::kProtocol, kInvalidResponse);
  return response;
}

Result<LeaseKeepAliveResponse> LeaseRenewer::renew(std::int64_t lease, std::chrono::milliseconds timeout,
                                                   const Until& until) {
  const std::size_t count = settings_.endpoints.size();
  const auto endpoint_timeout = std::max(timeout / std::max<std::int64_t>(1, std::ssize(settings_.endpoints)),
                                         std::chrono::milliseconds(100));
  Result<LeaseKeepAliveResponse> outcome = fail(ErrorCode::kUnreachable, "no endpoint");
  for (std::size_t i = 0; i < count && !until.is_over(); ++i) {
    outcome = send_request(lease, endpoint_timeout, until);
    if (outcome) return outcome;
    connection_.next_endpoint();
  }
  return outcome;
}

}  // namespace kv::client
