#include "libkv/client/lease_renewer.h"

#include <algorithm>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include "libkv/client/connect_error.h"
#include "libkv/client/error_class.h"
#include "libraft/base/thread.h"

namespace kv::client {
namespace {

using etcdserverpb::LeaseKeepAliveResponse;

/// The pause between two rounds of one renewal.
constexpr std::chrono::milliseconds kAskAgainPause{200};

/// The result of asking one endpoint.
struct Answer {
  Result<LeaseKeepAliveResponse> outcome;
  bool is_redirect = false;
};

/// With `may_repeat`, a request whose token is refused is sent once more, with a new one.
Answer send_renewal(StreamConnection& connection, const Settings& settings, std::int64_t lease,
                    const Until& until, bool may_repeat = true) {
  const std::string& endpoint = connection.endpoint().text;
  rpc::CallOptions options{
      .timeout = std::max(std::chrono::milliseconds(1), std::chrono::ceil<std::chrono::milliseconds>(
                                                            until.deadline - SteadyTime::clock::now()))};
  accept_redirects(settings, options.metadata);
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease);
  const auto opened =
      connection.open(etcdserverpb::Lease::LeaseKeepAlive, request.SerializeAsString(), options, until);
  if (!opened) return {std::unexpected(opened.error())};
  const auto [bytes, end] = connection.receive(until);
  // Only now: the gRPC proxy of etcd cancels a call as soon as the client has closed its half.
  connection.half_close();
  if (end && connection.discard_refused_token(end->message) && may_repeat)
    return send_renewal(connection, settings, lease, until, false);
  if (end) {
    return {fail(classify(*end, true, Idempotency::kIdempotent).code, endpoint + ": " + explain(*end)),
            is_redirect(*end)};
  }
  if (!bytes) return {fail(ErrorCode::kTimeout, endpoint + ": no response")};
  LeaseKeepAliveResponse response;
  if (!response.ParseFromString(*bytes)) return {fail(ErrorCode::kProtocol, kInvalidResponse)};
  return {response};
}

}  // namespace

/// What the requests of one renewal have found.
struct LeaseRenewer::Renewal {
  std::int64_t lease = 0;
  Until limit;
  std::chrono::milliseconds share{0};  // how long an endpoint may be silent before the next one is asked

  std::mutex mutex;  // guards the members below
  std::condition_variable_any changed;
  std::set<std::size_t> awaited;  // endpoints
  bool has_asked = false;
  bool redirected = false;  // in this round
  Result<LeaseKeepAliveResponse> outcome = fail(ErrorCode::kTimeout, "no response");
  std::size_t source = 0;  // the endpoint of the outcome

  void record(std::size_t endpoint, Answer answer) {
    const std::lock_guard lock(mutex);
    if (!outcome) {
      outcome = std::move(answer.outcome);
      source = endpoint;
    }
    redirected = redirected || answer.is_redirect;
    awaited.erase(endpoint);
    changed.notify_all();
  }
};

Result<LeaseKeepAliveResponse> LeaseRenewer::renew(std::int64_t lease, std::chrono::milliseconds timeout,
                                                   const Until& until) {
  Renewal renewal{.lease = lease,
                  .limit = {std::min(until.deadline, SteadyTime::clock::now() + timeout), until.stop},
                  .share = timeout / std::max<std::ptrdiff_t>(1, std::ssize(routes_))};
  const auto is_connected = [this](std::size_t index) {
    return routes_[index].connection && routes_[index].connection->is_connected();
  };
  Dialer dialer(client_.settings(), *loop_,
                {.deadline = renewal.limit.deadline, .is_connected = is_connected});
  const std::size_t first = preferred_.value_or(PreferredEndpoint::of(client_));
  while (!renewal.limit.is_over()) {
    ask_endpoints(renewal, dialer, first);
    // While an endpoint is silent or cannot serve, those that have refused are asked again.
    std::unique_lock lock(renewal.mutex);
    const auto is_settled = [&] {
      const bool may_improve = renewal.redirected || dialer.is_busy();
      return renewal.outcome ||
             (renewal.awaited.empty() && !(may_improve && renewal.outcome.error().is_temporary()));
    };
    const SteadyTime next_round = std::min(renewal.limit.deadline, SteadyTime::clock::now() + kAskAgainPause);
    if (renewal.changed.wait_until(lock, until.stop, next_round, is_settled)) break;
  }
  std::unique_lock lock(renewal.mutex);
  if (renewal.outcome) preferred_ = renewal.source;
  if (renewal.outcome && renewal.source != first) PreferredEndpoint::set(client_, renewal.source);
  auto outcome = renewal.outcome;
  lock.unlock();
  for (Route& route : routes_) route.request = {};
  return outcome;
}

void LeaseRenewer::ask_endpoints(Renewal& renewal, Dialer& dialer, std::size_t first) {
  std::vector<std::size_t> candidates = endpoints_from(client_.settings(), first);
  std::unique_lock lock(renewal.mutex);
  std::erase_if(candidates, [&](std::size_t index) { return renewal.awaited.contains(index); });
  renewal.redirected = false;
  while (!renewal.outcome && !renewal.limit.is_over()) {
    const bool has_asked = renewal.has_asked;
    lock.unlock();
    auto dialed = dialer.next(candidates, has_asked ? Dialer::IfSilent::kReturn : Dialer::IfSilent::kWait,
                              {.stop = renewal.limit.stop});
    if (!dialed) return;
    const std::size_t index = dialed->endpoint;
    if (dialed->channel) {
      if (!has_asked && index != first) PreferredEndpoint::set(client_, index);  // for the login
      ask(renewal, index, std::move(*dialed->channel));
    } else if (!has_asked) {  // it says less than what a server has answered
      const raft::Error& error = dialed->channel.error();
      const Endpoint& endpoint = client_.settings().endpoints[index];
      const std::string text =
          endpoint.text + ": " + describe_connect_error(client_.settings(), endpoint, error);
      renewal.record(index, {fail(ErrorCode::kUnreachable, text, error.cause)});
    }
    lock.lock();
  }
}

void LeaseRenewer::ask(Renewal& renewal, std::size_t index, std::shared_ptr<rpc::Channel> channel) {
  Route& route = routes_[index];
  route.request = {};
  if (channel) route.connection.emplace(client_, index, std::move(channel));
  const auto send = [this, &renewal, &route, index](const Until& end) {
    Answer answer = send_renewal(*route.connection, client_.settings(), renewal.lease, end);
    // The connection to a member that has sent the client elsewhere is sound.
    if (!answer.outcome && !answer.is_redirect) route.connection.reset();
    renewal.record(index, std::move(answer));
  };
  std::unique_lock lock(renewal.mutex);
  renewal.awaited.insert(index);
  renewal.has_asked = true;
  lock.unlock();
  auto thread = raft::start_thread(
      "kv-renewal",
      [send, deadline = renewal.limit.deadline](const std::stop_token& stop) { send({deadline, stop}); });
  const SteadyTime next = std::min(renewal.limit.deadline, SteadyTime::clock::now() + renewal.share);
  if (thread) {
    route.request = std::move(*thread);
  } else {  // an open connection needs no other thread
    send({next, renewal.limit.stop});
  }
  lock.lock();
  renewal.changed.wait_until(lock, renewal.limit.stop, next,
                             [&] { return renewal.outcome || !renewal.awaited.contains(index); });
}

}  // namespace kv::client
