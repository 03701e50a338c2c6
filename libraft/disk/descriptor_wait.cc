#include "libraft/disk/descriptor_wait.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "libraft/base/descriptors.h"

namespace raft {
namespace {

/// How often to look for a free file descriptor.
constexpr std::chrono::milliseconds kDescriptorPollInterval{10};

struct WaitBans {
  std::mutex mutex;
  std::vector<const NoDescriptorWaitIn*> all;
};

/// Never destroyed, as the destructor of another static object may stop a member.
WaitBans& wait_bans() {
  static auto* const bans = std::make_unique<WaitBans>().release();
  return *bans;
}

bool is_wait_forbidden(const std::string& path) {
  const std::lock_guard lock(wait_bans().mutex);
  return std::ranges::any_of(wait_bans().all, [&](const auto* ban) { return ban->covers(path); });
}

}  // namespace

leveldb::Status with_descriptor(const std::string& path, const std::function<leveldb::Status()>& open) {
  if (const auto usable = NoDescriptorWait::check(); !usable)
    return leveldb::Status::IOError(usable.error().text());
  const auto began = std::chrono::steady_clock::now();
  for (;;) {
    leveldb::Status status = open();
    if (!status.IsIOError() || !names_lack_of_descriptors(status.ToString())) return status;
    if (std::chrono::steady_clock::now() >= began + descriptor_wait() || is_wait_forbidden(path)) {
      note_if_lack_of_descriptors(status.ToString());
      return status;
    }
    std::this_thread::sleep_for(kDescriptorPollInterval);
  }
}

NoDescriptorWaitIn::NoDescriptorWaitIn(std::vector<std::string> directories)
    : directories_(std::move(directories)) {
  const std::lock_guard lock(wait_bans().mutex);
  wait_bans().all.push_back(this);
}

NoDescriptorWaitIn::~NoDescriptorWaitIn() {
  const std::lock_guard lock(wait_bans().mutex);
  std::erase(wait_bans().all, this);
}

bool NoDescriptorWaitIn::covers(const std::string& path) const {
  return std::ranges::any_of(directories_, [&](const std::string& directory) {
    const std::string prefix = directory.substr(0, directory.find_last_not_of('/') + 1) + "/";
    return !directory.empty() && (path + "/").starts_with(prefix);
  });
}

}  // namespace raft
