// The clusters, machines and files of a simulated backup service, as they really are.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <list>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "tests/sim/backups/scheduler.h"
#include "tools/backups/service/steps/host.h"

namespace sim::backups {

using kv::backup::Catalog;
using kv::backup::History;

inline constexpr const char* kDataDir = "/data";
inline constexpr const char* kBackupDir = "/backup";
inline constexpr const char* kArchiveDir = "/backup/log";

/// The sizes on a disk that the backups share with their member, which refuses writes below its reserve.
inline constexpr std::uint64_t kEntryBytes = 16U << 10U;
inline constexpr std::uint64_t kBackupBytes = 16U << 20U;
inline constexpr std::uint64_t kReserveBytes = 24U << 20U;

/// A committed entry, which also stands for the state after it.
struct Write {
  raft::Entry entry;
  kv::backup::Mark mark;
  const Write* parent = nullptr;
  Time acknowledged = 0;  ///< by a clock that is right
  Time superseded = kNever;
};

struct Cluster {
  std::uint64_t id = 0;
  std::int64_t first_revision = 0;
  std::vector<Write*> log;  ///< from index 1
  std::uint64_t term = 1;
  std::uint64_t saved = 1;  ///< no backup has a later entry of this log
  Time leader_ahead = 0;

  /// The last entry that was acknowledged before this time.
  [[nodiscard]] std::uint64_t index_at(Time time) const;
};

struct Machine;

/// In a directory of backups, or on the remote.
struct File {
  Catalog listed;                    ///< what its name or its header says
  std::vector<const Write*> writes;  ///< of a backup, only the last one
  kv::backup::FileState state;
  Time created = 0;  ///< only on the remote
  Time lost = 0;
  std::uint64_t damaged_until = 0;      ///< the writes up to this index cannot be read
  std::set<const Machine*> noticed_by;  ///< that have noted the damage
  std::map<const Machine*, int> tests_survived;
  const Machine* chooser = nullptr;  ///< that has sent this marker of its retention
  std::uint64_t chosen_days = 0;     ///< its KEEP_DAYS at that time

  [[nodiscard]] bool is_backup() const { return !listed.backups.empty(); }
  [[nodiscard]] bool is_piece() const { return !listed.pieces.empty(); }
  /// Only for those two kinds.
  [[nodiscard]] History history() const;
};
/// By their paths.
using Files = std::map<std::string, File>;

struct Note {
  std::vector<std::uint64_t> numbers;
  Time written = 0;
};

/// The content of BACKUP_DIR.
struct Folder {
  std::uint64_t inode = 1;
  Files files;
  std::map<std::uint64_t, std::uint64_t> set_aside;  ///< the number of histories, for each cluster
  std::map<std::pair<History, std::uint64_t>, kv::backup::Confirmed> confirmations;
  std::map<std::pair<History, Time>, kv::backup::ClockFault> clock_faults;
  std::map<std::string, Note> notes;
  std::set<std::string> checksums;  ///< the names of the files that were sent from here

  [[nodiscard]] History current(std::uint64_t cluster) const;
  [[nodiscard]] std::uint64_t bytes() const;
};

/// What the service sees of a data directory.
struct Member {
  Cluster* cluster = nullptr;
  std::uint64_t id = 0;
  std::uint64_t base = 0;    ///< the log has the entries after this one
  std::uint64_t commit = 0;  ///< as far as it is stored
  bool is_asked = false;
  std::optional<kv::Confirmation> answer;
  kv::ArchiverReports reports;
  Time reported = 0;
  std::optional<kv::backup::ServiceRecord> service;
};

struct Machine {
  struct Faults {
    Time clock_error = 0;  ///< wraps around if the clock is behind
    bool is_cut_off = false;
    bool is_disk_full = false;
    bool is_unmounted = false;
    std::optional<std::uint64_t> shared_bytes;  ///< the backups and the member's free space have only so many
  };

  std::string name;
  tools::BackupSettings settings;
  Member member;
  Folder folder;
  Faults faults;
  const void* uploader = nullptr;      ///< that has the turn
  std::multiset<std::string> sending;  ///< the names of the uploads that are under way
};

struct RemoteFaults {
  Time delay = 0;         ///< the most that a request takes longer
  Time listed_after = 0;  ///< the age from which a file is listed
  unsigned failing_percent = 0;
  bool hangs = false;
  bool listing_hangs = false;
  bool backups_hang = false;  ///< in the middle of their uploads
  bool refuses_deletion = false;
  std::uint64_t quota = std::numeric_limits<std::uint64_t>::max();  ///< in bytes

  bool operator==(const RemoteFaults&) const = default;
};

struct World {
  explicit World(unsigned seed) : random(seed) {}

  [[nodiscard]] Time now() const { return scheduler.now(); }
  [[nodiscard]] Time clock(const Machine& machine) const { return now() + machine.faults.clock_error; }
  std::uint64_t below(std::uint64_t limit) { return random() % limit; }
  bool one_in(std::uint64_t count) { return below(count) == 0; }

  void write(Cluster& cluster);
  /// Adds a file to the remote. It is incomplete unless its name has this size.
  File& store(const std::string& name, std::uint64_t bytes, std::vector<const Write*> content);
  [[nodiscard]] std::uint64_t remote_bytes() const;
  /// Counts an event, and prints it if KVD_SIM_TRACE is set.
  void event(const std::string& who, const std::string& kind, const std::string& detail = "");
  /// Gives the service the time that it has to raise the alarm.
  void surprise() {
    surprised = now();
    ++changes;
    deleted_backups.clear();
  }
  /// Lets the hours between two episodes pass. Each machine lists the remote in each episode.
  void begin_episode(Time pause);
  /// Until when the last surprise excuses a false promise.
  [[nodiscard]] Time excused_until(bool is_remote) const;
  void note_loss(const std::string& path, const File& file) { (just_lost[path] = file).lost = now(); }
  void fail(const std::string& reason);

  std::mt19937_64 random;
  Scheduler scheduler;
  std::deque<Write> writes;
  std::deque<Cluster> clusters;
  std::list<Machine> machines;
  Files remote;
  RemoteFaults remote_faults;
  Files just_lost;  ///< by accident, in this episode
  /// How often the services have deleted each backup on the remote and sent it again, since the last surprise
  /// or pause. The key is the beginning of its name.
  std::map<std::string, int> deleted_backups;
  Time last_episode_ended = 0;
  Time listed_by_all = 0;  ///< all machines know the files that the remote had at this time
  bool had_slow_clock = false;
  Time surprised = 0;
  Time slow_until = 0;        ///< when the remote was last slow
  std::uint64_t changes = 0;  ///< of any backup or piece
  std::map<std::string, int> counts;
  std::string failure;
};

/// Returns what a reader finds in a directory of backups. `sees_damage` is asked for each segment.
Catalog read_folder(const World& world, const Machine& machine,
                    const std::function<bool(const std::string&, const File&)>& sees_damage = {});
/// Has the files that were created up to `created`.
Catalog list_remote(const World& world, Time now, Time created = kNever);

}  // namespace sim::backups
