#include "libkv/member/change_waiter.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <filesystem>
#include <system_error>
#include <tuple>

#include "libraft/base/system_error.h"

namespace kv::member {

raft::Result<void> ChangeWaiter::open() {
  wakeups_.reset(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (wakeups_) return {};
  return raft::fail(raft::socket_error("event loop", {errno, std::generic_category()}));
}

bool ChangeWaiter::watch(const std::vector<std::string>& directories) {
  if (!changes_) changes_.reset(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
  const auto add = [this](const std::filesystem::path& path, std::uint32_t events) {
    return ::inotify_add_watch(*changes_, path.c_str(), events | IN_MOVE_SELF | IN_MASK_ADD) >= 0;
  };
  return changes_ && std::ranges::all_of(directories, [&](const std::filesystem::path& directory) {
           // A member need not have the permission to read these.
           for (auto above = directory.parent_path(); above.has_relative_path(); above = above.parent_path())
             add(above, 0);
           return add(directory, IN_CREATE | IN_CLOSE_WRITE | IN_MOVE | IN_DELETE) || errno == ENOENT;
         });
}

void ChangeWaiter::wait(std::chrono::milliseconds limit, int descriptor) const {
  std::array<pollfd, 3> sources{{{*wakeups_, POLLIN, 0}, {*changes_, POLLIN, 0}, {descriptor, POLLIN, 0}}};
  ::poll(sources.data(), sources.size(),
         static_cast<int>(std::clamp<std::int64_t>(limit.count(), 0, INT_MAX)));
  std::array<char, 4096> events{};
  for (const pollfd& own : {sources[0], sources[1]}) {
    if (own.revents != 0) std::ignore = ::read(own.fd, events.data(), events.size());
  }
}

void ChangeWaiter::wake() const {
  ::eventfd_write(*wakeups_, 1);
}

}  // namespace kv::member
