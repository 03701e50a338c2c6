// Converts points in time to and from text. They are in milliseconds since 1970, like raft::Entry::time.
#pragma once

#include <cstdint>
#include <string_view>

#include "libraft/base/timestamp.h"
#include "libraft/base/wall_clock.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// Parses a point in time that is not after `now`:
///
/// - "now", "yesterday" (24 hours ago), "today" (its beginning);
/// - a time of day: "12:16" for its last occurrence, "yesterday 12:16", "today 9:00 UTC";
/// - a time before `now`: "5 minutes ago", "1 day 2 hours ago", "90s", "2h30m", with or without "ago";
/// - a date and a time as in RFC 3339, with or without seconds and time zone: 2026-12-17T14:00:05+01:00,
///   "2026-12-17 14:00 UTC", 2026-12-17. Without a time zone, the local one applies;
/// - what date(1) prints in English, also with -R: "Thu Dec 17 02:00:05 PM CET 2026";
/// - what journalctl and systemctl print: "Dec 17 14:00:05", "Thu 2026-12-17 14:00:05 CET";
/// - seconds since 1970: @1797516005;
/// - the name of a backup, or the time in it: 2026-12-17T020000Z.snap.
///
/// Fails with kExitUsage; the text has examples, or says why the time is ambiguous.
Outcome<std::uint64_t> parse_timestamp(std::string_view text, std::uint64_t now = raft::wall_clock_now());

using raft::format_timestamp;

}  // namespace tools
