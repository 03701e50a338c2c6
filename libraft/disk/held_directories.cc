#include "libraft/disk/held_directories.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <utility>

namespace raft {
namespace {

std::string above(const std::string& path) {
  const std::string parent = std::filesystem::path(path).parent_path().string();
  return parent.empty() ? "." : parent;
}

}  // namespace

FilePlace::FilePlace(const std::string& whole_path) : FilePlace(whole_path, AT_FDCWD, whole_path) {}

FilePlace::FilePlace(std::string whole_path, int held, std::string relative)
    : path(std::move(whole_path)), directory(held), name(std::move(relative)) {}

FilePlace FilePlace::parent() const {
  FilePlace result = *this;
  result.path = above(path);
  result.name = above(name);
  return result;
}

Owner FilePlace::owner() const {
  return directory == AT_FDCWD ? Owner::kCaller : Owner::kOfDirectory;
}

HeldDirectories::HeldDirectories(std::vector<std::string> paths) {
  for (std::string& path : paths) path.resize(path.find_last_not_of('/') + 1);
  std::ranges::sort(paths, std::greater(), &std::string::size);
  for (std::string& path : paths) {
    if (!path.empty()) held_.emplace_back().path = std::move(path);
  }
}

HeldDirectories::~HeldDirectories() {
  for (const Held& held : held_) {
    if (held.descriptor >= 0) ::close(held.descriptor);
  }
}

FilePlace HeldDirectories::find(const std::string& path) {
  for (Held& held : held_) {
    if (!path.starts_with(held.path) || (path.size() > held.path.size() && path[held.path.size()] != '/'))
      continue;
    if (int none = -1; held.descriptor == none) {
      const int opened = ::open(held.path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
      if (opened < 0) continue;
      if (!held.descriptor.compare_exchange_strong(none, opened)) ::close(opened);
    }
    const std::size_t name = path.find_first_not_of('/', held.path.size());
    return {path, held.descriptor, name == std::string::npos ? "." : path.substr(name)};
  }
  return FilePlace(path);
}

}  // namespace raft
