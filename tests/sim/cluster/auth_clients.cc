#include "tests/sim/cluster/auth_clients.h"

#include <utility>

namespace sim {
namespace {

constexpr std::uint64_t kAuthRandomStream = 11;
const std::string kRoot = "root";
/// The first key after all keys that these clients write.
const std::string kKeysEnd = "auth0";

}  // namespace

AuthClients::AuthClients(const SimContext& context, std::function<Node*(Random&)> choose)
    : context_(context), choose_(std::move(choose)), random_(context.options.seed, kAuthRandomStream) {}

void AuthClients::start() {
  stopped_ = false;
  for (std::uint32_t i = 0; i < context_.options.load.auth_clients; ++i) schedule_next(i);
}

void AuthClients::schedule_next(std::uint32_t client) {
  if (stopped_) return;
  context_.queue.after(random_.long_tailed(context_.options.load.auth_think_time),
                       [this, client] { perform_next(client); });
}

void AuthClients::perform_next(std::uint32_t client) {
  if (stopped_) return;
  schedule_next(client);
  Node* const node = choose_(random_);
  if (node == nullptr) return;
  if (!node->machine().auth_enabled() && random_.percent(60)) return enable_auth(*node);
  random_.percent(35) ? administer(*node) : write(*node);
}

void AuthClients::enable_auth(Node& node) {
  for (const kv::Operation& operation : {kv::Operation(kv::UserAddOp{.name = kRoot, .password_hash = "r"}),
                                         kv::Operation(kv::UserGrantRoleOp{.user = kRoot, .role = kRoot}),
                                         kv::Operation(kv::AuthEnableOp{})}) {
    propose(node, operation, node.principal_of(kRoot));
  }
}

void AuthClients::administer(Node& node) {
  propose(node, draw_change(),
          random_.percent(95) ? node.principal_of(kRoot) : node.principal_of(draw_user()));
}

/// Occasionally uses an outdated auth revision, or no user.
void AuthClients::write(Node& node) {
  std::optional<kv::Principal> principal = node.principal_of(draw_user());
  if (principal && random_.percent(8)) --principal->revision;
  if (random_.percent(3)) principal.reset();
  propose(node, draw_write(), principal, principal.has_value());
}

void AuthClients::propose(Node& node, const kv::Operation& operation,
                          const std::optional<kv::Principal>& principal, bool by_user) {
  const std::uint64_t number = next_++;
  context_.trace.note(context_.queue.now(), "auth", node.self().value(), number, 0, [&] {
    return kv::describe(operation) +
           (principal ? " as " + principal->user + "@" + std::to_string(principal->revision) : "");
  });
  node.write(operation, {.principal = principal}, [this, by_user](const WriteResult& result) {
    if (result) count(*result, by_user);
  });
}

void AuthClients::count(const kv::Outcome& outcome, bool by_user) {
  if (outcome.result) {
    if (by_user) context_.coverage.hit(CoverageEvent::kUserAllowed);
    if (std::holds_alternative<kv::AuthResult>(*outcome.result)) {
      context_.coverage.hit(CoverageEvent::kAuthChanged);
    }
    return;
  }
  const kv::KvError error = outcome.result.error();
  if (error == kv::KvError::kPermissionDenied) context_.coverage.hit(CoverageEvent::kUserDenied);
  if (error == kv::KvError::kAuthOldRevision) context_.coverage.hit(CoverageEvent::kAuthRevisionOutdated);
}

/// Empty for a single key, another key for a range, or a zero byte for all following keys.
std::string AuthClients::draw_range_end() {
  const std::uint64_t what = random_.below(100);
  if (what < 40) return "";
  return what < 90 ? draw_key() : std::string(1, '\0');
}

kv::Permission AuthClients::draw_permission() {
  return {.type = static_cast<kv::PermissionType>(random_.below(3)),
          .key = draw_key(),
          .range_end = draw_range_end()};
}

kv::Operation AuthClients::draw_change() {
  const std::uint64_t what = random_.below(100);
  if (what < 12) return kv::UserAddOp{.name = draw_user(), .password_hash = std::to_string(next_)};
  if (what < 15) return kv::UserDeleteOp{draw_user()};
  if (what < 18) return kv::UserChangePasswordOp{.name = draw_user(), .password_hash = std::to_string(next_)};
  if (what < 36) return kv::UserGrantRoleOp{.user = draw_user(), .role = draw_role()};
  if (what < 42) return kv::UserRevokeRoleOp{.user = draw_user(), .role = draw_role()};
  if (what < 52) return kv::RoleAddOp{draw_role()};
  if (what < 55) return kv::RoleDeleteOp{draw_role()};
  if (what < 82) return kv::RoleGrantPermissionOp{.role = draw_role(), .permission = draw_permission()};
  const kv::Permission drawn = draw_permission();
  if (what < 90) {
    return kv::RoleRevokePermissionOp{.role = draw_role(), .key = drawn.key, .range_end = drawn.range_end};
  }
  if (what < 92) return kv::AuthDisableOp{};
  if (what < 93) return kv::UserDeleteOp{kRoot};
  if (what < 94) return kv::UserGrantRoleOp{.user = draw_user(), .role = kRoot};
  if (what < 95) return kv::UserRevokeRoleOp{.user = draw_user(), .role = kRoot};
  return kv::AuthenticateOp{.user = draw_user(), .token_digest = {}, .revision = random_.below(40)};
}

kv::Op AuthClients::draw_step(std::uint32_t depth) {
  const std::uint64_t what = random_.below(100);
  const std::string key = draw_key();
  if (depth < 2 && what < 25) return {draw_txn(depth + 1)};
  if (what < 45) return {kv::RangeOp{.key = key, .range_end = draw_range_end()}};
  if (what < 60) return {kv::DeleteRangeOp{.key = key, .prev_kv = random_.percent(30)}};
  return {kv::PutOp{.key = key, .value = std::to_string(next_), .prev_kv = random_.percent(30)}};
}

/// Each branch has only one operation, because a transaction that puts the same key twice is invalid.
kv::TxnOp AuthClients::draw_txn(std::uint32_t depth) {
  kv::TxnOp txn;
  if (random_.percent(50)) {
    txn.compares.push_back({.target = kv::Compare::Target::kVersion,
                            .key = draw_key(),
                            .number = static_cast<std::int64_t>(random_.below(3))});
  }
  txn.success.push_back(draw_step(depth));
  if (random_.percent(50)) txn.failure.push_back(draw_step(depth));
  return txn;
}

kv::Operation AuthClients::draw_write() {
  const std::uint64_t what = random_.below(100);
  if (what < 30) {
    kv::PutOp put{.key = draw_key(), .value = std::to_string(next_), .prev_kv = random_.percent(30)};
    // The lease may belong to another client.
    if (random_.percent(20)) put.lease = static_cast<std::int64_t>(random_.between(1, 8));
    return put;
  }
  if (what < 50) {
    // Stay within the keys of these clients: others rely on the versions of their keys.
    std::string end = draw_range_end();
    if (end == std::string(1, '\0')) end = kKeysEnd;
    return kv::DeleteRangeOp{.key = draw_key(), .range_end = end, .prev_kv = random_.percent(30)};
  }
  if (what < 55) return kv::LeaseRevokeOp{static_cast<std::int64_t>(random_.between(1, 8))};
  return draw_txn(0);
}

}  // namespace sim
