#include "tools/kvctl/leases/lease_calls.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <utility>

#include "libkv/client/dialer.h"
#include "libkv/client/error_class.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {
namespace {

/// Fewer calls are not worth another connection.
constexpr std::size_t kCallsTogetherMin = 24;
constexpr std::size_t kCallsTogetherMax = 512;
/// After this time without a response, the client takes over, which can try other endpoints.
constexpr std::chrono::milliseconds kCallsTogetherTimeout{2000};
/// After so many failed connections in a row, only the client is used.
constexpr int kFailedConnectionsMax = 3;

}  // namespace

Result<LeaseTimes> LeaseCalls::look_up(const std::set<std::int64_t>& leases) {
  std::vector<std::string> requests;
  requests.reserve(leases.size());
  etcdserverpb::LeaseTimeToLiveRequest request;
  for (const std::int64_t lease : leases) {
    request.set_id(lease);
    requests.push_back(request.SerializeAsString());
  }
  ASSIGN_OR_RETURN(const auto responses, call_all({method_of(request).path, std::nullopt}, requests));
  LeaseTimes times;
  etcdserverpb::LeaseTimeToLiveResponse response;
  for (std::size_t i = 0; const std::int64_t lease : leases) {
    if (!response.ParseFromString(responses[i++])) return fail(ErrorCode::kProtocol, kInvalidResponse);
    if (response.ttl() >= 0) times[lease] = {.remaining = response.ttl(), .granted = response.grantedttl()};
  }
  return times;
}

Result<void> LeaseCalls::grant(const std::map<std::int64_t, std::int64_t>& ttls) {
  std::vector<std::string> requests;
  requests.reserve(ttls.size());
  etcdserverpb::LeaseGrantRequest request;
  for (const auto& [lease, ttl] : ttls) {
    request.set_id(lease);
    request.set_ttl(ttl);
    requests.push_back(request.SerializeAsString());
  }
  RETURN_IF_ERROR(call_all({method_of(request).path, Reason::kLeaseExists}, requests));
  return {};
}

Result<std::vector<std::string>> LeaseCalls::call_all(const Method& method,
                                                      std::span<const std::string> requests) {
  std::vector<std::string> all;
  all.reserve(requests.size());
  while (all.size() < requests.size()) {
    const auto part = requests.subspan(all.size(), std::min(requests.size() - all.size(), kCallsTogetherMax));
    for (std::optional<std::string>& response : try_together(method, part)) {
      if (!response) {
        auto again = client_.call_serialized(method.path, kv::Idempotency::kIdempotent, requests[all.size()]);
        if (!again && again.error().reason != method.harmless_error) return std::unexpected(again.error());
        response = std::move(again).value_or("");
      }
      all.push_back(std::move(*response));
    }
  }
  return all;
}

LeaseCalls::Responses LeaseCalls::try_together(const Method& method, std::span<const std::string> requests) {
  Responses responses(requests.size());
  if (requests.size() < kCallsTogetherMin) return responses;
  const auto token = client_.token();
  const auto channel = token ? connection() : nullptr;
  if (!channel) return responses;
  kv::rpc::CallOptions options{.timeout = kCallsTogetherTimeout, .metadata = {{"hasleader", "true"}}};
  if (const auto limit = client_.settings().timeout; limit.count() != 0)
    options.timeout = std::min(limit, kCallsTogetherTimeout);
  if (!token->empty()) options.metadata.emplace_back("token", *token);
  std::mutex mutex;  // guards `responses` and `open`
  std::condition_variable finished;
  std::size_t open = requests.size();
  for (std::size_t i = 0; i < requests.size(); ++i) {
    channel->unary(method.path, requests[i], options, [&, i](kv::rpc::UnaryResult result) {
      const std::lock_guard held(mutex);
      if (result.status.ok() || reason_of(result.status.message) == method.harmless_error)
        responses[i] = std::move(result.response);
      if (--open == 0) finished.notify_one();
    });
  }
  {
    std::unique_lock held(mutex);
    finished.wait(held, [&] { return open == 0; });
  }
  const std::lock_guard lock(mutex_);
  if (std::ranges::all_of(responses, [](const auto& one) { return one.has_value(); })) {
    failures_ = 0;
  } else if (channel_ == channel) {
    channel_.reset();
    ++failures_;
  }
  return responses;
}

std::shared_ptr<kv::rpc::Channel> LeaseCalls::connection() {
  const std::lock_guard lock(mutex_);
  if (channel_ || failures_ >= kFailedConnectionsMax) return channel_;
  const auto& settings = client_.settings();
  const Endpoint& endpoint = settings.endpoints[PreferredEndpoint::of(client_)];
  if (!loop_) loop_ = kv::rpc::ClientLoop::create();
  channel_ = kv::rpc::Channel::connect(*loop_, channel_options(settings, endpoint, settings.dial_timeout))
                 .value_or(nullptr);
  if (!channel_) ++failures_;
  return channel_;
}

}  // namespace tools::kvctl
