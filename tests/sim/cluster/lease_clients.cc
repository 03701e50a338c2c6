#include "tests/sim/cluster/lease_clients.h"

#include <utility>

namespace sim {
namespace {

constexpr std::uint64_t kLeaseRandomStream = 9;

}  // namespace

LeaseClients::LeaseClients(const SimContext& context, std::function<Node*(Random&)> choose)
    : context_(context),
      choose_(std::move(choose)),
      random_(context.options.seed, kLeaseRandomStream),
      holders_(context.options.load.lease_holders) {}

void LeaseClients::start() {
  stopped_ = false;
  holders_.assign(holders_.size(), {});
  for (std::size_t i = 0; i < holders_.size(); ++i) schedule_next(i);
}

void LeaseClients::schedule_next(std::size_t holder) {
  if (stopped_) return;
  context_.queue.after(random_.long_tailed(context_.options.load.lease_think_time),
                       [this, holder] { perform_next(holder); });
}

void LeaseClients::perform_next(std::size_t holder) {
  if (stopped_) return;
  schedule_next(holder);
  Node* const node = choose_(random_);
  if (node == nullptr) return;
  Holder& mine = holders_[holder];
  if (mine.lease == 0) return grant(*node, holder);
  if (mine.renewals_left-- == 0) {
    // The client is done with this lease. It revokes the lease, or lets it expire.
    if (random_.percent(30)) propose(*node, holder, kv::LeaseRevokeOp{mine.lease});
    mine = {};
    return;
  }
  if (random_.percent(40)) {
    const std::string key = "lease/" + std::to_string(random_.below(6));
    return propose(*node, holder, kv::PutOp{.key = key, .value = "v", .lease = mine.lease});
  }
  keep_alive(*node, holder);
}

void LeaseClients::propose(Node& node, std::size_t holder, const kv::Operation& operation) {
  const Micros requested_at = context_.queue.now();
  context_.trace.note(requested_at, "lease", node.self().value(), operation.index(), holder,
                      [&] { return kv::describe(operation); });
  node.write(operation, node.as_root(), [this, holder, requested_at](const WriteResult& result) {
    const auto* granted =
        result && result->result ? std::get_if<kv::LeaseGrantResult>(&*result->result) : nullptr;
    if (granted == nullptr) return;
    context_.kv.leases().record_renewal(granted->lease, requested_at, granted->ttl);
    holders_[holder] = {.lease = granted->lease,
                        .renewals_left = static_cast<std::uint32_t>(random_.between(0, 40))};
  });
}

void LeaseClients::grant(Node& node, std::size_t holder) {
  const auto ttl = static_cast<std::int64_t>(random_.between(1, 8));
  propose(node, holder, kv::LeaseGrantOp{.lease = next_lease_++, .ttl = ttl});
}

void LeaseClients::keep_alive(Node& node, std::size_t holder) {
  const std::int64_t lease = holders_[holder].lease;
  node.keep_alive(
      lease, [this, holder, lease, requested_at = context_.queue.now()](const LeaseResult& result) {
        if (!result) return;
        context_.trace.note(
            context_.queue.now(), "renewed", 0, holder, static_cast<std::uint64_t>(result->ttl),
            [&] { return "lease " + std::to_string(lease) + " for " + std::to_string(result->ttl); });
        if (result->ttl > 0) {
          context_.coverage.hit(CoverageEvent::kLeaseRenewed);
          return context_.kv.leases().record_renewal(lease, requested_at, result->ttl);
        }
        context_.kv.leases().check_has_ended(lease);
        if (holders_[holder].lease == lease) holders_[holder] = {};
      });
}

}  // namespace sim
