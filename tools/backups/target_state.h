// The options that choose a state, and that state as an input.
#pragma once

#include <array>
#include <memory>
#include <string>

#include "libkv/backup/restore.h"
#include "tools/backups/input_adapters.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools {

inline constexpr OptionSpec kArchiveOption = text_option(
    "archive", "DIR", "continue with the log that kvwal archive has written to DIR, or DIR1,DIR2");
inline constexpr std::array kTargetOptions = {
    kArchiveOption,
    text_option("at", "TIME", "restore the state at this time: \"2026-12-17T14:00Z\" or \"5 minutes ago\""),
    count_option("rev", "N", "restore the state at revision N"),
};

/// Reads kTargetOptions. Exit code of failures: 64.
Outcome<kv::backup::Target> read_target(const ParsedOptions& parsed);

/// Returns the state of the target as a snapshot. It is built in the directory `work`, which must not exist,
/// and has to be removed when the result is not used any more. Fails like kv::backup::Restore.
Outcome<std::unique_ptr<PeekedInput>> open_target(PeekedInput& snapshot, kv::backup::Target target,
                                                  const std::string& work);

}  // namespace tools
