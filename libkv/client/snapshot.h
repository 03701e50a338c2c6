// Calls with a stream of response messages.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Calls the method `path` at the first endpoint that can be reached, and passes each response message to
/// `on_message`. `on_message` is called on another thread, for one message at a time; if it fails, the call
/// is cancelled. The total time is not limited, but the call fails if no data arrives for kIdleTimeMax. Fails
/// like Client::call.
Outcome<void> download(Context& context, std::string_view path, std::string request,
                       const kv::rpc::Metadata& metadata,
                       const std::function<Outcome<void>(std::string message)>& on_message);

inline constexpr std::chrono::seconds kIdleTimeMax{60};

}  // namespace tools::kvctl
