#include "libraft/directory/lineage.h"

#include <algorithm>
#include <iterator>

#include "libraft/base/checksum.h"
#include "libraft/base/units.h"
#include "libraft/base/url.h"

namespace raft {
namespace {

constexpr std::string_view kLineageHead = "kvd lineage, format 1\n";
constexpr std::string_view kChecksumLine = "checksum ";
constexpr int kDigits = 16;

std::string with_checksum(std::string_view body) {
  return std::string(body).append(kChecksumLine).append(format_hex(checksum(body), kDigits)).append("\n");
}

}  // namespace

std::string encode_lineage(const Lineage& lineage) {
  std::string text(kLineageHead);
  for (const StartRecord& start : lineage) {
    text += "start " + std::to_string(start.number) + " " + format_hex(start.id, kDigits) + " " +
            std::to_string(start.last.value()) + "\n";
  }
  return with_checksum(text);
}

Result<Lineage> decode_lineage(std::string_view text) {
  const std::string_view body = text.substr(0, text.rfind(kChecksumLine));
  if (text != with_checksum(body)) return fail(ErrorCode::kCorruption, kLineageFile, "is damaged");
  if (!body.starts_with(kLineageHead))
    return fail(ErrorCode::kMismatch, kLineageFile, "has a format that this version does not support");
  Lineage lineage;
  for (const std::string_view line : split_list(body.substr(kLineageHead.size()), '\n')) {
    const auto words = split_list(line, ' ');
    if (words.size() != 4 || lineage.size() == kStartsMax) continue;
    lineage.push_back({.number = parse_number<std::uint64_t>(words[1]).value_or(0),
                       .id = parse_number<std::uint64_t>(words[2], 16).value_or(0),
                       .last = Index(parse_number<std::uint64_t>(words[3]).value_or(0))});
  }
  if (lineage.empty() || text != encode_lineage(lineage))
    return fail(ErrorCode::kCorruption, kLineageFile, "is damaged");
  return lineage;
}

Lineage with_start(Lineage of_log, const Lineage& of_state, std::uint64_t id, Index last) {
  const auto newest = [](const Lineage& lineage) { return lineage.empty() ? 0 : lineage.back().number; };
  of_log.push_back({.number = std::max(newest(of_log), newest(of_state)) + 1, .id = id, .last = last});
  if (of_log.size() > kStartsMax) of_log.erase(of_log.begin());
  return of_log;
}

Kinship kinship(const Lineage& of_state, const Lineage& of_log) {
  if (!of_log.empty() && of_state.front().number < of_log.front().number) return {};
  auto start = std::ranges::find(of_log, of_state.back());
  if (start == of_log.end()) start = std::ranges::find(of_log, of_state.front());
  if (start == of_log.end()) return {.kind = Kinship::Kind::kOther};
  if (std::next(start) == of_log.end()) return {.kind = Kinship::Kind::kSame};
  return {.kind = Kinship::Kind::kSame, .shared_until = std::next(start)->last};
}

}  // namespace raft
