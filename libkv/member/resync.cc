#include "libkv/member/resync.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <string_view>

#include "libkv/directory/member_files.h"
#include "libraft/base/url.h"
#include "libraft/base/url_spelling.h"
#include "libraft/membership/reconfiguration.h"

namespace kv::member {
using raft::ErrorCode;
using raft::fail;

raft::Result<void> record_former_peers(const DataDirectory& directory, raft::NodeId self,
                                       const std::vector<MemberInfo>& members) {
  std::vector<std::string> peers;
  for (const MemberInfo& member : members) {
    if (member.id != self) peers.insert(peers.end(), member.peer_urls.begin(), member.peer_urls.end());
  }
  const MemberFiles files(directory);
  const std::string text = raft::comma_list(peers);
  const auto stored = files.read(kFormerPeersFile);
  return stored && *stored == text ? raft::Result<void>() : files.write(kFormerPeersFile, text);
}

raft::Result<void> update_former_peers(const Config& config, const DataDirectory& directory,
                                       raft::NodeId self, const std::vector<MemberInfo>& members) {
  const auto is_unlisted = [&](const MemberInfo& member) {
    return member.id != self && std::ranges::none_of(config.initial_cluster, [&](const auto& listed) {
             return raft::share_url(listed.second, member.peer_urls);
           });
  };
  const bool is_left_alone =
      members.size() == 1 && members.front().id == self && config.initial_cluster.size() > 1;
  if (!is_left_alone && std::ranges::none_of(members, is_unlisted) &&
      !MemberFiles(directory).has(kFormerPeersFile))
    return {};
  return record_former_peers(directory, self, members);
}

bool was_sole_member(const DataDirectory& directory) {
  const auto peers = MemberFiles(directory).read(kFormerPeersFile).value_or(std::nullopt);
  return peers && peers->empty();
}

raft::Result<void> order_resync(const Config& config, const DataDirectory& directory, raft::NodeId self,
                                const std::vector<MemberInfo>& members, raft::Index applied) {
  ASSIGN_OR_RETURN(const raft::Paths entries, directory.files().list_if_exists(directory.home()));
  for (const auto& entry : entries) {
    if (!entry.filename().string().starts_with(raft::kDivergedStatePrefix)) continue;
    return fail(ErrorCode::kAlreadyExists, entry.string(),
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
  return MemberFiles(directory).begin_procedure(
      {.kind = raft::Procedure::Kind::kResync,
       .aside = std::string(raft::kDivergedStatePrefix) + std::to_string(applied.value())});
}

raft::Result<void> keep_diverged_state(const DataDirectory& directory, const std::string& aside) {
  const MemberFiles member(directory);
  if (!member.has(kFormerPeersFile)) RETURN_IF_ERROR(member.write(kFormerPeersFile, ""));
  if (!member.files().exists(member.path(aside)))
    RETURN_IF_ERROR(member.files().rename_if_exists(directory.states(), member.path(aside)));
  return member.order_set_aside();
}

raft::Result<void> add_former_peers(Config& config) {
  const DataDirectory directory = config.directory();
  ASSIGN_OR_RETURN(const auto peers, MemberFiles(directory).read(kFormerPeersFile));
  if (!peers) return {};
  for (const std::string_view url : raft::split_list(*peers)) {
    // Damage to the file must not prevent the start, which writes it again.
    if (raft::parse_url(url)) config.join_peers.emplace_back(url);
  }
  const auto identity = directory.identity();
  if (identity) return {};
  if (identity.error().code == raft::ErrorCode::kIo) return raft::fail(identity.error());
  config.joins = true;
  const auto& own = config.initial_advertise_peer_urls;
  config.initial_cluster.try_emplace(config.name, texts(own.empty() ? config.listen_peer_urls : own));
  return {};
}

}  // namespace kv::member
