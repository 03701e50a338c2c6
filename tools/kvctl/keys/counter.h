// Atomic counters on top of etcd's transactions, which cannot add.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Parses a decimal integer, which may end with a newline.
std::optional<std::int64_t> parse_counter(std::string_view text);

/// Adds `increment` to the integer in `key`, and returns the sum. A missing key counts as 0, and an existing
/// one keeps its lease. Fails with kExitData, and with kExitConflict if other clients are in the way for the
/// client's whole timeout.
Outcome<std::int64_t> add_to_counter(Client& client, const std::string& key, std::int64_t increment);

}  // namespace tools::kvctl
