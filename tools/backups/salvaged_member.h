// Builds the best state of a damaged member from all its sources.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "libkv/salvage/state_salvager.h"
#include "tools/backups/input.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// What the state consists of, and what it lacks. All texts are sentences.
struct SalvageReport {
  std::vector<std::string> damage;
  std::vector<std::string> origin;           ///< the sources that were used, and those that were left out
  std::optional<kv::SalvagedState> rebuilt;  ///< set if the damaged database had to be read
  std::vector<std::string> losses;           ///< empty only if it is certain that nothing was lost
  bool has_all_of_member = false;            ///< only other members can have more
  bool is_running = false;
  std::vector<std::string> auth_doubts;  ///< what may be lost or out of date of authentication
  bool is_auth_affected = false;         ///< the users of the state must not be trusted
};

struct SalvagedMember {
  std::unique_ptr<Input> input;                 ///< the state as a snapshot
  const kv::KvStateMachine* machine = nullptr;  ///< owned by `input`
  std::string root;                             ///< the data directory
  std::string separate_log;                     ///< empty if the log is in `root`
  SalvageReport report;
};

/// Combines the database of the member in `directory`, its log and, if the settings of the backups name this
/// directory, the backups. Changes none of them. `log` and `work` are as for MemberSources. Fails with
/// kExitData if there is nothing to salvage, and with kExitNoInput if backups that may help cannot be read.
Outcome<SalvagedMember> salvage_member(const std::string& directory, const std::string& log,
                                       const std::string& work = "");

}  // namespace tools
