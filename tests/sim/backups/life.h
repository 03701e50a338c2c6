// Weeks or months in the life of a backup service (../README.md#backups).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <vector>

#include "tests/sim/backups/service.h"

namespace sim::backups {

/// Runs the services of a world through episodes with random accidents, and checks them meanwhile.
class Life {
 public:
  struct Accident {
    const char* name;
    std::function<void(Life&, Service&)> apply;
  };
  static const std::vector<Accident>& accidents();

  explicit Life(unsigned seed, bool has_one_member = false);
  Life(const Life&) = delete;
  Life& operator=(const Life&) = delete;

  /// Some hours pass, and then a few minutes are simulated in full.
  void run_episode();
  void run_for(Time duration);
  /// Only damage that cannot be repaired may keep a step failing.
  void check_steps_work();

  Machine& first_machine() { return services_.front().machine; }
  Cluster& first_cluster() { return *first_machine().member.cluster; }

  World world;

 protected:
  void add_machine(Cluster& cluster, std::uint64_t days);
  static void reconfigure(Service& service, const std::function<void(tools::BackupSettings&)>& change);
  void begin_episode(Time pause);
  /// Ends all faults. The service must then become complete, unless it names a file that is in its way.
  void recover();
  /// All members get older copies of their data directories, which have at least `kept` entries.
  void put_cluster_back(Cluster& cluster, std::uint64_t kept);

  tools::BackupSettings settings_{.data_dir = kDataDir,
                                  .backup_dir = kBackupDir,
                                  .remote = "s3:bucket",
                                  .encrypt_to = "age1key",
                                  .has_keep_days = true};
  std::list<Service> services_;  // the members, and then at most one rehearsal
  std::size_t members_ = 0;
  bool is_busy_ = true;

 private:
  template <class Visit>
  void for_members(const Visit& visit) {
    std::for_each_n(services_.begin(), members_, visit);
  }

  Cluster& add_cluster(std::int64_t revision);
  Cluster& add_restored_cluster();
  std::uint64_t draw_days();
  /// The report and the files are compared whenever one of them may have changed.
  bool step(Time limit);
  void run_steps(Time end);
  [[nodiscard]] std::string problems_of(const Machine& machine) const;
  void remove_copies_in(const std::string& message);
  void elect(Cluster& cluster);

  // The accidents use these (accidents.cc).

  /// Returns the end if the file is no backup and no piece.
  Files::iterator pick(Files& files);
  void lose_one_of(Files& files);
  void damage_one_of(Files& files);
  void lose_all(Files& files);
  void replace_folder(Machine& machine);
  /// As when a snapshot from the leader replaces the log.
  void skip_entries(Member& member);
  /// Retention is only safe against one wrong clock (kvsnap(1)).
  void set_clock(Machine& machine, Time error);
  void restore_cluster();
  /// A backup cannot prove that its entries were abandoned (libkv/backup/FORMAT.md). So the destinations get
  /// the last entry before, and keep it until the service has seen it.
  void put_cluster_behind_backups(Cluster& cluster);
  void rehearse();
  void change_key();
  void change_retention(Service& service);
  /// The file keeps its name, which is not one of a remote.
  void copy_to_remote(Machine& machine);
  /// The single commands take the place of the service.
  void work_by_hand(Service& service);
  void maintain_by_hand(Service& service);

  std::vector<const Accident*> possible_;
  bool had_wrong_clock_ = false;
};

}  // namespace sim::backups
