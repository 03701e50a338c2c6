// Prints entries, one per line. Keys and values are escaped, so that they are safe for a terminal.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "tools/common/cli/options.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/kvwal/selection.h"

namespace tools::kvwal {

inline constexpr std::array kPrinterOptions = {
    choice_option("values", "HOW", "none|short|escaped|hex",
                  "how to print values: none, short, escaped or hex", "short"),
    kDecodeOption[0]};

/// The titles of the columns of entry_line() in the simple format.
inline constexpr std::string_view kEntryHeading = "     INDEX   TERM  TIME                      CONTENT";

/// Reads kPrinterOptions and --write-out.
std::string entry_line(const ParsedOptions& parsed, const Selection& selection, const LogEntry& entry,
                       const Effect& effect);

}  // namespace tools::kvwal
