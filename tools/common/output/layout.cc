#include "tools/common/output/layout.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <ranges>

#include "libraft/base/text.h"
#include "libraft/base/utf8.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

long& columns_of(std::ostream& out) {
  static const int index = std::ios_base::xalloc();
  return out.iword(index);
}

bool is_amount(const std::string& cell) {
  return cell.empty() || cell == "-" || parse_size(cell).has_value();
}

}  // namespace

std::size_t terminal_columns() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) return 0;
  return size.ws_col == 0 ? 80 : size.ws_col;
}

void set_layout_columns(std::ostream& out, std::size_t columns) {
  columns_of(out) = static_cast<long>(columns);
}

std::size_t layout_columns(std::ostream& out) {
  return static_cast<std::size_t>(columns_of(out));
}

std::size_t width_of(std::string_view text) {
  std::size_t width = 0;
  for (; !text.empty(); ++width) text.remove_prefix(std::max<std::size_t>(raft::utf8_length(text), 1));
  return width;
}

bool fits(std::string_view text, std::size_t columns) {
  return std::ranges::all_of(std::views::split(text, '\n'), [columns](const auto& line) {
    return width_of(std::string_view(line.begin(), line.end())) <= columns;
  });
}

std::string wrapped(std::string_view label, std::string_view text, std::size_t columns) {
  std::string out(label);
  const std::size_t indent = width_of(label);
  std::size_t used = indent;
  while (!text.empty()) {
    const std::size_t spaces = std::min(text.find_first_not_of(' '), text.size());
    std::string_view word = text.substr(0, text.find(' ', spaces));
    text.remove_prefix(word.size());
    if (columns != 0 && used > indent && used + width_of(word) > columns) {
      out.append("\n").append(indent, ' ');
      used = indent;
      word.remove_prefix(spaces);
    }
    out += word;
    used += width_of(word);
  }
  return out + '\n';
}

std::string draw_columns(const std::vector<std::string>& heading,
                         const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::string> lines(rows.size() + 1);
  for (std::size_t i = 0; i < heading.size(); ++i) {
    std::vector<std::string> cells{raft::upper_case(heading[i])};
    for (const auto& row : rows) cells.push_back(printable(row[i]));
    const std::size_t width = width_of(std::ranges::max(cells, {}, width_of));
    const bool to_right = std::all_of(cells.begin() + 1, cells.end(), is_amount);
    const bool is_last = i + 1 == heading.size();
    for (std::size_t line = 0; line < lines.size(); ++line) {
      const std::size_t padding = width - width_of(cells[line]);
      lines[line].append(to_right ? padding : 0, ' ').append(cells[line]);
      if (!is_last) lines[line].append(to_right ? 2 : padding + 2, ' ');
    }
  }
  return raft::joined(lines, "\n") + '\n';
}

std::string draw_fitted(const std::vector<std::string>& heading,
                        const std::vector<std::vector<std::string>>& rows, std::size_t columns) {
  std::string table = draw_columns(heading, rows);
  if (columns == 0 || fits(table, columns)) return table;
  const std::size_t indent = width_of(std::ranges::max(heading, {}, width_of)) + 2;
  std::string out;
  for (const auto& row : rows) {
    if (!out.empty()) out += '\n';
    for (std::size_t i = 0; i < heading.size(); ++i) {
      std::string label = raft::upper_case(heading[i]);
      label.resize(indent, ' ');
      if (!row[i].empty()) out += wrapped(label, printable(row[i]), columns);
    }
  }
  return out;
}

}  // namespace tools
