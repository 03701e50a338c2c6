// A member opens its directories once, and finds its files relative to them. A mount, a rename or a chdir()
// therefore cannot divide its files between two places.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "libraft/base/descriptor.h"
#include "libraft/base/file_place.h"

namespace raft {

/// Each directory is opened when it is first needed after its creation. One may contain another. Thread-safe.
class HeldDirectories {
 public:
  explicit HeldDirectories(std::vector<std::string> paths);

  /// Paths are compared as text. The result is valid as long as this object.
  [[nodiscard]] FilePlace find(const std::string& path);

 private:
  struct Held {
    std::string path;
    std::atomic<int> descriptor = -1;
    Descriptor owner;  // set once, by the thread that has set `descriptor`
  };

  std::deque<Held> held_;  // the longest path first
};

}  // namespace raft
