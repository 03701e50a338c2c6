// Converts the configuration, and the limit of open files, to the options of libraft and libkv.
#pragma once

#include <functional>
#include <string_view>

#include "libkv/member/cluster_config.h"
#include "libkv/member/config.h"
#include "libkv/server/replica_server.h"
#include "libraft/disk/open_files.h"
#include "libraft/net/asio_transport.h"

namespace kv::member {

/// Changes the options of the parts of a member before they are opened. kvd adds its metrics and monitors
/// here, and the simulator its small limits and its checks.
struct Adjustments {
  std::function<void(raft::LogOptions&)> log = [](auto&) {};
  std::function<void(KvStateMachineOptions&)> state = [](auto&) {};
  std::function<void(ReplicaServerOptions&, ReplicaServerParts&)> server = [](auto&, auto&) {};
};

kv::ReplicaServerOptions server_options(const Config& config, const MemberList& member_list,
                                        const raft::OwnPeerUrls& peer_urls);

/// Adds the name of the option to an error about an address that cannot be used.
raft::Error with_option_name(std::string_view option, raft::Error error);

/// kvd does not start with a lower limit: clients would soon find no room.
inline constexpr std::size_t kOpenFilesMin = 512;

/// For each kind of connection, the descriptor from which on its sockets are refused
/// (raft::ListenerOptions::descriptors_max). The disk has all descriptors above `peers` for itself, other
/// members have those above `monitoring`, and so on, even if clients try to open any number of connections.
struct DescriptorLimits {
  int clients = 0;
  int monitoring = 0;  ///< for --listen-metrics-urls
  int peers = 0;
};

/// Below kOpenFilesMin, all shares shrink in proportion.
DescriptorLimits descriptor_limits(std::size_t open_files_max = raft::open_files_limit().now);

}  // namespace kv::member
