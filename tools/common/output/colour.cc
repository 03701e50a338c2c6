#include "tools/common/output/colour.h"

#include "tools/common/output/layout.h"

namespace tools {
namespace {

constexpr long kColourInReports = 1;
constexpr long kColourInResults = 2;

long& colour_level(std::ostream& out) {
  static const int index = std::ios_base::xalloc();
  return out.iword(index);
}

}  // namespace

void choose_colours(std::ostream& out, const Environment& environment) {
  const std::string terminal = environment("TERM").value_or("");
  const std::string wish = environment("CLICOLOR").value_or("");
  const bool is_off =
      terminal.empty() || terminal == "dumb" || wish == "0" || !environment("NO_COLOR").value_or("").empty();
  colour_level(out) = is_off ? 0 : wish.empty() ? kColourInReports : kColourInResults;
}

bool colours_reports(std::ostream& out) {
  return is_for_people(out) && colour_level(out) >= kColourInReports;
}

bool colours_results(std::ostream& out) {
  return is_for_people(out) && colour_level(out) >= kColourInResults;
}

std::string painted(Colour colour, std::string_view text) {
  if (colour == Colour::kNone) return std::string(text);
  const bool ends_line = text.ends_with('\n');
  if (ends_line) text.remove_suffix(1);
  std::string out = "\x1b[";
  out.append(std::to_string(static_cast<int>(colour))).append("m").append(text);
  out.append(ends_line ? "\x1b[0m\n" : "\x1b[0m");
  return out;
}

}  // namespace tools
