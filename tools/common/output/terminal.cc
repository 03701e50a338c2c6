#include "tools/common/output/terminal.h"

#include "libraft/base/utf8.h"
#include "tools/common/output/escape.h"

namespace tools {
namespace {

long& terminal_flag(std::ostream& out) {
  static const int index = std::ios_base::xalloc();
  return out.iword(index);
}

}  // namespace

void set_terminal(std::ostream& out, bool is_terminal) {
  terminal_flag(out) = is_terminal ? 1 : 0;
}

std::string name_for(std::ostream& out, std::string_view bytes) {
  return terminal_flag(out) != 0 ? printable(bytes) : std::string(bytes);
}

std::string utf8_name_for(std::ostream& out, std::string_view bytes) {
  return terminal_flag(out) != 0 || raft::is_utf8(bytes) ? name_for(out, bytes) : hex_escape(bytes);
}

std::string value_for(std::ostream& out, std::string_view bytes) {
  return terminal_flag(out) != 0 ? printable_text(bytes) : std::string(bytes);
}

}  // namespace tools
