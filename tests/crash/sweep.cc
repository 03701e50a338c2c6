#include "tests/crash/sweep.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <set>

#include "libraft/base/checksum.h"
#include "libraft/base/random.h"

namespace crash {
namespace {

using raft::Random;
using raft::testing::Loss;

/// What a crash does to data that was not synced.
struct CrashKind {
  const char* name;
  bool power;  ///< false: only the process was killed, and its data is still in the page cache
  Loss loss;
  std::size_t zeros;  ///< number of preallocated bytes after the data of each log file
};

constexpr std::array kCrashKinds = {
    CrashKind{"process killed", false, Loss::kNothing, 0},
    CrashKind{"nothing lost", true, Loss::kNothing, 0},
    CrashKind{"nothing lost, zeros behind", true, Loss::kNothing, 5'000},
    CrashKind{"everything lost", true, Loss::kEverything, 0},
    CrashKind{"everything lost, zeros behind", true, Loss::kEverything, 5'000},
    CrashKind{"torn at a byte", true, Loss::kSuffix, 0},
    CrashKind{"torn at a byte, zeros behind", true, Loss::kSuffix, 5'000},
    CrashKind{"torn at a sector", true, Loss::kSectorEnd, 0},
    CrashKind{"torn at a sector, zeros behind", true, Loss::kSectorEnd, 5'000},
    CrashKind{"sectors in any order", true, Loss::kSectors, 0},
    CrashKind{"sectors in any order, zeros behind", true, Loss::kSectors, 5'000},
};
/// Used after an error. They show whether data was treated as durable although writing it had failed.
constexpr std::array kCrashKindsAfterError = {kCrashKinds[0], kCrashKinds[3], kCrashKinds[6]};
constexpr std::uint64_t kContinueWorkloadEvery = 7;
/// If crashes are simulated during a recovery, the number of steps at which this is done.
constexpr std::uint64_t kNestedCrashes = 5;

void lose(FaultEnv& disk, const CrashKind& crash_kind, Random& random) {
  if (crash_kind.power) disk.power_on(crash_kind.loss, random, crash_kind.zeros);
}

/// Covers all that the result of a recovery depends on.
std::uint64_t checksum_of(const FaultEnv& disk, const Progress& progress) {
  const auto [durable, requested, log_base] = progress;
  std::uint64_t sum = 0;
  for (const std::uint64_t number : {durable, requested, log_base})
    sum = raft::checksum(std::to_string(number), sum);
  for (const auto& [path, state] : disk.current_state().files)
    sum = raft::checksum(state.file->bytes, raft::checksum(path, sum));
  return sum;
}

class Sweep {
 public:
  Sweep(DatabaseUnderTest& database, std::uint64_t seed) : database_(database), random_(seed) {}

  void crashes(std::uint64_t nested_every) {
    FaultEnv disk;
    disk.record_states();
    ProgressLog progress_log(disk);
    counts_.fault = database_.run(disk, progress_log);
    counts_.log_files = log_files(disk);
    for (std::uint64_t step = 0; ok() && step < disk.recorded_states().size(); step += sample_stride()) {
      ++counts_.operations;
      for (const CrashKind& crash_kind : kCrashKinds) {
        const std::string place = "crash before call " + std::to_string(step) + ", " + crash_kind.name;
        const bool nested = counts_.states % nested_every == 0;
        crash(disk.recorded_states()[step], crash_kind, {place, progress_log.before(step)}, nested);
        if (!ok()) return;
      }
    }
  }

  void failures(std::uint64_t stride) {
    const auto [steps, reads] = measure();
    for (std::uint64_t step = 0; ok() && step < steps; step += stride) {
      for (const char* error : {"Input/output error", "No space left on device"}) {
        if (ok())
          failure("call " + std::to_string(step) + ": " + error,
                  [&](FaultEnv& disk) { disk.fail_step(step, error); });
      }
    }
    for (std::uint64_t read = 0; ok() && read < reads; read += stride) {
      failure("read " + std::to_string(read), [&](FaultEnv& disk) { disk.fail_read(read); });
    }
  }

  SweepResults take() { return std::move(counts_); }

 private:
  struct Case {
    std::string place;
    Progress progress;
  };

  [[nodiscard]] bool ok() const { return counts_.fault.empty(); }

  static std::uint64_t log_files(const FaultEnv& disk) {
    std::set<std::string> seen;
    for (const FaultEnv::DiskState& state : disk.recorded_states()) {
      for (const auto& [path, file_state] : state.files) {
        if (path.ends_with(".log")) seen.insert(path);
      }
    }
    return seen.size();
  }

  /// Returns the number of steps and reads of the workload if nothing fails.
  std::pair<std::uint64_t, std::uint64_t> measure() {
    FaultEnv disk;
    ProgressLog progress_log(disk);
    counts_.fault = database_.run(disk, progress_log);
    return {disk.steps(), disk.reads()};
  }

  /// Many crashes leave the same files, for example if all data was synced. Recoveries are deterministic, so
  /// one that has passed is not repeated.
  void recover(FaultEnv& disk, const Case& at) {
    const auto depth = counts_.states++ % kContinueWorkloadEvery == 0
                           ? DatabaseUnderTest::Depth::kContinueWorkload
                           : DatabaseUnderTest::Depth::kOpen;
    const auto [known, is_new] = passed_.try_emplace(checksum_of(disk, at.progress), depth);
    if (!is_new && known->second >= depth) {
      ++counts_.repeated;
      return;
    }
    known->second = depth;
    const RecoveryResult found = database_.recover(disk, at.progress, depth);
    if (!found.fault.empty()) counts_.fault = at.place + ": " + found.fault;
  }

  void crash(const FaultEnv::DiskState& state, const CrashKind& crash_kind, const Case& at, bool nested) {
    FaultEnv disk;
    disk.restore_state(state);
    lose(disk, crash_kind, random_);
    if (!nested) {
      recover(disk, at);
      return;
    }
    Progress progress = at.progress;
    {
      const auto before = disk.current_state();
      disk.record_states();
      ++counts_.states;
      const RecoveryResult found = database_.recover(disk, progress, DatabaseUnderTest::Depth::kOpen);
      counts_.fault = found.fault.empty() ? "" : at.place + ": " + found.fault;
      // After a power failure, the disk does not change any more, so every recovery must find the same state.
      if (crash_kind.power) progress.durable = progress.requested = found.state;
      if (ok())
        recover_again(disk.current_state(),
                      {at.place + ", then after the recovery", settled(progress, found)});
    }
    const std::uint64_t count = disk.recorded_states().size();
    for (std::uint64_t i = 0; ok() && i < kNestedCrashes && count > 0; ++i) {
      const std::uint64_t step = random_.below(count);
      recover_again(disk.recorded_states()[step],
                    {at.place + ", then in recovery before call " + std::to_string(step), progress});
    }
  }

  /// Once a log has been opened, its content must remain, because other members may know it from then on.
  static Progress settled(Progress progress, const RecoveryResult& found) {
    progress.durable = progress.requested = found.state;
    return progress;
  }

  void recover_again(const FaultEnv::DiskState& state, const Case& at) {
    const CrashKind& crash_kind = kCrashKinds[random_.below(kCrashKinds.size())];
    FaultEnv disk;
    disk.restore_state(state);
    lose(disk, crash_kind, random_);
    ++counts_.nested;
    recover(disk, {at.place + ", " + crash_kind.name, at.progress});
  }

  template <class Inject>
  void failure(const std::string& place, Inject inject) {
    FaultEnv disk;
    ProgressLog progress_log(disk);
    inject(disk);
    if (const std::string fault = database_.run(disk, progress_log); !fault.empty()) {
      counts_.fault = place + ": " + fault;
      return;
    }
    ++counts_.failures;
    const auto left = disk.current_state();
    for (const CrashKind& crash_kind : kCrashKindsAfterError) {
      FaultEnv next;
      next.restore_state(left);
      lose(next, crash_kind, random_);
      if (ok()) recover(next, {place + ", " + crash_kind.name, progress_log.last()});
    }
  }

  DatabaseUnderTest& database_;
  Random random_;
  SweepResults counts_;
  std::map<std::uint64_t, DatabaseUnderTest::Depth> passed_;  // by checksum_of()
};

}  // namespace

Progress ProgressLog::before(std::uint64_t step) const {
  Progress progress;
  for (const auto& [at, made] : entries_) {
    if (at > step) break;
    progress = made;
  }
  return progress;
}

std::uint64_t sample_stride() {
  const char* const given = std::getenv("KVD_SWEEP_STRIDE");
  return given == nullptr ? 1 : std::max(1, std::atoi(given));
}

SweepResults sweep_crashes(DatabaseUnderTest& database, std::uint64_t seed, std::uint64_t nested_every) {
  Sweep sweep(database, seed);
  sweep.crashes(nested_every);
  return sweep.take();
}

SweepResults sweep_failures(DatabaseUnderTest& database, std::uint64_t seed, std::uint64_t stride) {
  Sweep sweep(database, seed);
  sweep.failures(stride * sample_stride());
  return sweep.take();
}

}  // namespace crash
