// Makes a command that lacks file descriptors fail at once, and with the true reason.
#pragma once

#include <exception>

#include "libraft/base/descriptors.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// From now on, no thread waits for a descriptor, or aborts for lack of one. Returns whether there are enough
/// for a simple command.
bool begin_without_waiting();
/// The failure that names the limit, and says how to raise it.
Failure lack_of_descriptors();

/// Runs `command`, which returns an Outcome. If it could not open a file of a database, its result does not
/// count: it may have taken the file for missing or damaged.
template <class Command>
auto run_with_descriptors(const Command& command) -> decltype(command()) try {
  if (!begin_without_waiting()) return refuse(lack_of_descriptors());
  auto outcome = command();
  if (raft::has_lacked_descriptors()) return refuse(lack_of_descriptors());
  return outcome;
} catch (const std::exception& error) {  // Asio throws if it cannot create an event loop
  if (!raft::names_lack_of_descriptors(error.what())) throw;
  return refuse(lack_of_descriptors());
}

}  // namespace tools
