#include "tests/crash/log_under_test.h"

#include <algorithm>

namespace crash {
namespace {

using raft::testing::difference;
using raft::testing::LogOnDisk;

constexpr std::uint64_t kContinuedSteps = 4;

/// After an error, the FailStopEnv must have reported it, and writes must fail. Returns what is wrong; empty
/// if nothing is.
std::string check_writes_fail(LogOnDisk& log) {
  if (!log.failed()) return "an error was not remembered";
  if (!log.is_open()) return {};
  const raft::LogBatch vote{.hard_state = raft::HardState{raft::Term(999), raft::NodeId(9)}};
  return log.run(vote) ? "a write after an error succeeded" : "";
}

}  // namespace

LogUnderTest::LogUnderTest(std::uint64_t seed, int steps, std::size_t payload_bytes_max,
                           std::uint64_t segments_from)
    : script_(raft::testing::make_script(seed, steps, payload_bytes_max)), segments_from_(segments_from) {
  models_.emplace_back();
  for (const auto& step : script_) {
    models_.push_back(models_.back());
    models_.back().apply(step);
  }
}

std::string LogUnderTest::run(FaultEnv& disk, ProgressLog& progress_log) {
  LogOnDisk log(disk);
  for (std::uint64_t done = 0; done < script_.size(); ++done) {
    const bool reopens = done == 0 || done == segments_from_ || done == script_.size() / 2;
    if (reopens && !(done < segments_from_ ? log.open_as_older_release() : log.open()))
      return check_writes_fail(log);
    progress_log.record({.durable = done, .requested = done + 1});
    if (!log.run(script_[done])) return check_writes_fail(log);
  }
  progress_log.record({.durable = script_.size(), .requested = script_.size()});
  return {};
}

RecoveryResult LogUnderTest::recover(FaultEnv& disk, const Progress& progress, Depth depth) {
  std::string differs;
  {
    LogOnDisk log(disk);
    if (const auto opened = log.open(); !opened) return {.fault = opened.error().text(), .refused = true};
    for (std::uint64_t state = progress.durable; state <= progress.requested; ++state) {
      const std::string difference_here = difference(log.store(), models_[state]);
      if (difference_here.empty()) {
        log.close();
        return {.fault = depth == Depth::kContinueWorkload ? continue_workload(disk, state) : "",
                .state = state};
      }
      differs += "; not state " + std::to_string(state) + ": " + difference_here;
    }
  }
  return {.fault = differs};
}

std::string LogUnderTest::continue_workload(FaultEnv& disk, std::uint64_t from) const {
  LogOnDisk log(disk);
  if (const auto opened = log.open(); !opened) return "opening again: " + opened.error().text();
  const std::uint64_t end = std::min<std::uint64_t>(script_.size(), from + kContinuedSteps);
  for (std::uint64_t step = from; step < end; ++step) {
    if (const auto done = log.run(script_[step]); !done)
      return "continuing the workload: " + done.error().text();
  }
  if (const auto opened = log.open(); !opened)
    return "after continuing the workload: " + opened.error().text();
  const std::string differs = difference(log.store(), models_[end]);
  return differs.empty() ? "" : "after continuing the workload: " + differs;
}

}  // namespace crash
