// Logs refused connections, so that whoever causes them cannot fill the log.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "libraft/base/log_event.h"
#include "libraft/export.h"

namespace raft {

/// Logs the same reason for the same host once a minute, with the number of connections since the last line.
/// Thread-safe.
class RAFT_EXPORT RefusalLog {
 public:
  using Clock = std::chrono::steady_clock;

  /// `event` is the name of the event. If `log` is null, nothing is logged.
  RefusalLog(LogSink log, std::string event) : log_(std::move(log)), event_(std::move(event)) {}

  /// `remote` is the address of the other side, with its port.
  void report(const std::string& remote, const std::string& reason, Clock::time_point now = Clock::now());

 private:
  struct Entry {
    Clock::time_point silent_until;
    std::uint64_t not_logged = 0;
  };

  const LogSink log_;
  const std::string event_;
  std::mutex mutex_;  // guards entries_
  std::map<std::string, Entry> entries_;
};

}  // namespace raft
