// What a command does besides changing the replicated state.
#pragma once

#include <string_view>

namespace kv {

/// Whether a member does nothing for this encoded command that outlasts its process, apart from the writes to
/// its state. False for changes of members and of the command version, for alarms, and for unknown or
/// malformed commands. Reads only the beginning of `payload`.
bool acts_only_on_state(std::string_view payload);

}  // namespace kv
