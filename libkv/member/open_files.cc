#include "libkv/member/open_files.h"

#include <algorithm>
#include <limits>

#include "libraft/disk/open_files.h"

namespace kv::member {
namespace {

constexpr std::size_t kMonitoringFiles = 16;
constexpr std::size_t kPeerFilesMin = 32;
/// Enough for the maximum number of connections from other members, and for those to them.
constexpr std::size_t kPeerFilesMax = 512;
constexpr std::size_t kPeerShare = 16;

}  // namespace

DescriptorLimits descriptor_limits(std::size_t open_files_max) {
  const std::size_t all = std::min<std::size_t>(open_files_max, std::numeric_limits<int>::max());
  const std::size_t peers = all - raft::disk_files_max(all);
  const std::size_t monitoring = peers - std::clamp(all / kPeerShare, kPeerFilesMin, kPeerFilesMax);
  return {.clients = static_cast<int>(monitoring - kMonitoringFiles),
          .monitoring = static_cast<int>(monitoring),
          .peers = static_cast<int>(peers)};
}

DescriptorLimits descriptor_limits() {
  return descriptor_limits(raft::open_files_limit().now);
}

}  // namespace kv::member
