// The state machine, tested by the sweeps.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/crash/database_under_test.h"
#include "tests/crash/state_script.h"

namespace crash {

/// Options for a state machine with the smallest buffers, so that log files are rotated.
kv::KvStateMachineOptions state_options(leveldb::Env& env, raft::Index log_base);

/// Returns everything that can be read from a state machine as text: keys with their history, members,
/// leases, users, roles and configuration.
std::string dump_content(const kv::KvStateMachine& machine);

/// State n is the state after entry n.
class StateMachineUnderTest final : public DatabaseUnderTest {
 public:
  /// Runs the script once on a disk without faults, to learn the expected states, and compares the keys with
  /// those of the script.
  StateMachineUnderTest(std::uint64_t seed, int steps, std::size_t value_bytes_max,
                        StateLayout layout = StateLayout::kOneDatabase);

  /// The difference found by the constructor; empty if there was none.
  [[nodiscard]] const std::string& model_difference() const { return model_difference_; }

  std::string run(FaultEnv& disk, ProgressLog& progress_log) override;
  RecoveryResult recover(FaultEnv& disk, const Progress& progress, Depth depth) override;

 private:
  void record_expected_state(const kv::KvStateMachine& machine);
  raft::Result<void> take(kv::KvStateMachine& machine, const StateStep& step, Progress& progress,
                          ProgressLog& progress_log) const;
  raft::Result<void> install(kv::KvStateMachine& machine, raft::Index last, Progress& progress,
                             ProgressLog& progress_log) const;
  std::string continue_workload(kv::KvStateMachine& machine, std::uint64_t from) const;
  std::string compare(const kv::KvStateMachine& machine, std::uint64_t state) const;

  StateScript script_;
  std::map<std::uint64_t, std::uint64_t> states_;              ///< checksums of the expected states
  std::map<raft::Index, std::vector<std::string>> snapshots_;  ///< the snapshots that are installed
  std::string model_difference_;
};

}  // namespace crash
