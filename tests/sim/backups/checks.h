// Compares what the backup service says and deletes with what really can be restored.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/backups/world.h"

namespace sim::backups {

/// The report as the member's metrics have it.
kv::backup::Report report_of(const World& world, const Machine& machine);

/// What kvsnap status finds wrong with the directory of a machine.
kv::backup::StatusProblem status_problem(World& world, Machine& machine);

/// Returns the state that a restore gives from these files, or null. With a `witness`, only the damage counts
/// that this machine has noted.
const Write* restore(const Catalog& catalog, const Files& files, const kv::backup::WantedState& wanted,
                     const Machine* witness);

/// A destination that the report calls current must restore all writes up to the time in the report. If
/// kvsnap status succeeds, both must restore all writes that are older than MAX_LOSS.
class PromiseCheck {
 public:
  PromiseCheck(World& world, Machine& machine) : world_(world), machine_(machine) {}

  void run();
  /// The service has stopped without a warning, so both destinations must restore all writes up to the time
  /// at which it was asked to.
  void check_stop(Time asked);

 private:
  struct Proof {
    std::uint64_t changes = 0;  // of the world, when it was made
    std::uint64_t index = 0;
  };
  void check(bool is_remote, Time until, Proof& proof);
  [[nodiscard]] std::uint64_t restorable_index(bool is_remote) const;

  World& world_;
  Machine& machine_;
  Proof archive_;
  Proof remote_;
};

/// Deletes files for the service of `machine`. No state of the kept days may be lost by that.
/// On the remote, these are the days of every machine whose marker it can know.
/// It has last looked at the others at the time `checked`.
void delete_checked(World& world, const Machine& machine, Files& files, const std::vector<std::string>& paths,
                    Time checked);

/// Called when a backup has been uploaded. The services must not delete and send it again and again.
void count_sent_backup(World& world, const Machine& machine, const std::string& name);

/// The backups must leave the member its reserve.
void check_reserve(World& world, const Machine& machine);

/// The remote must have a marker with the retention of this machine.
void check_retention_is_recorded(World& world, const Machine& machine);

/// has_gone_back() must be true of exactly those files whose last entry the cluster has abandoned.
void check_branches(World& world, const Cluster& cluster, const Files& files);

/// Called when a test of the remote has succeeded. Damage must not escape many of them.
void count_passed_test(World& world, const Machine& machine);

}  // namespace sim::backups
