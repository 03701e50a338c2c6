#include "libraft/net/deduplicated_log.h"

namespace raft {

void DeduplicatedLog::report(LogLevel level, const std::string& subject, std::string_view what,
                             std::string_view event, const LogFields& fields) {
  const auto known = last_.find(subject);
  if (known != last_.end() && known->second == what) return;
  if (known == last_.end() && last_.size() >= kSubjectsMax) last_.clear();
  last_[subject] = what;
  log_event(sink_, level, event, fields);
}

}  // namespace raft
