#include "libraft/disk/held_directories.h"

#include <fcntl.h>

#include <algorithm>
#include <functional>
#include <utility>

namespace raft {

HeldDirectories::HeldDirectories(std::vector<std::string> paths) {
  for (std::string& path : paths) path.resize(path.find_last_not_of('/') + 1);
  std::ranges::sort(paths, std::greater(), &std::string::size);
  for (std::string& path : paths) {
    if (!path.empty()) held_.emplace_back().path = std::move(path);
  }
}

FilePlace HeldDirectories::find(const std::string& path) {
  for (Held& held : held_) {
    if (!path.starts_with(held.path) || (path.size() > held.path.size() && path[held.path.size()] != '/'))
      continue;
    if (int none = -1; held.descriptor == none) {
      Descriptor opened(::open(held.path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
      if (!opened) continue;
      if (held.descriptor.compare_exchange_strong(none, *opened)) held.owner = std::move(opened);
    }
    const std::size_t name = path.find_first_not_of('/', held.path.size());
    return {path, held.descriptor, name == std::string::npos ? "." : path.substr(name)};
  }
  return FilePlace(path);
}

}  // namespace raft
