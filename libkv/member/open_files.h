// Divides the files that this process may open (RLIMIT_NOFILE) between the disk, other members and clients.
#pragma once

#include <cstddef>

namespace kv::member {

/// A member does not start with a lower limit: clients would soon find no room.
inline constexpr std::size_t kOpenFilesMin = 512;

/// For each kind of connection, the descriptor from which on its sockets are refused
/// (raft::ListenerOptions::descriptors_max). The disk has all descriptors above `peers` for itself, other
/// members have those above `monitoring`, and so on, even if clients try to open any number of connections.
struct DescriptorLimits {
  int clients = 0;
  int monitoring = 0;  ///< for --listen-metrics-urls
  int peers = 0;
};

/// Requires open_files_max >= kOpenFilesMin.
DescriptorLimits descriptor_limits(std::size_t open_files_max);

/// The same for the current limit of this process.
DescriptorLimits descriptor_limits();

}  // namespace kv::member
