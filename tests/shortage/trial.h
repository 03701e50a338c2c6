// What the scenarios of the shortage sweep have in common (README.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "libraft/base/result.h"

namespace shortage {

struct Trial {
  std::string directory;  ///< empty at first
  std::string certificates;
  std::string server;  ///< the URL of a kvd in another process
  std::vector<std::uint16_t> ports;
  std::chrono::milliseconds short_timeout{};
  bool refuses_once = false;
  bool is_short = false;  ///< the shortage has begun, or may begin at any call

  /// For requests. Any of them may time out during the shortage.
  [[nodiscard]] std::chrono::milliseconds timeout() const {
    return is_short ? short_timeout : std::chrono::minutes(1);
  }
};

/// Uses a library up to the first error. It is called during the shortage and again afterwards, and aborts if
/// something that was acknowledged is lost.
using Scenario = std::function<raft::Result<void>()>;

/// Fails with kTimeout if `condition` does not hold within the trial's timeout. The short one begins with the
/// first refused call.
raft::Result<void> await(const Trial& trial, const std::function<bool()>& condition);

/// If only one call is refused, a step that fails is repeated with the same objects, and must not lack
/// anything again.
raft::Result<void> repeatable(const Trial& trial, const Scenario& step);

Scenario log_scenario(const Trial& trial);
Scenario transport_scenario(const Trial& trial);
Scenario driver_scenario(const Trial& trial);
Scenario node_scenario(const Trial& trial);
Scenario bootstrap_scenario(const Trial& trial);
Scenario growth_scenario(const Trial& trial);
Scenario transfer_scenario(const Trial& trial);
Scenario lost_disk_scenario(const Trial& trial);
Scenario client_scenario(const Trial& trial);
Scenario embed_scenario(const Trial& trial);
Scenario member_scenario(const Trial& trial);
Scenario server_scenario(const Trial& trial);
Scenario login_scenario(const Trial& trial);
Scenario join_scenario(const Trial& trial);
Scenario restart_scenario(const Trial& trial);
Scenario recovery_scenario(const Trial& trial);

}  // namespace shortage
