// Waits for a condition by checking it repeatedly.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Returns nothing if the condition is met, and otherwise a text that says why it is not. A failure ends the
/// wait, unless it is temporary.
using ConditionCheck = std::function<Outcome<std::optional<std::string>>(Client& client)>;

/// The option --timeout of commands that wait. By default, they have no time limit.
inline constexpr OptionSpec kWaitTimeout =
    duration_option("timeout", "exit with code 124 after this time; 0: never", "0s");

/// Repeats the check until the condition is met, for at most --timeout (0: no limit). Fails with
/// kExitTimeout; the text says why the condition is not met. After some seconds, a notice says the same, and
/// again when the reason changes.
Outcome<ExitCode> wait_until(Context& context, const ConditionCheck& check);

}  // namespace tools::kvctl
