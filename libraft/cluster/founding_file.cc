#include "libraft/cluster/founding_file.h"

#include <string_view>

#include "libraft/base/url.h"
#include "libraft/base/format.h"

namespace raft {
namespace {

std::string nonce_lines(std::string_view key, const Founders& members) {
  std::string text;
  for (const Founder& one : members) text += formatted("{} {:016x} {:016x}\n", key, one.member, one.nonce);
  return text;
}

Founder read_nonce_line(const RecordLine& line) {
  return {.member = NodeId(line.hex(1)), .nonce = line.hex(2)};
}

std::string encode_founding_file(const FoundingFile& file) {
  std::string text = formatted("kvd founding, format 1\noptions {:016x}\n{}{}", file.options,
                               nonce_lines("self", {file.state.self}),
                               member_lines(file.members, file.state.founders));
  if (const auto& imported = file.imported) {
    text += formatted("etcd {:016x} {:016x}\netcd-log {:016x} {:016x}\n{}", imported->cluster,
                      imported->converted, imported->last.index, imported->last.term,
                      nonce_lines("newer", imported->newer));
  }
  return with_checksum_line(text);
}

}  // namespace

std::string member_lines(const std::vector<MemberInfo>& members, const Founders& founders) {
  std::string text;
  for (const MemberInfo& member : members) {
    const std::string urls = comma_list(member.peer_urls);
    text += formatted("member {:016x}{}{}\n", member.id, urls.empty() ? "" : " ", urls);
  }
  return text + nonce_lines("founder", founders);
}

void read_member_lines(const TextRecord& record, std::vector<MemberInfo>& members, Founders& founders) {
  for (const RecordLine& line : record.all("member"))
    members.push_back({.id = NodeId(line.hex(1)), .peer_urls = line.list(2)});
  for (const RecordLine& line : record.all("founder")) founders.push_back(read_nonce_line(line));
}

Result<std::optional<FoundingFile>> read_founding_file(const MemberDirectory& directory) {
  ASSIGN_OR_RETURN(const auto text, directory.read(kFoundingFile));
  if (!text) return std::nullopt;
  const TextRecord record(*text);
  FoundingFile file{.options = record.first("options").hex(1),
                    .members = {},
                    .state = {.self = read_nonce_line(record.first("self")), .founders = {}}};
  read_member_lines(record, file.members, file.state.founders);
  for (const RecordLine& line : record.all("etcd")) {
    const RecordLine log = record.first("etcd-log");
    ImportedLog imported{.cluster = line.hex(1),
                         .last = {Index(log.hex(1)), Term(log.hex(2))},
                         .converted = Index(line.hex(2)),
                         .newer = {}};
    for (const RecordLine& newer : record.all("newer")) imported.newer.push_back(read_nonce_line(newer));
    file.imported = std::move(imported);
  }
  return text == encode_founding_file(file) ? std::optional(std::move(file)) : std::nullopt;
}

std::vector<MemberInfo> members_of_first_state(FoundingFile file, const Identity& owner) {
  const bool is_founder = !file.imported && file.state.self.member.value() == owner.member &&
                          founded_cluster(file.state.founders) == owner.cluster;
  return is_founder ? std::move(file.members) : std::vector<MemberInfo>();
}

Result<std::vector<MemberInfo>> members_of_first_state(const MemberDirectory& directory,
                                                       const Identity& owner) {
  ASSIGN_OR_RETURN(auto file, read_founding_file(directory));
  return file ? members_of_first_state(std::move(*file), owner) : std::vector<MemberInfo>();
}

Result<void> write_founding_file(const MemberDirectory& directory, const FoundingFile& file) {
  return directory.write(kFoundingFile, encode_founding_file(file));
}

}  // namespace raft
