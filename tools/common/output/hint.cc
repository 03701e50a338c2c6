#include "tools/common/output/hint.h"

namespace tools {
namespace {

long& hint_flag(std::ostream& err) {
  static const int index = std::ios_base::xalloc();
  return err.iword(index);
}

}  // namespace

void set_shows_hints(std::ostream& err, bool shows) {
  hint_flag(err) = shows ? 1 : 0;
}

bool shows_hints(std::ostream& err) {
  return hint_flag(err) != 0;
}

void print_hint(std::ostream& err, std::string_view text) {
  if (shows_hints(err)) err << "hint: " << text << '\n' << std::flush;
}

}  // namespace tools
