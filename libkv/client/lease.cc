#include "libkv/client/lease.h"

#include <algorithm>
#include <utility>

#include "libkv/client/background.h"
#include "libkv/client/loss_handler.h"

namespace kv::client {
namespace {

constexpr int kGrantsMax = 3;

}  // namespace

Lease::Lease(Client& client)
    : client_(client), background_(Background::of(client)), state_(std::make_shared<KeptLease>()) {}

Lease::~Lease() {
  [[maybe_unused]] const auto revoked = revoke({expiry()});
}

SteadyTime Lease::expiry() const {
  return SteadyTime::clock::now() + (valid_until() - raft::BootClock::now());
}

// Granting or revoking a lease twice does no harm, so both can be retried even if the outcome of the first
// attempt is unknown.
Result<void> Lease::grant(std::chrono::seconds ttl, const Until& until) {
  if (lost().stop_requested()) return fail(ErrorCode::kLost, loss_reason());
  if (is_granted()) return {};
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(ttl.count());
  for (int attempt = 1;; ++attempt) {
    const BootTime sent = raft::BootClock::now();
    ASSIGN_OR_RETURN(const auto response, client_.call(request, until, Idempotency::kIdempotent));
    if (response.ttl() <= 0) return fail(ErrorCode::kProtocol, kInvalidResponse);
    const std::chrono::milliseconds granted = std::min(
        std::chrono::seconds(response.ttl()), std::chrono::floor<std::chrono::seconds>(kDurationMax));
    // It is not known when a late response was made, so its lease may be about to expire. It is left unused.
    if (attempt < kGrantsMax && raft::BootClock::now() > sent + granted / 2) continue;
    RETURN_IF_ERROR(background_->leases.add(*state_, response.id(), granted, sent));
    id_ = response.id();
    return {};
  }
}

Result<void> Lease::revoke(const Until& until) {
  LossHandler::remove(loss_handler_);
  if (!is_granted() || std::exchange(is_revoked_, true)) return {};
  abandon("the lease was revoked");
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id_);
  const auto response = client_.call(request, until, Idempotency::kIdempotent);
  if (response || response.error().reason == Reason::kLeaseNotFound) return {};
  return std::unexpected(response.error());
}

void Lease::abandon(std::string reason) {
  background_->leases.remove(*state_, reason.empty() ? "the lease was abandoned" : std::move(reason));
  std::stop_source(state_->lost).request_stop();  // a copy, because a callback may destroy this object
}

Result<void> Lease::on_lost(std::function<void()> handler, const Executor& executor) {
  return LossHandler::set(loss_handler_, background_->leases, lost(), std::move(handler), executor);
}

void Lease::tolerate_outages() {
  background_->leases.tolerate_outages(*state_);
}

bool Lease::require_renewals() {
  return background_->leases.require_renewals(*state_);
}

std::chrono::milliseconds Lease::margin() const {
  return is_granted() ? state_->margin() : std::chrono::milliseconds(0);
}

raft::BootClock::time_point Lease::valid_until() const {
  return background_->leases.read(*state_, &KeptLease::valid_until);
}

std::stop_token Lease::lost() const {
  return state_->lost.get_token();
}

std::string Lease::loss_reason() const {
  return background_->leases.read(*state_, &KeptLease::loss_reason);
}

}  // namespace kv::client
