// Suppresses repeated log messages, for example about connections that are retried forever.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "libraft/base/log_event.h"

namespace raft {

/// Logs an event about a subject only if it differs from the previous event about the same subject. Must be
/// used by one thread.
class DeduplicatedLog {
 public:
  /// If `sink` is null, nothing is logged.
  explicit DeduplicatedLog(LogSink sink) : sink_(std::move(sink)) {}

  /// Logs an event, unless `what` is the same as in the previous call for `subject`. `what` is the part of
  /// the event that has to change for the event to be logged again.
  void report(LogLevel level, const std::string& subject, std::string_view what, std::string_view event,
              const LogFields& fields = {});
  /// Forgets the last event about `subject`, for example because the problem is solved. The next event is
  /// logged in any case.
  void clear(const std::string& subject) { last_.erase(subject); }

 private:
  // Some subjects are chosen by the other side, such as addresses and claimed IDs, so their number is
  // limited. When the limit is reached, all are forgotten. Then some events are logged once more.
  static constexpr std::size_t kSubjectsMax = 256;

  LogSink sink_;
  std::map<std::string, std::string, std::less<>> last_;
};

}  // namespace raft
