#include "libraft/directory/lineage.h"

#include <algorithm>
#include <iterator>

#include "libraft/base/format.h"
#include "libraft/base/text_record.h"

namespace raft {
namespace {

constexpr std::string_view kLineageHead = "kvd lineage, format 1\n";

}  // namespace

std::string encode_lineage(const Lineage& lineage) {
  std::string text(kLineageHead);
  for (const StartRecord& start : lineage)
    text += formatted("start {} {:016x} {}\n", start.number, start.id, start.last);
  return with_checksum_line(text);
}

Result<Lineage> decode_lineage(std::string_view text) {
  const TextRecord record(text);
  Lineage lineage;
  for (const RecordLine& line : record.all("start"))
    lineage.push_back({.number = line.decimal(1), .id = line.hex(2), .last = Index(line.decimal(3))});
  const Result<void> checked = record.check(encode_lineage(lineage), kLineageFile);
  if (!text.starts_with(kLineageHead)) return fail(checked.error());
  if (!checked || lineage.empty() || lineage.size() > kStartsMax)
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
