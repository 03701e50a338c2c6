// For tests that run several nodes in one process.
#pragma once

#include <unistd.h>

#include <chrono>
#include <thread>

#include "libraft/base/format.h"
#include "libraft/net/options.h"
#include "tests/support/wait_limit.h"

namespace raft::testing {

/// Each process has a loopback address of its own, so the ports are free.
inline PeerAddress node_address(int id, int cluster = 0) {
  const auto pid = static_cast<unsigned>(::getpid());
  const std::string host = formatted("127.{}.{}.{}", 1 + (pid >> 16U), (pid >> 8U) & 255U, pid & 255U);
  return {NodeId(id), {{host, static_cast<std::uint16_t>(19'200 + (4 * cluster) + id)}}};
}

bool eventually(const auto& attempt) {
  const auto limit = std::chrono::steady_clock::now() + testing::kWaitLimit;
  while (!attempt()) {
    if (std::chrono::steady_clock::now() > limit) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return true;
}

}  // namespace raft::testing
