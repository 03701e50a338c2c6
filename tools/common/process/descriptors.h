// Makes a command that lacks file descriptors or threads fail at once, and with the true reason.
#pragma once

#include "libraft/base/descriptors.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// From now on, the program exits with an error instead of aborting if it cannot create a thread of its own.
/// The `exit_code` of the first call counts.
void exit_on_lack_of_threads(int exit_code = kExitOs);
/// The same, and no thread waits for a descriptor any more. Returns whether there are enough
/// for a simple command.
bool begin_without_waiting();
/// The failure that names the limit, and says how to raise it.
Failure lack_of_descriptors();

/// Replaces a failure that only results from a lack of descriptors or threads by its cause.
Failure with_true_cause(Failure failure);

/// Runs `command`, which returns an Outcome. If it could not open a file of a database, its result does not
/// count: it may have taken the file for missing or damaged.
template <class Command>
auto run_with_descriptors(const Command& command) -> decltype(command()) {
  if (!begin_without_waiting()) return refuse(lack_of_descriptors());
  auto outcome = command();
  if (raft::has_lacked_descriptors()) return refuse(lack_of_descriptors());
  if (!outcome) return refuse(with_true_cause(outcome.error()));
  return outcome;
}

}  // namespace tools
