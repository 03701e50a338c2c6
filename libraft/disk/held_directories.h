// A member opens its directories once, and finds its files relative to them. A mount, a rename or a chdir()
// therefore cannot divide its files between two places.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "libraft/base/ownership.h"
#include "libraft/export.h"

namespace raft {

class DescriptorWait;

/// A file, as openat() and its relatives need it.
struct RAFT_EXPORT FilePlace {
  /// A file that is found by its path alone.
  explicit FilePlace(const std::string& whole_path);
  FilePlace(std::string whole_path, int held, std::string relative);

  [[nodiscard]] FilePlace parent() const;
  /// Of a file that is created here.
  [[nodiscard]] Owner owner() const;

  std::string path;  ///< for messages
  int directory;
  std::string name;                      ///< relative to `directory`
  const DescriptorWait* wait = nullptr;  ///< of the Env that opens it
};

/// Each directory is opened when it is first needed after its creation. One may contain another. Thread-safe.
class HeldDirectories {
 public:
  explicit HeldDirectories(std::vector<std::string> paths);
  ~HeldDirectories();
  HeldDirectories(const HeldDirectories&) = delete;
  HeldDirectories& operator=(const HeldDirectories&) = delete;
  HeldDirectories(HeldDirectories&&) = delete;
  HeldDirectories& operator=(HeldDirectories&&) = delete;

  /// Paths are compared as text. The result is valid as long as this object.
  [[nodiscard]] FilePlace find(const std::string& path);

 private:
  struct Held {
    std::string path;
    std::atomic<int> descriptor = -1;
  };

  std::deque<Held> held_;  // the longest path first
};

}  // namespace raft
