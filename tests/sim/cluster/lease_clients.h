// Clients that grant leases, attach keys to them, keep them alive for some time, and then revoke them or let
// them expire.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "tests/sim/cluster/node.h"

namespace sim {

/// Not thread-safe.
class LeaseClients {
 public:
  /// `choose` returns the member to which a client connects, or null if that member is down.
  LeaseClients(const SimContext& context, std::function<Node*(Random&)> choose);

  void start();
  void stop() { stopped_ = true; }

 private:
  struct Holder {
    std::int64_t lease = 0;  ///< 0: none
    std::uint32_t renewals_left = 0;
  };

  void schedule_next(std::size_t holder);
  void perform_next(std::size_t holder);
  void grant(Node& node, std::size_t holder);
  void keep_alive(Node& node, std::size_t holder);
  void propose(Node& node, std::size_t holder, const kv::Operation& operation);

  const SimContext context_;
  const std::function<Node*(Random&)> choose_;
  Random random_;
  std::vector<Holder> holders_;
  std::int64_t next_lease_ = 1;
  bool stopped_ = false;
};

}  // namespace sim
