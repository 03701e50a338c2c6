// A process on a simulated machine, as the steps of the backup service see it.
#pragma once

#include <memory>
#include <string>

#include "tests/sim/backups/world.h"

namespace sim::backups {

/// What the parts of a host share.
struct Process {
  World& world;
  Machine& machine;

  /// Others run meanwhile, and the process may crash.
  void pause(Time most) const { world.scheduler.sleep_until(world.now() + 1 + world.below(most)); }
  [[nodiscard]] Time clock() const { return world.clock(machine); }
  [[nodiscard]] tools::Outcome<void> check_mounted() const;
  /// Precedes each change to the directory of backups.
  [[nodiscard]] tools::Outcome<void> begin_write() const;
  /// Asks tools::RoomCheck whether so many bytes may be written there.
  [[nodiscard]] tools::Outcome<void> check_room(std::uint64_t bytes, bool is_archive = false) const;
};

/// Its address identifies the process to the scheduler.
std::unique_ptr<tools::BackupHost> make_host(const Process& process);

// Its parts.
std::unique_ptr<tools::SourceMember> make_member(const Process& process);
std::unique_ptr<tools::BackupFolder> make_folder(const Process& process);
std::unique_ptr<tools::ClusterArchive> make_archive(const Process& process, std::uint64_t cluster);
std::unique_ptr<tools::NoteFiles> make_notes(const Process& process);
std::unique_ptr<tools::RemoteCopy> make_remote(const Process& process);

}  // namespace sim::backups
