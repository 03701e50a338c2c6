// Administrators that change users, roles and permissions, and users that write at the same time. KvChecks
// compares the results with a model (check/auth_model.h).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "tests/sim/cluster/node.h"

namespace sim {

/// Not thread-safe.
class AuthClients {
 public:
  /// `choose` returns the member to which a client connects, or null if that member is down.
  AuthClients(const SimContext& context, std::function<Node*(Random&)> choose);

  void start();
  void stop() { stopped_ = true; }

  // Also used by the scenarios. These functions do not wait for the results.

  /// Creates the user root and enables authentication.
  void enable_auth(Node& node);
  void propose(Node& node, const kv::Operation& operation, const std::optional<kv::Principal>& principal,
               bool by_user = false);

 private:
  void schedule_next(std::uint32_t client);
  void perform_next(std::uint32_t client);
  void administer(Node& node);
  void write(Node& node);
  void count(const kv::Outcome& outcome, bool by_user);
  std::string draw_user() { return "u" + std::to_string(random_.below(3)); }
  std::string draw_role() { return "r" + std::to_string(random_.below(3)); }
  std::string draw_key() { return "auth/" + std::to_string(random_.below(6)); }
  std::string draw_range_end();
  kv::Permission draw_permission();
  kv::Operation draw_change();
  kv::Operation draw_write();
  kv::Op draw_step(std::uint32_t depth);
  kv::TxnOp draw_txn(std::uint32_t depth);

  const SimContext context_;
  const std::function<Node*(Random&)> choose_;
  Random random_;
  std::uint64_t next_ = 1;
  bool stopped_ = false;
};

}  // namespace sim
