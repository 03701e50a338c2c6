// An in-memory Env for tests, which simulates disk errors, full disks and power failures.
#pragma once

#include <leveldb/env.h>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/random.h"

namespace raft::testing {

/// What a power failure does to data that was written but not synced.
enum class Loss {
  kEverything,  ///< all of it is lost
  kSuffix,      ///< a random part at the end is lost
  kSectors,     ///< random sectors of 512 bytes are lost and read as zeros
  kNothing,     ///< nothing is lost
  kSectorEnd,   ///< the data after a random sector boundary is lost
};

/// Data survives a power failure if it was synced. Creating, renaming and removing files is durable
/// immediately, because the Env of libraft/disk/disk_env.h syncs the directory. Every call that changes
/// something or opens a file counts as a step. Thread-safe.
class FaultEnv : public leveldb::EnvWrapper {
 public:
  enum class Background {
    kThread,  ///< runs on the background thread of LevelDB's default Env
    kQueued,  ///< runs in run_background(), on the only thread, so that every run is the same
  };
  enum class StepKind { kAppend, kSync, kOther };

  /// Every read of a file with this content fails, as with EIO in libraft/disk/disk_env.h.
  static constexpr std::string_view kBadSector = "(a bad sector)";

  explicit FaultEnv(Background background = Background::kQueued);
  ~FaultEnv() override;

  // Disk errors and power failures.

  /// Makes one step fail with `message`: the next one, or a later one if `steps_from_now` is not 0. With
  /// `only`, it is the first step of this kind from there on. An append that fails has written half of its
  /// data.
  void fail_step(std::uint64_t steps_from_now, std::string message = "injected fault",
                 std::optional<StepKind> only = {});
  /// Makes one read fail: the next one, or a later one if `reads_from_now` is not 0.
  void fail_read(std::uint64_t reads_from_now);
  [[nodiscard]] std::uint64_t reads() const;
  /// Whether a step or read has failed since the last restart, other than by a power failure.
  [[nodiscard]] bool fault_happened() const;
  /// Simulates a power failure in the given step. If that is an append, it has written half of its data. From
  /// then on, nothing is written and every step fails, until power_on() is called.
  void cut_power(std::uint64_t steps_from_now);
  [[nodiscard]] bool power_is_off() const;
  /// Restarts the machine after a power failure, in which unsynced data is lost as `loss` says. All files and
  /// databases must have been closed. `zeros` bytes are added to each log file, as if they had been
  /// preallocated.
  void power_on(Loss loss, Random& random, std::size_t zeros = 0);
  /// The same with a random loss for each file. Returns whether there was unsynced data.
  bool power_on(Random& random);
  /// Restarts the process after a crash. Unsynced data is kept, but a later power failure can still destroy
  /// it. Like power_on(), cancels all faults that have not happened yet.
  void restart_process();
  /// While this is on, steps and reads are not counted, so the faults that were ordered wait for later ones.
  void hold_faults(bool on);
  /// Number of steps so far.
  [[nodiscard]] std::uint64_t steps() const;
  /// Number of file syncs so far.
  [[nodiscard]] std::uint64_t syncs() const;

  // The state of the disk before each step, for tests that simulate a crash at every step.

  /// The content of a file. Open files share it with the Env, so they can still use it after the file was
  /// removed, as on a real disk.
  struct File {
    std::string bytes;
    std::size_t synced = 0;
    bool pages_dropped = false;  ///< a sync failed: data written before it never becomes durable
  };
  /// The state of the disk before a step. Files only grow, so their sizes are sufficient.
  struct DiskState {
    struct FileState {
      std::shared_ptr<const File> file;  // shared with the Env; may have grown since
      std::size_t bytes = 0;
      std::size_t synced = 0;
    };
    std::map<std::string, FileState> files;
  };
  /// From now on, keeps the state of the disk before each step.
  void record_states();
  [[nodiscard]] const std::vector<DiskState>& recorded_states() const { return recorded_states_; }
  [[nodiscard]] DiskState current_state() const;
  /// Changes this disk to the given state, including unsynced data. Call power_on() to lose that data.
  void restore_state(const DiskState& state);

  // Direct access to files.

  [[nodiscard]] std::string content(const std::string& path) const;
  void set_content(const std::string& path, std::string content);
  [[nodiscard]] std::vector<std::string> files() const;
  /// Returns the content of all files, for restore().
  [[nodiscard]] std::map<std::string, std::string> image() const;
  void restore(const std::map<std::string, std::string>& image);

  /// Runs the background work that LevelDB has scheduled on all disks with Background::kQueued, until there
  /// is none left. This must be called after every call to a database, and before the database is closed.
  /// With single_thread.cc, it also runs when LevelDB waits for it.
  static void run_background();
  [[nodiscard]] static bool has_background_work();

  leveldb::Status NewSequentialFile(const std::string& path, leveldb::SequentialFile** file) override;
  leveldb::Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override;
  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override;
  leveldb::Status NewAppendableFile(const std::string& path, leveldb::WritableFile** file) override;
  bool FileExists(const std::string& path) override;
  leveldb::Status GetChildren(const std::string& directory, std::vector<std::string>* names) override;
  leveldb::Status GetFileSize(const std::string& path, std::uint64_t* bytes) override;
  leveldb::Status RemoveFile(const std::string& path) override;
  leveldb::Status DeleteFile(const std::string& path) override { return RemoveFile(path); }
  leveldb::Status CreateDir(const std::string& path) override;
  leveldb::Status RemoveDir(const std::string& path) override { return CreateDir(path); }
  leveldb::Status DeleteDir(const std::string& path) override { return CreateDir(path); }
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;
  leveldb::Status LockFile(const std::string& path, leveldb::FileLock** lock) override;
  leveldb::Status UnlockFile(leveldb::FileLock* lock) override;
  leveldb::Status NewLogger(const std::string& path, leveldb::Logger** logger) override;
  void Schedule(void (*function)(void*), void* argument) override;
  std::uint64_t NowMicros() override;
  void SleepForMicroseconds(int /*micros*/) override {}

  /// Used by the open files of this Env.
  leveldb::Status append(File& file, const leveldb::Slice& data, const std::string& path);
  leveldb::Status sync(File& file, const std::string& path);
  leveldb::Status read(const File& file, std::uint64_t offset, std::size_t count, leveldb::Slice& out,
                       char* scratch) const;

 protected:
  // These do not lock the mutex.
  leveldb::Status step(const std::string& path, StepKind kind = StepKind::kOther);
  std::shared_ptr<File> find(const std::string& path) const;
  /// Returns the file, or those in the directory.
  [[nodiscard]] std::vector<std::string> paths_in(const std::string& path) const;
  /// Renames these. Returns false if there are none.
  bool move_names(const std::string& from, const std::string& to);
  void add_name(const std::string& file, const std::string& name) { files_[name] = find(file); }

 private:
  leveldb::Status open(const std::string& path, std::shared_ptr<File>& file);
  void restart_process_locked();
  [[nodiscard]] DiskState current_state_locked() const;

  const Background background_;
  mutable std::mutex mutex_;  // guards everything below
  std::map<std::string, std::shared_ptr<File>> files_;
  std::map<std::string, bool> locked_;
  std::uint64_t steps_ = 0;
  std::uint64_t syncs_ = 0;
  std::uint64_t clock_micros_ = 0;
  std::optional<std::uint64_t> fail_at_;
  std::string fail_message_;
  std::optional<StepKind> fail_only_;
  mutable bool fault_happened_ = false;
  mutable std::uint64_t reads_ = 0;
  std::optional<std::uint64_t> fail_read_at_;
  bool holds_faults_ = false;
  bool recording_ = false;
  std::vector<DiskState> recorded_states_;
  std::optional<std::uint64_t> power_off_at_;
  bool power_off_ = false;
};

}  // namespace raft::testing
