// Output that is escaped if a person reads it on a terminal, and exact if a program reads it.
#pragma once

#include <ostream>
#include <string>
#include <string_view>

namespace tools {

/// Records in the stream whether it writes to a terminal. By default, it does not.
void set_terminal(std::ostream& out, bool is_terminal);

/// Returns a key or a name as it is to be written to `out`: on a terminal, see raft::printable().
std::string name_for(std::ostream& out, std::string_view bytes);

/// Like name_for(), for listings that are always UTF-8: for programs, other bytes are written by
/// hex_escape().
std::string utf8_name_for(std::ostream& out, std::string_view bytes);

/// Returns a value as it is to be written to `out`: on a terminal, see raft::printable_text().
std::string value_for(std::ostream& out, std::string_view bytes);

}  // namespace tools
