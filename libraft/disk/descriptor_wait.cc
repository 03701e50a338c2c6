#include "libraft/disk/descriptor_wait.h"

#include <chrono>
#include <thread>

#include "libraft/base/descriptors.h"
#include "libraft/disk/database.h"

namespace raft {
namespace {

/// How often to look for a free file descriptor.
constexpr std::chrono::milliseconds kDescriptorPollInterval{10};

}  // namespace

leveldb::Status DescriptorWait::repeat(const DescriptorWait* wait,
                                       const std::function<leveldb::Status()>& open) {
  const auto limit = std::chrono::steady_clock::now() + descriptor_wait();
  for (;; std::this_thread::sleep_for(kDescriptorPollInterval)) {
    leveldb::Status status = open();
    if (cause_of(status) != Cause::kNoDescriptor || wait == nullptr || wait->suspensions_ > 0 ||
        std::chrono::steady_clock::now() >= limit)
      return status;
  }
}

}  // namespace raft
