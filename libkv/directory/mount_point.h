// Recognises mount points, which cannot be renamed.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>

#include <cstdint>
#include <string>

namespace kv {

/// Follows links. Before Linux 5.8, it overlooks a bind mount within one file system.
inline bool is_mount_point(const std::string& path) {
  constexpr std::uint64_t kMountRoot = 0x2000;  // STATX_ATTR_MOUNT_ROOT, which older headers lack
  struct statx found{};
  if (::statx(AT_FDCWD, path.c_str(), 0, 0, &found) != 0) return false;
  if ((found.stx_attributes_mask & kMountRoot) != 0) return (found.stx_attributes & kMountRoot) != 0;
  struct statx parent{};
  return ::statx(AT_FDCWD, (path + "/..").c_str(), 0, 0, &parent) == 0 &&
         (parent.stx_dev_major != found.stx_dev_major || parent.stx_dev_minor != found.stx_dev_minor);
}

}  // namespace kv
