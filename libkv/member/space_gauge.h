// Measures the space on one disk of a member again and again.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "libraft/disk/budget.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/space.h"

namespace kv::member {

/// The free space is always current. The reserve follows from a listing of all files, which is repeated less
/// often while far more than the reserve is free. Thread: one at a time.
class SpaceGauge {
 public:
  static constexpr std::chrono::seconds kListingInterval{5};

  explicit SpaceGauge(std::string path) : path_(std::move(path)) {}

  /// Like raft::disk_space().
  std::optional<raft::DiskSpace> measure(const raft::DiskOptions& options,
                                         std::chrono::steady_clock::time_point now) {
    if (listed_ && now < next_listing_) {
      const auto space = raft::refresh_free_space(path_, *listed_);
      if (space && space->free >= space->required + raft::budget::kPlentyBytes) return space;
    }
    next_listing_ = now + kListingInterval;
    listed_ = raft::disk_space(path_, options);
    return listed_;
  }

 private:
  std::string path_;
  std::optional<raft::DiskSpace> listed_;
  std::chrono::steady_clock::time_point next_listing_;
};

}  // namespace kv::member
