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

/// What a new member has to know of its cluster before it stores anything.
struct Formats {
  std::uint32_t command_version = 0;
  bool keeps_history = false;  ///< see Config::compacts_by_default
};

inline constexpr std::string_view kFormatsRequest = "\x04";
/// The response is this, followed by the list of members.
std::string encode_formats(const Formats& formats);
/// Returns nothing unless the sender of `response` is a member of `cluster` and has a state.
std::optional<Formats> decode_formats(std::string_view response, std::uint64_t cluster);
/// Asks the peers in the settings, and returns the first valid answer of a member of `cluster`.
std::optional<Formats> ask_for_formats(const raft::ClusterConfig& config, std::uint64_t cluster);

}  // namespace kv::member
