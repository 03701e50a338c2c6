// The data directory of one member on a simulated disk, with the production code that opens it, and without a
// replica. The test writes the entries.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "libkv/member/storage.h"
#include "libraft/base/random.h"
#include "tests/sim/cluster/disk.h"

namespace sim {

using Names = std::vector<std::string>;
/// The contents of files, by their paths.
using Files = std::map<std::string, std::string>;

class LoneMember {
 public:
  static constexpr const char* kRoot = "/simulated/data";
  static constexpr const char* kSeparateLog = "/simulated/log";

  explicit LoneMember(std::uint64_t seed);
  ~LoneMember() { cut_power(); }
  LoneMember(const LoneMember&) = delete;
  LoneMember& operator=(const LoneMember&) = delete;
  LoneMember(LoneMember&&) = delete;
  LoneMember& operator=(LoneMember&&) = delete;

  /// Takes the steps of kvd up to the start of the replica, and applies the whole log.
  raft::Result<void> start();
  void stop();
  /// Ends the process, if there is one, and turns the disk on again.
  void cut_power();
  [[nodiscard]] bool is_running() const { return storage_ != nullptr; }

  // For a member that is running.
  void put(const std::string& key);
  void sync_state();
  void compact_log();
  [[nodiscard]] Names keys() const;
  [[nodiscard]] bool is_alone() const { return storage_->machine().members().size() == 1; }

  [[nodiscard]] kv::DataDirectory directory() const { return config.directory(); }
  /// Returns a file or a tree, with paths relative to it.
  [[nodiscard]] Files copy_of(const std::string& path) const;
  /// Puts such a copy in its place. An empty one deletes it.
  void replace(const std::string& path, const Files& copy);

  raft::Random random;
  Disk disk;
  kv::member::Config config;
  kv::Identity new_identity{.cluster = 1, .member = 1};  ///< for a start in an empty directory
  bool is_older_release = false;                         ///< it creates a flat directory, and converts none

 private:
  std::unique_ptr<kv::member::Storage> storage_;
  raft::Term term_;
};

}  // namespace sim
