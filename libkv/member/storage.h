// The log and the state of a member, in a data directory that belongs to it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "libkv/machine/state_machine.h"
#include "libkv/member/cluster_config.h"
#include "libkv/member/config.h"
#include "libkv/member/node_options.h"
#include "libraft/disk/descriptor_wait.h"
#include "libraft/lifecycle/repairs.h"
#include "libraft/log/log_store.h"

namespace kv::member {

class Storage {
 public:
  /// Claims the data directory for the member in `list`, checks that all parts are there and belong to it,
  /// and opens both databases. `step` receives the progress. `repairs` and `wait` may be null.
  /// Errors: kMismatch, kCorruption (a part is missing or damaged), and those of the disk.
  static raft::Result<std::unique_ptr<Storage>> open(
      const Config& config, const MemberList& list, const Adjustments& adjust, const raft::LogSink& log,
      const std::function<void(const std::string&)>& step, raft::Repairs* repairs = nullptr,
      std::shared_ptr<const raft::DescriptorWait> wait = nullptr);

  [[nodiscard]] raft::LogStore& log() const { return *log_; }
  [[nodiscard]] KvStateMachine& machine() const { return *machine_; }
  /// How much of a snapshot has arrived; 0 if none is being received. Thread-safe.
  [[nodiscard]] std::uint64_t received_bytes() const {
    return received_bytes_.load(std::memory_order_relaxed);
  }

  /// Reads the files that say whose `member` is, and the whole Raft log, which must reach the entry
  /// `applied`. The member may write meanwhile. Thread-safe.
  raft::Result<void> verify_log(const MemberFiles& member, raft::Index applied);
  /// Also checks that the databases in `state` have all their files.
  raft::Result<void> verify_files(const MemberFiles& member, const std::vector<std::string>& state,
                                  raft::Index applied);
  /// The part to which a failure belongs: the log, if a read or a write of it has failed, or if the last
  /// check has found it damaged. Thread-safe.
  [[nodiscard]] raft::DamagedPart failed_part() const {
    return has_log_failed_ || is_log_damaged_ ? raft::DamagedPart::kLog : raft::DamagedPart::kState;
  }

 private:
  [[nodiscard]] std::unique_ptr<leveldb::Env> checking_env() const;

  leveldb::Env* disk_ = nullptr;  // see Environment
  std::atomic<bool> has_log_failed_ = false;
  std::atomic<bool> is_log_damaged_ = false;
  std::atomic<std::uint64_t> received_bytes_ = 0;
  std::unique_ptr<leveldb::Env> env_;
  std::unique_ptr<raft::LogStore> log_;
  std::unique_ptr<KvStateMachine> machine_;
};

}  // namespace kv::member
