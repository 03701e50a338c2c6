// The log of this process: one line per event on standard error, or one entry with fields in systemd's
// journal.
#pragma once

#include <sys/uio.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libraft/base/log_event.h"
#include "tools/kvd/log_file.h"

namespace tools::kvd {

/// Writes the log on a thread of its own, so that a full pipe, a slow journal or a hung disk stops no other.
/// Thread-safe. The thread inherits the signal mask of the one that constructs the queue.
class LogQueue {
 public:
  /// Lines beyond `bytes_max` are dropped. When there is room again, `report_dropped` is called with their
  /// number. Like the functions that write lines, it must own what it uses, because nobody joins the thread.
  LogQueue(std::size_t bytes_max, std::function<void(std::uint64_t lines)> report_dropped);
  ~LogQueue();  ///< calls flush()
  LogQueue(const LogQueue&) = delete;
  LogQueue& operator=(const LogQueue&) = delete;

  /// Queues a line of about `bytes`. Usually returns when it has been written, so that a crash does not lose
  /// it, but all callers together wait for at most 50 ms in a second, and not at all while the output hangs.
  void push(std::size_t bytes, std::function<void()> write);
  /// Waits until all lines are written, but at most for a second. Returns whether they are.
  bool flush();

 private:
  struct Shared;
  const std::shared_ptr<Shared> shared_;  // with the thread
};

/// A function like sd_journal_sendv(3), which sends one entry. Returns a negative number if it was not sent.
using JournalSend = std::function<int(const struct iovec* fields, int count)>;

struct LogOptions {
  raft::LogLevel level = raft::LogLevel::kInfo;
  bool json = false;
  bool has_etcd_levels = false;  ///< in JSON, the level of a warning is "warn"
  /// Standard error is connected to systemd's journal: lines begin with a priority such as "<6>", and have no
  /// time, as the journal records it.
  bool journal = false;
  /// With `journal`: sends entries with fields. If it is null or fails, entries are written to standard error
  /// as lines.
  JournalSend send_to_journal = nullptr;
  std::vector<std::string> outputs;  ///< the files among them get each line too
  std::optional<LogRotation> rotation;
  bool only_files = false;  ///< nothing goes to standard error or the journal
};

/// Returns whether standard error is connected to systemd's journal, according to $JOURNAL_STREAM.
bool stderr_is_journal();
/// Returns the function that sends to the journal, or null if the journal's socket does not exist.
JournalSend find_journal();

/// Writes through a LogQueue. Thread-safe.
class Log {
 public:
  explicit Log(const LogOptions& options);

  [[nodiscard]] raft::LogSink sink() const { return sink_; }
  void set_level(raft::LogLevel level) const { *level_ = level; }
  /// Waits a short time for queued lines. Call it before the process ends.
  void flush() const { queue_->flush(); }

 private:
  const std::shared_ptr<std::atomic<raft::LogLevel>> level_;  // shared with the sinks
  std::shared_ptr<LogQueue> queue_;                           // shared with them too
  raft::LogSink sink_;
};

}  // namespace tools::kvd
