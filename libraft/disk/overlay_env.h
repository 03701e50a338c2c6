// An Env that never changes files. What LevelDB writes stays in memory.
#pragma once

#include <leveldb/env.h>

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "libraft/export.h"

namespace raft {

/// What an OverlayEnv does with LevelDB's background work.
enum class OverlayWork {
  kDefer,  ///< for databases that are only read: close() must be called before a database is closed
  kRun,    ///< for databases that are also written: compactions write their tables to memory
};

/// Whether a process may still write to a database.
enum class Writer { kMayRun, kGone };

/// Reads files from the target, unless they were written, renamed or removed through this Env. LockFile takes
/// no lock: a member can start and run while its files are read, if they are pinned. Thread-safe.
class RAFT_EXPORT OverlayEnv final : public leveldb::EnvWrapper {
 public:
  /// `target` is not owned and never changed.
  explicit OverlayEnv(leveldb::Env* target, OverlayWork work = OverlayWork::kDefer);
  ~OverlayEnv() override;

  /// From now on, everything in `directory` is read as it is at this moment, whatever a running member does
  /// with the files: those that never change stay open, and those that can still grow are copied to memory.
  /// Subdirectories are only visible if they are pinned too. NotFound if there is no such directory.
  leveldb::Status pin(const std::string& directory, Writer writer = Writer::kMayRun);
  /// Forgets the files in `directory` and below, so that they can be pinned again.
  void unpin(const std::string& directory);

  /// Makes all later attempts to open files fail. Then runs LevelDB's background work, which was held back
  /// until now and fails immediately. So a database that was opened through this Env is never compacted. Must
  /// be called right before the database is closed.
  void close();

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
  leveldb::Status RemoveDir(const std::string& path) override { return RemoveFile(path); }
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;
  leveldb::Status LockFile(const std::string& path, leveldb::FileLock** lock) override;
  leveldb::Status UnlockFile(leveldb::FileLock* lock) override;
  leveldb::Status NewLogger(const std::string& path, leveldb::Logger** logger) override;
  void Schedule(void (*function)(void*), void* argument) override;

 private:
  /// A file in memory; or an open table, or log file that is not the newest.
  struct File {
    /// Null if the file could not be opened; the target then returns the error again.
    std::shared_ptr<leveldb::RandomAccessFile> reader;
    std::uint64_t bytes = 0;              // of a file that is not in memory
    std::shared_ptr<std::string> memory;  // shared with the open files that use it
  };
  using Files = std::map<std::string, File>;

  static File in_memory(std::shared_ptr<std::string> bytes);
  leveldb::Status read_files(const std::string& directory, Writer writer, Files& files);
  leveldb::Status open_file(const std::string& path, File& open);
  template <class T, class Use>
  leveldb::Status access(const std::string& path, T* result,
                         leveldb::Status (Env::*of_target)(const std::string&, T*), Use use);
  bool is_pinned(const std::string& path) const;
  bool is_hidden(const std::string& path) const;

  const OverlayWork work_;
  mutable std::mutex mutex_;  // guards everything below
  Files files_;               // written through this Env, or pinned
  std::set<std::string> pinned_;
  std::set<std::string> removed_;
  std::vector<std::function<void()>> deferred_work_;
  bool closed_ = false;
};

}  // namespace raft
