#include "libraft/base/text_record.h"

#include <algorithm>
#include <iterator>
#include <ranges>

#include "libraft/base/checksum.h"
#include "libraft/base/format.h"
#include "libraft/base/units.h"
#include "libraft/base/url.h"

namespace raft {

std::string with_checksum_line(std::string_view lines) {
  return formatted("{}checksum {:016x}\n", lines, checksum(lines));
}

std::string_view RecordLine::rest(std::size_t position) const {
  std::string_view rest = text_;
  for (; position > 0; --position) {
    const std::size_t space = rest.find(' ');
    rest = space == std::string_view::npos ? std::string_view() : rest.substr(space + 1);
  }
  return rest;
}

std::string_view RecordLine::word(std::size_t position) const {
  const std::string_view words = rest(position);
  return words.substr(0, words.find(' '));
}

std::uint64_t RecordLine::decimal(std::size_t position) const {
  return parse_number<std::uint64_t>(word(position)).value_or(0);
}

std::uint64_t RecordLine::hex(std::size_t position) const {
  return parse_number<std::uint64_t>(word(position), 16).value_or(0);
}

std::vector<std::string> RecordLine::list(std::size_t position) const {
  if (rest(position).empty()) return {};
  const std::vector<std::string_view> items = split_list(rest(position));
  return {items.begin(), items.end()};
}

TextRecord::TextRecord(std::string_view text) : text_(text) {
  for (const auto line : std::views::split(text, '\n')) lines_.emplace_back(std::string_view(line));
}

RecordLine TextRecord::line(std::size_t number) const {
  return number < lines_.size() ? lines_[number] : RecordLine();
}

std::vector<RecordLine> TextRecord::all(std::string_view key) const {
  std::vector<RecordLine> found;
  std::ranges::copy_if(lines_, std::back_inserter(found),
                       [key](const RecordLine& line) { return line.word(0) == key; });
  return found;
}

RecordLine TextRecord::first(std::string_view key) const {
  const std::vector<RecordLine> found = all(key);
  return found.empty() ? RecordLine() : found.front();
}

bool TextRecord::has_line(std::string_view text) const {
  return std::ranges::any_of(lines_, [text](const RecordLine& line) { return line.rest(0) == text; });
}

Result<void> TextRecord::check(std::string_view encoded, const std::string& name) const {
  if (text_ == encoded) return {};
  if (text_ != with_checksum_line(text_.substr(0, text_.rfind("checksum "))))
    return fail(ErrorCode::kCorruption, name, "is damaged");
  return fail(ErrorCode::kMismatch, name, "has a format that this version does not support");
}

}  // namespace raft
