#include "libkv/member/resync.h"

#include <filesystem>
#include <string>
#include <string_view>

#include "libkv/directory/member_files.h"
#include "libraft/base/durable_file.h"
#include "libraft/membership/reconfiguration.h"

namespace kv::member {
namespace {

using raft::ErrorCode;
using raft::fail;

constexpr std::string_view kResyncFormat = "kvd resync, format 1\naside ";
constexpr std::string_view kDivergedStatePrefix = "snap-diverged-";

/// Orders of released builds have further lines, which are not needed.
raft::Result<void> set_diverged_data_aside(const DataDirectory& directory, std::string_view order) {
  if (!order.starts_with(kResyncFormat))
    return fail(ErrorCode::kMismatch, directory.resync_file(),
                "has a format that this version does not support");
  order.remove_prefix(kResyncFormat.size());
  const std::string name(order.substr(0, order.find('\n')));
  if (!name.starts_with(kDivergedStatePrefix) || name.contains('/'))
    return fail(ErrorCode::kCorruption, directory.resync_file(),
                "does not name the directory for the diverged state");
  if (!directory.read(former_peers_file(directory)))
    RETURN_IF_ERROR(directory.write(former_peers_file(directory), ""));
  const std::string aside = directory.home() + "/" + name;
  std::error_code error;
  if (!std::filesystem::exists(aside, error))
    RETURN_IF_ERROR(raft::rename_durably(directory.states(), aside));
  RETURN_IF_ERROR(directory.order_set_aside());
  return directory.set_aside_if_ordered();
}

}  // namespace

raft::Result<void> record_former_peers(const DataDirectory& directory, raft::NodeId self,
                                       const std::vector<MemberInfo>& members) {
  std::vector<std::string> peers;
  for (const MemberInfo& member : members) {
    if (member.id != self) peers.insert(peers.end(), member.peer_urls.begin(), member.peer_urls.end());
  }
  return directory.write(former_peers_file(directory), raft::comma_list(peers));
}

raft::Result<void> order_resync(const Config& config, raft::NodeId self,
                                const std::vector<MemberInfo>& members, raft::Index applied) {
  const DataDirectory directory = config.directory();
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory.home(), error)) {
    if (!entry.path().filename().string().starts_with(kDivergedStatePrefix)) continue;
    return fail(ErrorCode::kAlreadyExists, entry.path().string(),
                "an earlier diverged state is still here; find out why it diverged, remove this directory, "
                "and restart this member");
  }
  if (!config.replace_lost_members) {
    return fail(ErrorCode::kInvalidArgument, "--replace-lost-members",
                "is false; stop this member, move its data away, run kvctl member replace, and start this "
                "member with the settings that the command prints");
  }
  const MemberInfo* const found = find_lost_member(members, texts(config.initial_advertise_peer_urls));
  if (found == nullptr || found->id != self) {
    return fail(ErrorCode::kMismatch, "--initial-advertise-peer-urls",
                "are not those in kvctl member list; correct them, and restart this member");
  }
  RETURN_IF_ERROR(record_former_peers(directory, self, members));
  return directory.write(directory.resync_file(), std::string(kResyncFormat) +
                                                      std::string(kDivergedStatePrefix) +
                                                      std::to_string(applied.value()) + "\n");
}

raft::Result<void> resync_if_ordered(const DataDirectory& directory) {
  ASSIGN_OR_RETURN(const auto order, MemberFiles(directory).read("resync"));
  return order ? set_diverged_data_aside(directory, *order) : raft::Result<void>();
}

raft::Result<void> add_former_peers(Config& config) {
  const DataDirectory directory = config.directory();
  ASSIGN_OR_RETURN(const auto peers, MemberFiles(directory).read("former-peers"));
  if (!peers) return {};
  for (const std::string_view url : raft::split_list(*peers)) {
    if (!url.empty()) config.join_peers.emplace_back(url);
  }
  if (directory.identity()) return {};
  config.joins = true;
  const auto& own = config.initial_advertise_peer_urls;
  config.initial_cluster.try_emplace(config.name, texts(own.empty() ? config.listen_peer_urls : own));
  return {};
}

}  // namespace kv::member
