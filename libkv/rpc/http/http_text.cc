#include "libkv/rpc/http/http_text.h"

#include <boost/beast/http/status.hpp>
#include <ctime>
#include <iomanip>
#include <sstream>

namespace kv::rpc {
namespace {

constexpr const char* kDateFormat = "%a, %d %b %Y %H:%M:%S GMT";

}  // namespace

std::string_view http_reason(int status) {
  namespace http = boost::beast::http;
  if (status == 413) return "Request Entity Too Large";  // as in Go; Beast has the newer name
  const http::status known = http::int_to_status(static_cast<unsigned>(status));
  const auto reason = known == http::status::unknown ? "" : http::obsolete_reason(known);
  return {reason.data(), reason.size()};
}

HttpResponse plain_response(int status) {
  return {.status = status,
          .body = status == 404 ? "404 page not found\n" : std::string(http_reason(status)) + "\n"};
}

std::string format_http_date(std::chrono::sys_seconds time) {
  const std::time_t seconds = time.time_since_epoch().count();
  std::tm parts{};
  std::ostringstream text;
  text.imbue(std::locale::classic());
  text << std::put_time(::gmtime_r(&seconds, &parts), kDateFormat);
  return text.str();
}

std::string current_http_date() {
  thread_local std::chrono::sys_seconds formatted;
  thread_local std::string text;
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  if (now != formatted) text = format_http_date(formatted = now);
  return text;
}

std::optional<std::chrono::sys_seconds> parse_http_date(std::string_view text) {
  std::tm parts{};
  std::istringstream in{std::string(text)};
  in.imbue(std::locale::classic());
  in >> std::get_time(&parts, kDateFormat);
  const std::chrono::sys_seconds time(std::chrono::seconds(::timegm(&parts)));
  // Also rejects everything that could not be read, and dates that do not exist.
  if (format_http_date(time) != text) return std::nullopt;
  return time;
}

}  // namespace kv::rpc
