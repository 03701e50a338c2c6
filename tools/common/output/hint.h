// Hints are advice for a person, without which the result of a command is still complete and correct.
//
// cron mails everything that a job prints, so hints need a terminal. What a script's owner has to know is a
// warning instead, and does not pass through here.
#pragma once

#include <ostream>
#include <string_view>

namespace tools {

/// Records in the stream whether it gets hints. By default, it does not.
void set_shows_hints(std::ostream& err, bool shows);

/// For hints that cost work, such as a request.
bool shows_hints(std::ostream& err);

/// Prints "hint: " and `text` if the stream gets hints.
void print_hint(std::ostream& err, std::string_view text);

}  // namespace tools
