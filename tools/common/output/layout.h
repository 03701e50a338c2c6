// Lays out text for a person at a terminal: lists with headings, and lines that fit its width.
#pragma once

#include <cstddef>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

namespace tools {

/// Returns the width of the terminal at standard output: 80 if it is not known, and 0 if there is no
/// terminal.
std::size_t terminal_columns();

/// Records in the stream for how many columns its text is laid out. The default of 0 selects the output for
/// programs, which stays the same in all releases.
void set_layout_columns(std::ostream& out, std::size_t columns);
std::size_t layout_columns(std::ostream& out);
inline bool is_for_people(std::ostream& out) {
  return layout_columns(out) != 0;
}

/// Returns the number of characters. Bytes that are not valid UTF-8 count as one character each.
std::size_t width_of(std::string_view text);

/// Whether no line of `text` is wider than `columns`.
bool fits(std::string_view text, std::size_t columns);

/// Returns `label` and `text` as complete lines. Breaks the text at spaces, and indents further lines by the
/// width of the label. A word that is too long stays whole, as does all of the text if `columns` is 0.
std::string wrapped(std::string_view label, std::string_view text, std::size_t columns);

/// Formats rows as columns below their titles, with numbers aligned to the right. Cells are escaped, and each
/// row must have as many as `heading`.
std::string draw_columns(const std::vector<std::string>& heading,
                         const std::vector<std::vector<std::string>>& rows);

/// Like draw_columns() if that fits. Otherwise each row becomes a paragraph, with a line for each cell.
std::string draw_fitted(const std::vector<std::string>& heading,
                        const std::vector<std::vector<std::string>>& rows, std::size_t columns);

}  // namespace tools
