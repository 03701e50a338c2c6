// The log of this process: one line per event on standard error, or one entry with fields in systemd's
// journal.
#pragma once

#include <sys/uio.h>

#include <atomic>
#include <memory>

#include "libraft/base/log_event.h"
#include "tools/kvd/log_queue.h"

namespace spdlog {
class logger;
}

namespace tools::kvd {

/// A function like sd_journal_sendv(3), which sends one entry. Returns a negative number if it was not sent.
using JournalSend = int (*)(const struct iovec* fields, int count);

struct LogOptions {
  raft::LogLevel level = raft::LogLevel::kInfo;
  bool json = false;
  /// Standard error is connected to systemd's journal: lines begin with a priority such as "<6>", and have no
  /// time, as the journal records it.
  bool journal = false;
  /// With `journal`: sends entries with fields. If it is null or fails, entries are written to standard error
  /// as lines.
  JournalSend send_to_journal = nullptr;
  /// Writes on a thread of its own (LogQueue). Otherwise the callers of the sink write, and may block.
  bool has_thread = false;
};

/// Returns whether standard error is connected to systemd's journal, according to $JOURNAL_STREAM.
bool stderr_is_journal();
/// Returns sd_journal_sendv, or null if the journal's socket does not exist. The function would do nothing
/// then.
JournalSend find_journal();

/// Thread-safe.
class Log {
 public:
  explicit Log(const LogOptions& options);

  [[nodiscard]] raft::LogSink sink() const;
  void set_level(raft::LogLevel level) const { *level_ = level; }
  /// Waits a short time for queued lines. Call it before the process ends.
  void flush() const;

 private:
  const LogOptions options_;
  // The following members are shared with the sinks.
  const std::shared_ptr<spdlog::logger> logger_;
  const std::shared_ptr<std::atomic<raft::LogLevel>> level_;
  const std::shared_ptr<LogQueue> queue_;  // null without `has_thread`
};

}  // namespace tools::kvd
