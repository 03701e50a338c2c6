#include "libraft/base/log_event.h"

#include <utility>

#include "libraft/base/escape.h"

namespace raft {
namespace {

struct EventReceiver {
  std::function<void(LogLevel, std::string_view, const LogFields&)> receive;

  void operator()(LogLevel level, std::string_view line) const {
    receive(level, "message", {{"msg", std::string(line)}});
  }
};

}  // namespace

std::string log_line(std::string_view event, const LogFields& fields) {
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  std::string line = "event=" + std::string(event);
  for (const auto& [name, value, quoted] : fields) {
    const bool is_prose = name == "msg" || name == "reason" || name == "error" || name == "action";
    const std::string_view quote = quoted || is_prose || value.contains(' ') ? "\"" : "";
    line.append(" ").append(name).append("=").append(quote);
    for (const unsigned char c : value) {
      if (c < ' ' || c == '"' || c == 0x7f) {
        line += {'\\', 'x', kHexDigits[c >> 4U], kHexDigits[c & 0xfU]};
      } else {
        line += static_cast<char>(c);
      }
    }
    line += quote;
  }
  return printable_text(line);  // for the control characters outside of ASCII
}

LogSink event_sink(std::function<void(LogLevel, std::string_view, const LogFields&)> receive) {
  return EventReceiver{std::move(receive)};
}

void log_event(const LogSink& sink, LogLevel level, std::string_view event, const LogFields& fields) {
  if (const auto* const whole = sink.target<EventReceiver>()) return whole->receive(level, event, fields);
  if (sink) sink(level, log_line(event, fields));
}

}  // namespace raft
