// Releases the disk space of removed files in small steps.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <string>
#include <thread>

namespace raft {

/// When a file is removed, many file systems tell the disk at once which blocks it may discard, and all syncs
/// wait meanwhile: more than 5 ms for a log file of 8 MiB. So this class shortens removed files step by step,
/// on a thread of its own. If other processes or threads still read a file, the system releases its space
/// when they have closed it. Thread-safe.
class GradualRelease {
 public:
  GradualRelease() = default;
  GradualRelease(const GradualRelease&) = delete;
  GradualRelease& operator=(const GradualRelease&) = delete;
  /// Releases what remains at once.
  ~GradualRelease();

  /// Opens a file that is about to be removed, which keeps its space until release(). Returns -1 if this is
  /// not possible or not worth while; the space is then released at once.
  static int hold(const std::string& path);
  /// The file was removed, or has to remain. Does not wait. `held` may be -1.
  void release(int held);

 private:
  bool start_thread();
  void run();

  std::mutex mutex_;  // guards the following members
  std::condition_variable changed_;
  std::deque<int> files_;
  bool stopping_ = false;
  std::thread thread_;  // started with the first file
};

}  // namespace raft
