#include "libraft/repair/record.h"

#include "libraft/base/format.h"
#include "libraft/base/text_record.h"
#include "libraft/base/url.h"

namespace raft {

std::string encode_repair_record(const RepairRecord& record) {
  std::string text = formatted("kvd repairs, format 1\nrepair {} {}\nof {} {}\napplied {}\nowner {:x} {:x}\n",
                               record.number, record.time, record.part == DamagedPart::kLog ? "log" : "state",
                               record.is_under_way ? "begun" : "complete", record.applied,
                               record.owner.cluster, record.owner.member);
  for (const MemberInfo& member : record.members)
    text += formatted("member {:x} {}\n", member.id, comma_list(member.peer_urls));
  return with_checksum_line(text);
}

std::optional<RepairRecord> decode_repair_record(std::string_view text) {
  const TextRecord lines(text);
  RepairRecord record{
      .number = lines.first("repair").decimal(1),
      .time = lines.first("repair").decimal(2),
      .is_under_way = lines.first("of").word(2) == "begun",
      .part = lines.first("of").word(1) == "log" ? DamagedPart::kLog : DamagedPart::kState,
      .applied = Index(lines.first("applied").decimal(1)),
      .owner = {.cluster = lines.first("owner").hex(1), .member = lines.first("owner").hex(2)},
      .members = {}};
  for (const RecordLine& line : lines.all("member"))
    record.members.push_back({.id = NodeId(line.hex(1)), .peer_urls = line.list(2)});
  if (record.members.size() > kMembersMax) return std::nullopt;
  return text == encode_repair_record(record) ? std::optional(std::move(record)) : std::nullopt;
}

}  // namespace raft
