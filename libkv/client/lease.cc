#include "libkv/client/lease.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/units.h"

namespace tools::kvctl {
namespace {

using raft::BootClock;  // the lease also expires while this system is suspended
using std::chrono::milliseconds;

// Granting or revoking a lease twice does no harm, so both can be retried even if the outcome of the first
// attempt is unknown.
constexpr Method kGrantSession{etcdserverpb::Lease::LeaseGrant, Idempotency::kIdempotent};
constexpr Method kEndSession{etcdserverpb::Lease::LeaseRevoke, Idempotency::kIdempotent};
constexpr milliseconds kMarginMax{5000};
/// The pause after a failed renewal.
constexpr milliseconds kRenewPause{200};
constexpr milliseconds kRenewMin{100};
/// The longest wait without looking at the clock, which may have advanced while the system was suspended.
constexpr milliseconds kWaitMax{250};

/// Waits until `deadline`. Returns true as soon as `condition` does. Call this with the mutex of the Notifier
/// held.
bool wait_until(Notifier& notifier, std::unique_lock<std::mutex>& lock, BootClock::time_point deadline,
                const Predicate& condition) {
  while (!condition()) {
    const auto left = deadline - BootClock::now();
    if (left <= BootClock::duration::zero()) return false;
    notifier.changed.wait_for(lock, std::min<BootClock::duration>(left, kWaitMax));
  }
  return true;
}

}  // namespace

Outcome<std::chrono::seconds> read_ttl(const std::string& text) {
  std::int64_t count = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
  if (error == std::errc() && end == text.data() + text.size() && count > 0 && count <= 9000000000) {
    return std::chrono::seconds(count);
  }
  const auto duration = parse_duration(text);
  if (!duration || *duration < std::chrono::seconds(1)) {
    return refuse_usage(
        "invalid value \"" + text +
        "\" for --ttl: must be at least 1s, as a number of seconds or a duration such as 1m30s");
  }
  return std::chrono::ceil<std::chrono::seconds>(*duration);
}

Outcome<std::unique_ptr<Session>> Session::open(Client& client, Notifier& notifier,
                                                std::chrono::seconds ttl) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(ttl.count());
  const BootClock::time_point sent = BootClock::now();
  TRY_ASSIGN(const auto response, client.call<etcdserverpb::LeaseGrantResponse>(kGrantSession, request));
  return std::make_unique<Session>(client, notifier,
                                   GrantedLease{response.id(), std::chrono::seconds(response.ttl()), sent});
}

Session::Session(Client& client, Notifier& notifier, GrantedLease granted)
    : client_(client),
      notifier_(notifier),
      lease_(granted.lease),
      ttl_(granted.ttl),
      keep_alive_thread_([this, requested_at = granted.requested_at] { keep_alive(requested_at); }) {}

Session::~Session() {
  stop();
}

void Session::stop() {
  {
    const std::lock_guard lock(notifier_.mutex);
    closing_ = true;
    notifier_.changed.notify_all();
  }
  if (keep_alive_thread_.joinable()) keep_alive_thread_.join();
}

milliseconds Session::margin() const {
  return std::min(ttl_ / 4, kMarginMax);
}

void Session::keep_alive(BootClock::time_point renewed) {
  LeaseRenewer renewer(client_);
  BootClock::time_point next = renewed + ttl_ / 3;
  std::string last_error = "no response";
  std::unique_lock lock(notifier_.mutex);
  while (!wait_until(notifier_, lock, next, [this] { return closing_; })) {
    const BootClock::time_point lost_at = renewed + ttl_ - margin();
    const BootClock::time_point now = BootClock::now();
    if (now >= lost_at) {
      loss_reason_ = "the lease could not be renewed in time: " + last_error;
      break;
    }
    const auto left = std::chrono::ceil<milliseconds>(lost_at - now);
    lock.unlock();
    auto response = renewer.renew(lease_, std::max(kRenewMin, std::min(left, ttl_ / 3)));
    lock.lock();
    if (!response) {
      last_error = response.error().text;
      next = std::min(lost_at, BootClock::now() + kRenewPause);
    } else if (response->ttl() <= 0) {
      loss_reason_ = "the lease has expired or was revoked";
      break;
    } else {
      renewed = now;
      next = now + ttl_ / 3;
    }
  }
  notifier_.changed.notify_all();
}

Outcome<void> Session::revoke() {
  stop();
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(lease_);
  const auto response = client_.call<etcdserverpb::LeaseRevokeResponse>(kEndSession, request);
  if (response || response.error().text == "etcdserver: requested lease not found") return {};
  return refuse(response.error());
}

}  // namespace tools::kvctl
