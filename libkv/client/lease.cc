#include "libkv/client/lease.h"

#include <algorithm>
#include <utility>

#include "libkv/client/error_class.h"
#include "libkv/client/lease_renewer.h"
#include "libraft/base/descriptors.h"
#include "libraft/base/thread.h"

namespace kv::client {
namespace {

using raft::BootClock;  // the lease also expires while this system is suspended
using std::chrono::milliseconds;

constexpr milliseconds kMarginMax{5000};
/// The pause after a failed renewal. It doubles with each refusal, because servers limit failed logins.
constexpr milliseconds kRenewPause{200};
constexpr const char* kNeverTried = "this process was suspended or delayed";
constexpr int kGrantsMax = 3;
constexpr milliseconds kRenewMin{100};
/// The longest wait without looking at the clock, which may have advanced while the system was suspended.
constexpr milliseconds kWaitMax{250};

}  // namespace

Lease::~Lease() {
  [[maybe_unused]] const auto revoked = revoke();
}

// Granting or revoking a lease twice does no harm, so both can be retried even if the outcome of the first
// attempt is unknown.
Result<void> Lease::grant(std::chrono::seconds ttl, const Until& until) {
  if (lost_.stop_requested()) return fail(ErrorCode::kLost, loss_reason());
  if (keep_alive_thread_.joinable()) return {};
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(ttl.count());
  BootClock::time_point sent;
  // It is not known when a late response was made, so its lease may be about to expire. It is left unused.
  for (int attempt = 0; attempt < kGrantsMax && (attempt == 0 || BootClock::now() > sent + ttl_ / 2);
       ++attempt) {
    sent = BootClock::now();
    ASSIGN_OR_RETURN(const auto response, client_.call(request, until, Idempotency::kIdempotent));
    id_ = response.id();
    ttl_ = std::chrono::seconds(response.ttl());
  }
  valid_until_ = sent + ttl_;
  auto thread = raft::start_thread("kv-lease", [this, sent] { keep_alive(sent); });
  if (!thread)
    return fail(ErrorCode::kTemporary, thread.error().text(),
                thread.error().cause);  // the unused lease expires
  keep_alive_thread_ = std::move(*thread);
  return {};
}

void Lease::abandon(std::string reason) {
  if (const std::lock_guard lock(mutex_); loss_reason_.empty()) loss_reason_ = std::move(reason);
  lost_.request_stop();
}

void Lease::tolerate_outages() {
  const std::lock_guard lock(mutex_);
  tolerates_outages_ = true;
}

bool Lease::require_renewals() {
  const std::lock_guard lock(mutex_);
  if (BootClock::now() + ttl_ / 2 < valid_until()) tolerates_outages_ = false;
  return !tolerates_outages_;
}

std::string Lease::loss_reason() const {
  const std::lock_guard lock(mutex_);
  return loss_reason_;
}

milliseconds Lease::margin() const {
  return std::min(ttl_ / 4, kMarginMax);
}

void Lease::keep_alive(BootClock::time_point renewed) {
  LeaseRenewer renewer(client_);
  BootClock::time_point next = renewed + ttl_ / 3;
  std::string last_error = kNeverTried;
  bool is_hopeless = false;  // the last error is not the fault of the cluster
  milliseconds pause = kRenewPause;
  while (!lost_.stop_requested()) {
    const BootClock::time_point lost_at = renewed + ttl_ - margin();
    const BootClock::time_point now = BootClock::now();
    const bool is_overdue = now >= lost_at;
    if (std::unique_lock lock(mutex_); is_overdue && (is_hopeless || !tolerates_outages_)) {
      lock.unlock();
      return abandon("the lease could not be renewed in time: " + last_error);
    }
    if (now < next) {
      pause_for(std::min<BootClock::duration>(next - now, kWaitMax), {.stop = lost()});
      continue;
    }
    const auto left = is_overdue ? ttl_ : std::chrono::ceil<milliseconds>(lost_at - now);
    const Until until{SteadyTime::clock::now() + left, lost()};
    auto response = renewer.renew(id_, std::max(kRenewMin, std::min(left, ttl_ / 3)), until);
    is_hopeless = !response && (response.error().code == ErrorCode::kNoPermission ||
                                raft::is_final_shortage(response.error().cause));
    if (!response) {
      last_error = response.error().text;
      next = BootClock::now() + (is_hopeless ? pause : kRenewPause);
      if (is_hopeless) pause = std::min(2 * pause, ttl_);
      if (!is_overdue) next = std::min(next, lost_at);
    } else if (response->ttl() <= 0) {
      abandon("the lease has expired or was revoked");
    } else {
      last_error = kNeverTried;
      pause = kRenewPause;
      renewed = now;
      valid_until_ = now + ttl_;
      next = now + ttl_ / 3;
    }
  }
}

Result<void> Lease::revoke(const Until& until) {
  if (!keep_alive_thread_.joinable()) return {};
  abandon("the lease was revoked");
  keep_alive_thread_.join();
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id_);
  const auto response = client_.call(request, until, Idempotency::kIdempotent);
  if (response || response.error().text == "etcdserver: requested lease not found") return {};
  return std::unexpected(response.error());
}

}  // namespace kv::client
