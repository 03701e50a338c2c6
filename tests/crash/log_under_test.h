// The raft log, tested by the sweeps.
#pragma once

#include <vector>

#include "tests/crash/database_under_test.h"
#include "tests/support/log_script.h"

namespace crash {

/// The workload is a random script of appends, votes, replaced suffixes, truncations and installed snapshots.
/// State n is the log after n steps.
class LogUnderTest final : public DatabaseUnderTest {
 public:
  /// Before the step `segments_from`, an older release writes the log as a single database.
  LogUnderTest(std::uint64_t seed, int steps, std::size_t payload_bytes_max, std::uint64_t segments_from = 0);

  std::string run(FaultEnv& disk, ProgressLog& progress_log) override;
  RecoveryResult recover(FaultEnv& disk, const Progress& progress, Depth depth) override;

 private:
  std::string continue_workload(FaultEnv& disk, std::uint64_t from) const;

  std::vector<raft::testing::Step> script_;
  const std::uint64_t segments_from_;
  std::vector<raft::testing::Model> models_;  ///< the expected content in each state
};

}  // namespace crash
