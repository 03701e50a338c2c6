// Log events: a name with fields. A LogSink receives them as lines, or whole if event_sink() created it.
#pragma once

#include <string>
#include <vector>

#include "libraft/base/log_sink.h"
#include "libraft/export.h"

namespace raft {

struct LogField {
  std::string_view name;  ///< a literal
  std::string value;      ///< any bytes
  bool quoted = false;    ///< in a line, even if it is a single word
};
using LogFields = std::vector<LogField>;

/// Returns `event=NAME key=value key="some words"`. Quotes and control characters in values become \xNN.
RAFT_EXPORT std::string log_line(std::string_view event, const LogFields& fields);

/// Returns a sink that passes events to `receive`, on any thread. A line that is written to the sink arrives
/// as the field `msg` of the event `message`.
RAFT_EXPORT LogSink
event_sink(std::function<void(LogLevel, std::string_view event, const LogFields&)> receive);

/// Does nothing if `sink` is null.
RAFT_EXPORT void log_event(const LogSink& sink, LogLevel level, std::string_view event,
                           const LogFields& fields);

}  // namespace raft
