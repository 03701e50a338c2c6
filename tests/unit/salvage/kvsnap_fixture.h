// The data directory of a member, in a temporary directory, for the tests of kvsnap.
#pragma once

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libkv/machine/state_machine.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"
#include "tests/support/data_directory.h"
#include "tests/support/temporary_directory.h"
#include "tools/backups/input.h"
#include "tools/backups/summary.h"

namespace tools::kvsnap {

/// A member that is the only one of its cluster.
class DataDirectory {
 public:
  explicit DataDirectory(std::string path) : path_(std::move(path)) {
    EXPECT_TRUE(kv::claim(kv::DataDirectory(path_), kIdentity));
    log_ = std::move(
        *raft::open_log_store({.env = env_.get(), .path = path_ + "/member/wal", .first_base = kFirst}));
    open();
  }

  /// Writes the operations to the log and applies them.
  void apply(const std::vector<kv::Operation>& operations) {
    std::vector<raft::Entry> entries;
    for (const kv::Operation& operation : operations) {
      last_ = last_.next();
      entries.push_back({.index = last_,
                         .term = raft::Term(1),
                         .type = raft::EntryType::kCommand,
                         .payload = std::make_shared<const std::string>(
                             kv::encode_command(raft::NodeId(1), last_.value(), operation))});
    }
    ASSERT_TRUE(log_->append({.hard_state = raft::HardState{raft::Term(1), {}}, .entries = entries}));
    const auto applied = machine_->apply(entries);
    ASSERT_TRUE(applied) << applied.error().text();
    for (const auto& one : *applied) ASSERT_TRUE(one.outcome.result);
  }
  /// Writes the rows so far to a table file.
  void reopen() {
    machine_.reset();
    open();
  }
  void close() {
    ASSERT_TRUE(machine_->sync());
    machine_.reset();
    log_.reset();
  }
  [[nodiscard]] kv::KvStateMachine& machine() { return *machine_; }
  [[nodiscard]] const std::string& path() const { return path_; }

  /// Returns a snapshot file as bytes.
  std::string snapshot() {
    const auto source = std::move(*machine_->open_snapshot());
    std::string all;
    for (;;) {
      const auto bytes = source->read(1U << 20U);
      EXPECT_TRUE(bytes) << bytes.error().text();
      if (!bytes || bytes->empty()) return all;
      all += *bytes;
    }
  }

 private:
  static constexpr kv::Identity kIdentity{.cluster = 0xc1, .member = 1};
  static constexpr raft::EntryId kFirst{raft::Index(1), raft::Term(1)};

  void open() {
    auto machine = kv::KvStateMachine::open(
        {.env = env_.get(),
         .path = path_ + "/member/snap/db/snap",
         .members = {{.id = raft::NodeId(1), .name = "a", .peer_urls = {"http://10.0.0.1:2380"}}},
         .cluster_id = kIdentity.cluster,
         .log_base = kFirst.index,
         .first = kFirst});
    ASSERT_TRUE(machine) << machine.error().text();
    machine_ = std::move(*machine);
  }

  const std::string path_;
  const std::unique_ptr<leveldb::Env> env_ = raft::make_posix_env({});
  std::unique_ptr<raft::LogStore> log_;
  std::unique_ptr<kv::KvStateMachine> machine_;
  raft::Index last_ = kFirst.index;
};

inline std::string read_bytes(const std::string& path) {
  std::string bytes(std::filesystem::file_size(path), '\0');
  EXPECT_TRUE(
      std::ifstream(path, std::ios::binary).read(bytes.data(), static_cast<std::streamsize>(bytes.size())));
  return bytes;
}
inline void write_bytes(const std::string& path, std::string_view bytes) {
  std::ofstream(path, std::ios::binary).write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
}

/// Returns the values of all keys in a snapshot or data directory.
inline std::map<std::string, std::string> keys_of(const std::string& path) {
  const auto input = open_input(path);
  if (!input) {
    ADD_FAILURE() << input.error().text;
    return {};
  }
  const auto keys = read_keys_at(**input, 0, {});
  if (!keys) {
    ADD_FAILURE() << keys.error().text;
    return {};
  }
  std::map<std::string, std::string> values;
  for (const auto& [key, live] : keys->index()) values.emplace(key, keys->value_of(live).value());
  return values;
}

}  // namespace tools::kvsnap
