// Colours for a person at a terminal; see NO_COLOR in kvctl(1).
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <string_view>

#include "tools/common/cli/options.h"

namespace tools {

/// The values are those of ECMA-48.
enum class Colour : std::uint8_t { kNone = 0, kRed = 31, kGreen = 32, kYellow = 33 };

/// Records in the stream which colours the user wants. By default, it has none.
void choose_colours(std::ostream& out, const Environment& environment);

/// Whether reports, which are written for people, have colours.
bool colours_reports(std::ostream& out);

/// Whether results have them too. The user has to ask for that, because scripts also run in terminals.
bool colours_results(std::ostream& out);

/// Returns `text` in a colour. A final newline stays outside of it.
std::string painted(Colour colour, std::string_view text);

}  // namespace tools
