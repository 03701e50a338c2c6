// Reads the state of a member as a snapshot.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/salvage/state_salvager.h"
#include "tools/backups/input.h"

namespace tools {

/// Opens the state in a data directory, and applies the committed entries of its log in memory. Changes no
/// file and takes no lock, so the member can be running, and can start and stop at any time. Writes a warning
/// to standard error if the log has more entries, or cannot be used. Exit codes of failures: 65 if the state
/// is damaged, 66 if there is none, 77 without permission.
Outcome<std::unique_ptr<Input>> open_directory(const std::string& directory);

/// What is left of a damaged data directory.
struct SalvagedDirectory {
  std::unique_ptr<Input> input;
  std::vector<std::string> damage;  ///< what is damaged; empty if open_directory() can read everything
  std::optional<kv::SalvagedState> rebuilt;  ///< set if the database is damaged, and a new one was built
  std::string log_loss;  ///< what is not included of the log; empty if all of it is known to be
};

/// Reads everything that is readable in a data directory, and changes no file in it. If the database is
/// damaged, builds a new one in the directory `work`, which is removed again. Then applies the log as far as
/// it can be read, including entries that are not known to be committed. Fails with kExitData if there is
/// nothing to salvage.
Outcome<SalvagedDirectory> open_damaged_directory(const std::string& directory, const std::string& work);

}  // namespace tools
