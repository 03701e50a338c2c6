#include "libraft/repair/record.h"

#include "libraft/base/checksum.h"
#include "libraft/base/units.h"
#include "libraft/base/url.h"

namespace raft {

std::string encode_repair_record(const RepairRecord& record) {
  constexpr int kHexDigits = 16;
  std::string text = "kvd repairs, format 1\n";
  text += "repair " + std::to_string(record.number) + " " + std::to_string(record.time) + "\n";
  text += std::string("of ") + (record.part == DamagedPart::kLog ? "log" : "state") +
          (record.is_under_way ? " begun\n" : " complete\n");
  text += "applied " + std::to_string(record.applied.value()) + "\n";
  text += "owner " + format_hex(record.owner.cluster) + " " + format_hex(record.owner.member) + "\n";
  for (const MemberInfo& member : record.members)
    text += "member " + format_hex(member.id.value()) + " " + comma_list(member.peer_urls) + "\n";
  return text + "checksum " + format_hex(checksum(text), kHexDigits) + "\n";
}

std::optional<RepairRecord> decode_repair_record(std::string_view text) {
  RepairRecord record;
  for (const std::string_view line : split_list(text, '\n')) {
    auto words = split_list(line, ' ');
    words.resize(3);
    const auto number = [&](std::size_t word, int base) {
      return parse_number<std::uint64_t>(words[word], base).value_or(0);
    };
    if (words[0] == "repair") {
      record.number = number(1, 10);
      record.time = number(2, 10);
    } else if (words[0] == "of") {
      record.part = words[1] == "log" ? DamagedPart::kLog : DamagedPart::kState;
      record.is_under_way = words[2] == "begun";
    } else if (words[0] == "applied") {
      record.applied = Index(number(1, 10));
    } else if (words[0] == "owner") {
      record.owner = {.cluster = number(1, 16), .member = number(2, 16)};
    } else if (words[0] == "member" && record.members.size() < kMembersMax) {
      const auto urls = words[2].empty() ? std::vector<std::string_view>() : split_list(words[2]);
      record.members.push_back({.id = NodeId(number(1, 16)), .peer_urls = {urls.begin(), urls.end()}});
    }
  }
  return text == encode_repair_record(record) ? std::optional(std::move(record)) : std::nullopt;
}

}  // namespace raft
