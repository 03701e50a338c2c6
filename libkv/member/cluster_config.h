// What libraft/cluster needs to know about kvd: its options and their names, its data directory, and its
// rows.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/directory/member_files.h"
#include "libkv/export.h"
#include "libkv/member/config.h"
#include "libraft/cluster/config.h"
#include "libraft/cluster/member_list.h"

namespace kv::member {

using raft::MemberList;

/// Takes the place of --initial-cluster-token in the IDs of members that have moved from etcd.
inline constexpr const char* kMovedToken = "moved from etcd";

/// Messages contain members as the rows that they have in the database.
raft::MemberCodec member_codec();

raft::ClusterConfig make_cluster_config(const Config& config);

/// A new member has to know the command version of the cluster before it stores anything. The response to
/// raft::PeerRequest::kFormats is this, followed by the list of members.
std::string encode_formats(std::uint32_t command_version);
/// Returns the command version in `response`, or nothing unless the sender is a member of `cluster` and has a
/// state.
std::optional<std::uint32_t> decode_formats(std::string_view response, std::uint64_t cluster);
/// Asks the peers in the settings for the command version of `cluster`, and returns the first valid answer.
std::optional<std::uint32_t> ask_for_formats(const raft::ClusterConfig& config, std::uint64_t cluster);

}  // namespace kv::member
