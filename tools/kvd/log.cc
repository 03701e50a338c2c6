#include "tools/kvd/log.h"

#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <boost/json.hpp>
#include <cctype>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "libraft/base/thread_name.h"
#include "libraft/base/timestamp.h"
#include "tools/kvd/systemd.h"

namespace tools::kvd {
namespace {

constexpr std::chrono::milliseconds kLogWaitPerSecond{50};
constexpr std::chrono::seconds kLogFlushMax{1};

constexpr std::size_t kLogQueueBytesMax = 4U << 20U;

struct OutputLevel {
  spdlog::level::level_enum level;
  std::string_view priority;
};

/// In the order of raft::LogLevel.
constexpr auto kOutputLevels = std::to_array<OutputLevel>({{spdlog::level::debug, "<7>"},
                                                           {spdlog::level::info, "<6>"},
                                                           {spdlog::level::warn, "<4>"},
                                                           {spdlog::level::err, "<3>"}});

/// Returns the syslog priority, which journald reads at the beginning of a line.
std::string_view priority(raft::LogLevel level) {
  return kOutputLevels[static_cast<std::size_t>(level)].priority;
}

/// Formats a field for the journal, in which names have only capital letters, digits and underscores:
/// leader-changes becomes KVD_LEADER_CHANGES.
std::string journal_field(std::string_view key, std::string_view value) {
  std::string field = "KVD_";
  for (const unsigned char c : key) field += std::isalnum(c) != 0 ? static_cast<char>(std::toupper(c)) : '_';
  return field.append("=").append(value);
}

/// Sends a journal entry with the line as the message, and each field of the event.
bool send_entry(const JournalSend& send, raft::LogLevel level, std::string_view event,
                const raft::LogFields& own) {
  std::vector<std::string> fields{"MESSAGE=" + raft::log_line(event, own),
                                  "PRIORITY=" + std::string(priority(level).substr(1, 1)),
                                  "SYSLOG_IDENTIFIER=kvd", journal_field("event", event)};
  for (const raft::LogField& field : own) fields.push_back(journal_field(field.name, field.value));
  std::vector<iovec> parts;
  for (std::string& field : fields) parts.push_back({.iov_base = field.data(), .iov_len = field.size()});
  return send(parts.data(), static_cast<int>(parts.size())) >= 0;
}

std::shared_ptr<spdlog::logger> make_logger(const LogOptions& options, spdlog::sink_ptr sink) {
  auto logger = std::make_shared<spdlog::logger>("kvd", std::move(sink));
  logger->set_level(spdlog::level::debug);
  logger->flush_on(spdlog::level::debug);
  logger->set_pattern(options.json || options.journal ? "%v" : "%Y-%m-%dT%H:%M:%S.%eZ %l %v",
                      spdlog::pattern_time_type::utc);
  return logger;
}

struct Event {
  spdlog::log_clock::time_point time;
  raft::LogLevel level;
  std::string name;
  raft::LogFields fields;
};

/// `msg` is the event's own `msg` field, or else its name.
std::string to_json(const LogOptions& options, const Event& event) {
  const auto level = kOutputLevels[static_cast<std::size_t>(event.level)].level;
  const spdlog::string_view_t name =
      options.has_etcd_levels && level == spdlog::level::warn ? "warn" : spdlog::level::to_string_view(level);
  const auto time = std::chrono::floor<std::chrono::milliseconds>(event.time.time_since_epoch());
  std::string timestamp = raft::format_timestamp(static_cast<std::uint64_t>(time.count()));
  if (time.count() % 1000 == 0) timestamp.insert(timestamp.size() - 1, ".000");  // always the same width
  boost::json::object object{{"level", std::string_view(name.data(), name.size())},
                             {"ts", timestamp},
                             {"msg", event.name},
                             {"event", event.name}};
  for (const raft::LogField& field : event.fields) object[field.name] = field.value;
  return boost::json::serialize(object);
}

void write_event(spdlog::logger& logger, const LogOptions& options, const Event& event) {
  const auto& [time, level, name, fields] = event;
  if (!options.json && options.journal && options.send_to_journal != nullptr &&
      send_entry(options.send_to_journal, level, name, fields))
    return;
  const std::string line =
      options.json ? to_json(options, event)
                   : std::string(options.journal ? priority(level) : "") + raft::log_line(name, fields);
  logger.log(time, {}, kOutputLevels[static_cast<std::size_t>(level)].level, spdlog::string_view_t(line));
}

/// Writes each event to all outputs. Used by the thread of the LogQueue.
class LogOutputs {
 public:
  explicit LogOutputs(const LogOptions& options)
      : options_(options),
        file_options_{.json = options.json, .has_etcd_levels = options.has_etcd_levels},
        standard_(make_logger(options, std::make_shared<spdlog::sinks::stderr_sink_mt>())),
        to_line_(make_logger(file_options_, std::make_shared<spdlog::sinks::ostream_sink_st>(line_))) {
    for (const std::string& output : options.outputs) {
      if (is_log_file(output)) files_.try_emplace(output, output, options.rotation);
    }
  }

  void write(const Event& event) {
    if (!options_.only_files) write_event(*standard_, options_, event);
    if (files_.empty()) return;
    line_.str("");
    write_event(*to_line_, file_options_, event);
    for (auto& [path, output] : files_) {
      const std::error_code error = output.file.append(line_.view());
      if (std::exchange(output.last_error, error) == error || !error || options_.only_files) continue;
      write_event(*standard_, options_,
                  {event.time,
                   raft::LogLevel::kError,
                   "log-file-not-written",
                   {{"file", path}, {"error", error.message()}}});
    }
  }

 private:
  struct FileOutput {
    FileOutput(const std::string& path, const std::optional<LogRotation>& rotation) : file(path, rotation) {}

    LogFile file;
    std::error_code last_error;
  };

  const LogOptions options_;
  const LogOptions file_options_;
  std::ostringstream line_;
  const std::shared_ptr<spdlog::logger> standard_;
  const std::shared_ptr<spdlog::logger> to_line_;
  std::map<std::string, FileOutput> files_;
};

std::shared_ptr<LogQueue> make_queue(const std::shared_ptr<LogOutputs>& outputs) {
  return std::make_shared<LogQueue>(kLogQueueBytesMax, [outputs](std::uint64_t lines) {
    outputs->write({spdlog::log_clock::now(),
                    raft::LogLevel::kError,
                    "log-lines-dropped",
                    {{"lines", std::to_string(lines)}, {"reason", "the reader of the log did not keep up"}}});
  });
}

}  // namespace

struct LogQueue::Shared {
  using Clock = std::chrono::steady_clock;
  struct Line {
    std::size_t bytes;
    std::function<void()> write;
  };

  void run();

  std::size_t bytes_max = 0;
  std::function<void(std::uint64_t)> report_dropped;
  std::mutex mutex;  // guards the following members
  std::condition_variable changed;
  std::deque<Line> lines;  // the first one is being written
  std::size_t bytes = 0;
  std::uint64_t written = 0;
  std::uint64_t dropped = 0;
  bool is_behind = false;  // a caller has given up waiting, and the queue has not been empty since
  bool is_closed = false;
  Clock::time_point second_ends;
  Clock::duration waited{};  // in this second
};

void LogQueue::Shared::run() {
  raft::set_thread_name("log-output");
  std::unique_lock lock(mutex);
  for (;;) {
    changed.wait(lock, [this] { return is_closed || !lines.empty(); });
    if (is_closed) return;
    const std::function<void()> write = std::move(lines.front().write);
    lock.unlock();
    write();
    lock.lock();
    bytes -= lines.front().bytes;
    lines.pop_front();
    ++written;
    if (dropped > 0 && bytes <= bytes_max / 2)
      lines.push_back({0, [this, count = std::exchange(dropped, 0)] { report_dropped(count); }});
    if (lines.empty()) is_behind = false;
    changed.notify_all();
  }
}

LogQueue::LogQueue(std::size_t bytes_max, std::function<void(std::uint64_t)> report_dropped)
    : shared_(std::make_shared<Shared>()) {
  shared_->bytes_max = bytes_max;
  shared_->report_dropped = std::move(report_dropped);
  std::thread([shared = shared_] { shared->run(); }).detach();
}

LogQueue::~LogQueue() {
  flush();
  const std::lock_guard lock(shared_->mutex);
  shared_->is_closed = true;
  shared_->changed.notify_all();
}

void LogQueue::push(std::size_t bytes, std::function<void()> write) {
  Shared& queue = *shared_;
  std::unique_lock lock(queue.mutex);
  if (!queue.lines.empty() && queue.bytes + bytes > queue.bytes_max) {
    ++queue.dropped;
    return;
  }
  queue.bytes += bytes;
  queue.lines.push_back({bytes, std::move(write)});
  queue.changed.notify_all();
  const auto now = Shared::Clock::now();
  if (now >= queue.second_ends) {
    queue.second_ends = now + std::chrono::seconds(1);
    queue.waited = {};
  }
  if (queue.is_behind || queue.waited >= kLogWaitPerSecond) return;
  const std::uint64_t number = queue.written + queue.lines.size();
  if (!queue.changed.wait_for(lock, kLogWaitPerSecond - queue.waited,
                              [&] { return queue.written >= number; }))
    queue.is_behind = true;
  queue.waited += Shared::Clock::now() - now;
}

bool LogQueue::flush() {
  std::unique_lock lock(shared_->mutex);
  return shared_->changed.wait_for(lock, kLogFlushMax, [this] { return shared_->lines.empty(); });
}

bool stderr_is_journal() {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat file{};
  if (stream == nullptr || ::fstat(STDERR_FILENO, &file) != 0) return false;
  return stream == std::to_string(file.st_dev) + ":" + std::to_string(file.st_ino);
}

JournalSend find_journal() {
  if (::access(kJournalSocket, F_OK) != 0) return nullptr;
  return [journal = std::make_shared<DatagramSender>(kJournalSocket)](const iovec* fields, int count) {
    return journal->send(encode_journal_entry({fields, fields + count})) ? 0 : -1;
  };
}

Log::Log(const LogOptions& options) : level_(std::make_shared<std::atomic<raft::LogLevel>>(options.level)) {
  const auto outputs = std::make_shared<LogOutputs>(options);
  queue_ = make_queue(outputs);
  sink_ = raft::event_sink([outputs, lowest = level_, queue = queue_](
                               raft::LogLevel level, std::string_view name, const raft::LogFields& fields) {
    if (level < lowest->load()) return;
    Event event{spdlog::log_clock::now(), level, std::string(name), fields};
    std::size_t bytes = sizeof event;
    for (const raft::LogField& field : fields) bytes += sizeof field + field.value.size();
    queue->push(bytes, [outputs, event = std::move(event)] { outputs->write(event); });
  });
}

}  // namespace tools::kvd
