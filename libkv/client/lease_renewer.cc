#include "libkv/client/lease_renewer.h"

#include <algorithm>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include "libkv/client/error_class.h"
#include "libraft/base/thread.h"

namespace kv::client {
namespace {

using etcdserverpb::LeaseKeepAliveResponse;

constexpr std::chrono::milliseconds kAskAgainPause{200};

/// With `may_repeat`, a request whose token is refused is sent once more, with a new one.
Result<LeaseKeepAliveResponse> send_renewal(StreamConnection& connection, std::int64_t lease,
                                            const Until& until, bool may_repeat = true) {
  const std::string& endpoint = connection.endpoint().text;
  const auto timeout =
      std::max(std::chrono::milliseconds(1),
               std::chrono::ceil<std::chrono::milliseconds>(until.deadline - SteadyTime::clock::now()));
  const auto channel = connection.connect(timeout);
  if (!channel)
    return fail(ErrorCode::kUnreachable, endpoint + ": could not connect: " + channel.error().what,
                channel.error().cause);
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease);
  RETURN_IF_ERROR(connection.open(etcdserverpb::Lease::LeaseKeepAlive, request.SerializeAsString(),
                                  {.timeout = timeout}, until));
  const auto [bytes, end] = connection.receive(until);
  // Only now: the gRPC proxy of etcd cancels a call as soon as the client has closed its half.
  connection.half_close();
  if (end && connection.discard_refused_token(end->message) && may_repeat)
    return send_renewal(connection, lease, until, false);
  if (end) return fail(classify(*end, true, Idempotency::kIdempotent).code, endpoint + ": " + end->message);
  if (!bytes) return fail(ErrorCode::kTimeout, endpoint + ": no response");
  LeaseKeepAliveResponse response;
  if (!response.ParseFromString(*bytes)) return fail(ErrorCode::kProtocol, kInvalidResponse);
  return response;
}

/// What the requests of one renewal have found.
struct Renewal {
  std::mutex mutex;  // guards the members below
  std::condition_variable_any changed;
  std::set<std::size_t> awaited;  // endpoints
  Result<LeaseKeepAliveResponse> outcome = fail(ErrorCode::kTimeout, "no response");
  std::size_t source = 0;  // the endpoint of the outcome
};

}  // namespace

Result<LeaseKeepAliveResponse> LeaseRenewer::renew(std::int64_t lease, std::chrono::milliseconds timeout,
                                                   const Until& until) {
  const Until limit{std::min(until.deadline, SteadyTime::clock::now() + timeout), until.stop};
  // Shared with the threads. One that is connecting cannot be stopped, and must not delay the result.
  const auto renewal = std::make_shared<Renewal>();
  const auto ask = [this, renewal, lease](const Until& end, std::size_t index) {
    auto& connection = routes_[index].connection;
    auto outcome = send_renewal(connection ? *connection : connection.emplace(client_, index), lease, end);
    if (!outcome) connection.reset();
    const std::lock_guard lock(renewal->mutex);
    if (!renewal->outcome) {
      renewal->outcome = std::move(outcome);
      renewal->source = index;
    }
    renewal->awaited.erase(index);
    renewal->changed.notify_all();
  };
  std::unique_lock lock(renewal->mutex);
  const auto is_settled = [&] { return renewal->outcome || renewal->awaited.empty(); };
  for (std::size_t i = 0; !routes_.empty() && !renewal->outcome && !limit.is_over(); ++i) {
    // While an endpoint is silent, those that have refused are asked again.
    if (i > 0 && i % routes_.size() == 0 &&
        (renewal->changed.wait_until(lock, limit.stop,
                                     std::min(limit.deadline, SteadyTime::clock::now() + kAskAgainPause),
                                     is_settled) ||
         limit.is_over()))
      break;
    const std::size_t index = (preferred_ + i) % routes_.size();
    if (renewal->awaited.contains(index)) continue;
    lock.unlock();
    routes_[index].request = {};
    lock.lock();
    renewal->awaited.insert(index);
    auto thread =
        raft::start_thread("kv-renewal", [ask, index, deadline = limit.deadline](
                                             const std::stop_token& stop) { ask({deadline, stop}, index); });
    const SteadyTime next =
        std::min(limit.deadline, SteadyTime::clock::now() + timeout / std::ssize(routes_));
    if (thread) {
      routes_[index].request = std::move(*thread);
    } else {  // an open connection needs no other thread
      lock.unlock();
      ask({next, limit.stop}, index);
      lock.lock();
    }
    renewal->changed.wait_until(lock, limit.stop, next,
                                [&] { return renewal->outcome || !renewal->awaited.contains(index); });
  }
  if (renewal->outcome) preferred_ = renewal->source;
  auto outcome = renewal->outcome;
  lock.unlock();
  for (Route& route : routes_) route.request.request_stop();
  return outcome;
}

}  // namespace kv::client
