#include "libkv/client/lease_renewer.h"

#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <optional>

#include "libkv/client/error_class.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::LeaseKeepAliveResponse;

/// The first response of a stream, or the status with which it ended without a response. Shared with the
/// callbacks, which may run after the caller has returned.
struct FirstResponse {
  std::mutex mutex;
  std::condition_variable changed;
  std::optional<std::string> response;
  std::optional<kv::rpc::Status> status;
};

}  // namespace

Outcome<LeaseKeepAliveResponse> LeaseRenewer::send_request(std::int64_t lease,
                                                           std::chrono::milliseconds timeout) {
  const std::string& endpoint = connection_.endpoint().text;
  const auto channel = connection_.connect(timeout);
  if (!channel) return refuse(kExitUnavailable, endpoint + ": could not connect: " + channel.error().what);
  TRY_ASSIGN(kv::rpc::CallOptions options, connection_.call_options(timeout));
  const auto received = std::make_shared<FirstResponse>();  // shared with the callbacks
  const auto stream = (*channel)->stream("/etcdserverpb.Lease/LeaseKeepAlive", std::move(options),
                                         {.on_message =
                                              [received](std::string bytes) {
                                                const std::lock_guard lock(received->mutex);
                                                if (!received->response)
                                                  received->response = std::move(bytes);
                                                received->changed.notify_one();
                                              },
                                          .on_done =
                                              [received](kv::rpc::Status status) {
                                                const std::lock_guard lock(received->mutex);
                                                received->status = std::move(status);
                                                received->changed.notify_one();
                                              }});
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease);
  stream->send(request.SerializeAsString());
  stream->half_close();
  std::unique_lock lock(received->mutex);
  received->changed.wait(lock, [&] { return received->response || received->status; });
  if (!received->response) {
    token_refused_ = connection_.discard_refused_token(received->status->message);
    const auto error_class = classify(*received->status, true, Idempotency::kIdempotent);
    return refuse(error_class.exit, endpoint + ": " + received->status->message);
  }
  LeaseKeepAliveResponse response;
  if (!response.ParseFromString(*received->response)) {
    return refuse(kExitProtocol, kInvalidResponse);
  }
  return response;
}

Outcome<LeaseKeepAliveResponse> LeaseRenewer::renew(std::int64_t lease, std::chrono::milliseconds timeout) {
  const std::size_t count = settings_.endpoints.size();
  const auto endpoint_timeout =
      std::max(timeout / static_cast<std::int64_t>(count), std::chrono::milliseconds(100));
  Outcome<LeaseKeepAliveResponse> outcome = refuse(kExitUnavailable, "no endpoint");
  for (std::size_t i = 0; i < count; ++i) {
    token_refused_ = false;
    outcome = send_request(lease, endpoint_timeout);
    if (!outcome && token_refused_) outcome = send_request(lease, endpoint_timeout);
    if (outcome) return outcome;
    connection_.next_endpoint();
  }
  return outcome;
}

std::string lease_text(std::int64_t lease) {
  char text[17];
  std::snprintf(text, sizeof(text), "%016llx", static_cast<unsigned long long>(lease));
  return text;
}

}  // namespace tools::kvctl
