#include "tools/kvd/log.h"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

// The source location would be the same for all entries.
#define SD_JOURNAL_SUPPRESS_LOCATION
#include <systemd/sd-journal.h>

#include <boost/json.hpp>
#include <cctype>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace tools::kvd {
namespace {

spdlog::level::level_enum level_of(raft::LogLevel level) {
  switch (level) {
    case raft::LogLevel::kDebug:
      return spdlog::level::debug;
    case raft::LogLevel::kInfo:
      return spdlog::level::info;
    case raft::LogLevel::kWarning:
      return spdlog::level::warn;
    case raft::LogLevel::kError:
      return spdlog::level::err;
  }
  return spdlog::level::err;
}

/// Returns the syslog priority, which journald reads at the beginning of a line.
std::string_view priority(raft::LogLevel level) {
  switch (level) {
    case raft::LogLevel::kDebug:
      return "<7>";
    case raft::LogLevel::kInfo:
      return "<6>";
    case raft::LogLevel::kWarning:
      return "<4>";
    case raft::LogLevel::kError:
      return "<3>";
  }
  return "<3>";
}

/// `msg` is the event's own `msg` field, or else its name.
std::string to_json(std::string_view event, const raft::LogFields& fields) {
  boost::json::object object{{"msg", event}, {"event", event}};
  for (const raft::LogField& field : fields) object[field.name] = field.value;
  return boost::json::serialize(object);
}

/// Formats a field for the journal, in which names have only capital letters, digits and underscores:
/// leader-changes becomes KVD_LEADER_CHANGES.
std::string journal_field(std::string_view key, std::string_view value) {
  std::string field = "KVD_";
  for (const unsigned char c : key) field += std::isalnum(c) != 0 ? static_cast<char>(std::toupper(c)) : '_';
  return field.append("=").append(value);
}

/// Sends a journal entry with the line as the message, and each field of the event.
bool send_entry(JournalSend send, raft::LogLevel level, std::string_view event, const raft::LogFields& own) {
  std::vector<std::string> fields{"MESSAGE=" + raft::log_line(event, own),
                                  "PRIORITY=" + std::string(priority(level).substr(1, 1)),
                                  "SYSLOG_IDENTIFIER=kvd", journal_field("event", event)};
  for (const raft::LogField& field : own) fields.push_back(journal_field(field.name, field.value));
  std::vector<iovec> parts;
  for (std::string& field : fields) parts.push_back({.iov_base = field.data(), .iov_len = field.size()});
  return send(parts.data(), static_cast<int>(parts.size())) >= 0;
}

std::shared_ptr<spdlog::logger> make_logger(const LogOptions& options) {
  auto logger = std::make_shared<spdlog::logger>("kvd", std::make_shared<spdlog::sinks::stderr_sink_mt>());
  logger->set_level(level_of(options.level));
  logger->flush_on(spdlog::level::debug);
  if (options.json) {
    logger->set_pattern(R"({"level":"%l","ts":"%Y-%m-%dT%H:%M:%S.%eZ",%v)", spdlog::pattern_time_type::utc);
  } else {
    logger->set_pattern(options.journal ? "%v" : "%Y-%m-%dT%H:%M:%S.%eZ %l %v",
                        spdlog::pattern_time_type::utc);
  }
  return logger;
}

}  // namespace

bool stderr_is_journal() {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat file{};
  if (stream == nullptr || ::fstat(STDERR_FILENO, &file) != 0) return false;
  return stream == std::to_string(file.st_dev) + ":" + std::to_string(file.st_ino);
}

JournalSend find_journal() {
  return ::access("/run/systemd/journal/socket", F_OK) == 0 ? &sd_journal_sendv : nullptr;
}

Log::Log(const LogOptions& options) : options_(options), logger_(make_logger(options)) {}

void Log::set_level(raft::LogLevel level) const {
  logger_->set_level(level_of(level));
}

raft::LogSink Log::sink() const {
  return raft::event_sink([logger = logger_, options = options_](raft::LogLevel level, std::string_view event,
                                                                 const raft::LogFields& fields) {
    if (!logger->should_log(level_of(level))) return;
    if (options.json) {
      // without the first brace, which is part of the pattern
      logger->log(level_of(level), "{}", to_json(event, fields).substr(1));
    } else if (options.journal) {
      if (options.send_to_journal != nullptr && send_entry(options.send_to_journal, level, event, fields))
        return;
      logger->log(level_of(level), "{}{}", priority(level), raft::log_line(event, fields));
    } else {
      logger->log(level_of(level), "{}", raft::log_line(event, fields));
    }
  });
}

}  // namespace tools::kvd
