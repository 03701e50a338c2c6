// The main thread of a benchmark. It connects the clients, and waits while event loops make their calls.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "libkv/client/settings.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

class BenchDriver {
 public:
  /// `threads` is the number of event loops. `settings` must outlive this object.
  BenchDriver(const kv::client::Settings& settings, std::size_t threads);

  /// Opens a connection, which the event loop number `thread` serves. Consecutive numbers connect to the
  /// endpoints in turn. `waits`: for a server that is restarting, if the settings say so.
  Outcome<std::shared_ptr<kv::rpc::Channel>> connect(std::size_t number, std::size_t thread,
                                                     bool waits = true);
  /// Calls `step` every 10 ms until `done` returns true. `step` returns the number of responses so far. Fails
  /// if `step` fails, or if no response arrives within settings.timeout.
  Outcome<void> wait_until(const std::function<bool()>& done,
                           const std::function<Outcome<std::uint64_t>()>& step) const;
  /// Cancels all calls and ends the event loops.
  void stop() { loops_.clear(); }

 private:
  const kv::client::Settings& settings_;
  std::vector<std::unique_ptr<kv::rpc::ClientLoop>> loops_;
};

}  // namespace tools::kvctl
