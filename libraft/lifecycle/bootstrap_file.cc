#include "libraft/lifecycle/bootstrap_file.h"

#include <string_view>

#include "libraft/base/format.h"
#include "libraft/base/url.h"

namespace raft {
namespace {

std::string nonce_lines(std::string_view key, const Bootstrappers& members) {
  std::string text;
  for (const Bootstrapper& one : members)
    text += formatted("{} {:016x} {:016x}\n", key, one.member, one.nonce);
  return text;
}

Bootstrapper read_nonce_line(const RecordLine& line) {
  return {.member = NodeId(line.hex(1)), .nonce = line.hex(2)};
}

std::string encode_bootstrap_file(const BootstrapFile& file) {
  std::string text =
      formatted("kvd founding, format 1\noptions {:016x}\n{}{}", file.options,
                nonce_lines("self", {file.state.self}), member_lines(file.members, file.state.bootstrappers));
  if (const auto& imported = file.imported) {
    text += formatted("etcd {:016x} {:016x}\netcd-log {:016x} {:016x}\n{}", imported->cluster,
                      imported->converted, imported->last.index, imported->last.term,
                      nonce_lines("newer", imported->newer));
  }
  return with_checksum_line(text);
}

}  // namespace

std::string member_lines(const std::vector<MemberInfo>& members, const Bootstrappers& bootstrappers) {
  std::string text;
  for (const MemberInfo& member : members) {
    const std::string urls = comma_list(member.peer_urls);
    text += formatted("member {:016x}{}{}\n", member.id, urls.empty() ? "" : " ", urls);
  }
  return text + nonce_lines("founder", bootstrappers);
}

void read_member_lines(const TextRecord& record, std::vector<MemberInfo>& members,
                       Bootstrappers& bootstrappers) {
  for (const RecordLine& line : record.all("member"))
    members.push_back({.id = NodeId(line.hex(1)), .peer_urls = line.list(2)});
  for (const RecordLine& line : record.all("founder")) bootstrappers.push_back(read_nonce_line(line));
}

Result<std::optional<BootstrapFile>> read_bootstrap_file(const MemberDirectory& directory) {
  ASSIGN_OR_RETURN(const auto text, directory.read(kFoundingFile));
  if (!text) return std::nullopt;
  const TextRecord record(*text);
  BootstrapFile file{.options = record.first("options").hex(1),
                     .members = {},
                     .state = {.self = read_nonce_line(record.first("self")), .bootstrappers = {}}};
  read_member_lines(record, file.members, file.state.bootstrappers);
  for (const RecordLine& line : record.all("etcd")) {
    const RecordLine log = record.first("etcd-log");
    ImportedLog imported{.cluster = line.hex(1),
                         .last = {Index(log.hex(1)), Term(log.hex(2))},
                         .converted = Index(line.hex(2)),
                         .newer = {}};
    for (const RecordLine& newer : record.all("newer")) imported.newer.push_back(read_nonce_line(newer));
    file.imported = std::move(imported);
  }
  return text == encode_bootstrap_file(file) ? std::optional(std::move(file)) : std::nullopt;
}

std::vector<MemberInfo> members_of_first_state(BootstrapFile file, const Identity& owner) {
  const bool is_bootstrapper = !file.imported && file.state.self.member.value() == owner.member &&
                               cluster_id_of(file.state.bootstrappers) == owner.cluster;
  return is_bootstrapper ? std::move(file.members) : std::vector<MemberInfo>();
}

Result<std::vector<MemberInfo>> members_of_first_state(const MemberDirectory& directory,
                                                       const Identity& owner) {
  ASSIGN_OR_RETURN(auto file, read_bootstrap_file(directory));
  return file ? members_of_first_state(std::move(*file), owner) : std::vector<MemberInfo>();
}

Result<void> write_bootstrap_file(const MemberDirectory& directory, const BootstrapFile& file) {
  return directory.write(kFoundingFile, encode_bootstrap_file(file));
}

MemberList bootstrapped_member_list(BootstrapFile file, const Identity& identity) {
  const MemberList known{.cluster = identity.cluster, .self = NodeId(identity.member)};
  if (file.imported && cluster_id_of(file.state.bootstrappers) == known.cluster) {
    // The state comes from the import or from the leader. A member that has moved late has another ID.
    std::erase_if(file.members, [&](const MemberInfo& member) {
      return member.id == file.state.self.member && member.id != known.self;
    });
    return MemberList{.cluster = known.cluster, .self = known.self, .members = std::move(file.members)};
  }
  // The initial state may not have reached the disk.
  MemberList list = known;
  list.members = members_of_first_state(std::move(file), identity);
  list.is_initial_member = !list.members.empty();
  return list;
}

}  // namespace raft
