#include "libraft/socket/refusal_log.h"

namespace raft {
namespace {

constexpr std::chrono::seconds kInterval{60};
/// At most so many lines are written in an interval.
constexpr std::size_t kEntriesMax = 256;

}  // namespace

void RefusalLog::report(const std::string& remote, const std::string& reason, Clock::time_point now) {
  if (!log_) return;
  const std::string host = remote.substr(0, remote.rfind(':'));
  const std::lock_guard lock(mutex_);
  const auto known = entries_.find(host + " " + reason);
  if (known != entries_.end() && now < known->second.silent_until) {
    ++known->second.not_logged;
    return;
  }
  const std::uint64_t not_logged = known == entries_.end() ? 0 : known->second.not_logged;
  std::erase_if(entries_, [now](const auto& one) { return now >= one.second.silent_until; });
  if (entries_.size() >= kEntriesMax) return;
  entries_[host + " " + reason] = {.silent_until = now + kInterval};
  LogFields fields{{"address", remote}, {"reason", reason}};
  if (not_logged != 0) fields.push_back({"repeated", std::to_string(not_logged)});
  log_event(log_, LogLevel::kWarning, event_, fields);
}

}  // namespace raft
