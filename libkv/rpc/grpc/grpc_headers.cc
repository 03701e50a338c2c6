#include "libkv/rpc/grpc/grpc_headers.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <string>

#include "libkv/rpc/http/http_text.h"
#include "libkv/rpc/http2/h2_session.h"
#include "libraft/base/units.h"

namespace kv::rpc {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kDigitsMax = 8;
constexpr std::int64_t kValueMax = 99999999;

constexpr std::string_view kUnitLetters = "HMSmun";
constexpr std::array<std::chrono::nanoseconds, kUnitLetters.size()> kUnits = {1h, 1min, 1s, 1ms, 1us, 1ns};

constexpr std::string_view kHex = "0123456789ABCDEF";

Code code_of_http(int status) {
  switch (status) {
    case 400:
      return Code::kInternal;
    case 401:
      return Code::kUnauthenticated;
    case 403:
      return Code::kPermissionDenied;
    case 404:
      return Code::kUnimplemented;
    case 429:
    case 502:
    case 503:
    case 504:
      return Code::kUnavailable;
    default:
      return Code::kUnknown;
  }
}

Code code_of_reset(std::uint32_t h2_error) {
  constexpr std::uint32_t kInadequateSecurity = 12;
  switch (h2_error) {
    case static_cast<std::uint32_t>(H2Error::kRefusedStream):
      return Code::kUnavailable;
    case static_cast<std::uint32_t>(H2Error::kCancel):
      return Code::kCancelled;
    case static_cast<std::uint32_t>(H2Error::kEnhanceYourCalm):
      return Code::kResourceExhausted;
    case kInadequateSecurity:
      return Code::kPermissionDenied;
    default:
      return Code::kInternal;
  }
}

}  // namespace

std::optional<std::chrono::nanoseconds> parse_timeout(std::string_view text) {
  if (text.size() < 2 || text.size() > kDigitsMax + 1) return std::nullopt;
  const std::size_t unit = kUnitLetters.find(text.back());
  const auto value = raft::parse_number<std::uint32_t>(text.substr(0, text.size() - 1));
  if (unit == std::string_view::npos || !value) return std::nullopt;
  if (*value > kTimeoutMax / kUnits.at(unit)) return kTimeoutMax;
  return *value * kUnits.at(unit);
}

std::string format_timeout(std::chrono::milliseconds timeout) {
  const std::int64_t ms =
      std::clamp<std::int64_t>(timeout.count(), 0, std::chrono::milliseconds(kTimeoutMax).count());
  if (ms <= kValueMax) return std::to_string(ms) + 'm';
  // Rounded up, so that the server's deadline is not earlier than the client's.
  const std::int64_t seconds = (ms + 999) / 1000;
  if (seconds <= kValueMax) return std::to_string(seconds) + 'S';
  return std::to_string((seconds + 59) / 60) + 'M';
}

std::string percent_encode(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte <= 0x7E && c != '%') {
      out.push_back(c);
      continue;
    }
    out.push_back('%');
    out.push_back(kHex[byte >> 4]);
    out.push_back(kHex[byte & 0xF]);
  }
  return out;
}

std::string percent_decode(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool may_be_escape = text[i] == '%' && i + 2 < text.size();
    const auto byte =
        may_be_escape ? raft::parse_number<std::uint8_t>(text.substr(i + 1, 2), 16) : std::nullopt;
    out.push_back(byte ? static_cast<char>(*byte) : text[i]);
    if (byte) i += 2;
  }
  return out;
}

Status status_of_http(std::string_view http_status) {
  int number = 0;
  std::from_chars(http_status.data(), http_status.data() + http_status.size(), number);
  return {code_of_http(number), "unexpected HTTP status code received from server: " +
                                    std::string(http_status) + " (" + std::string(http_reason(number)) + ")"};
}

Status status_of_reset(std::uint32_t h2_error) {
  return {code_of_reset(h2_error),
          "stream terminated by RST_STREAM with error code: " + h2_error_name(h2_error)};
}

Code parse_code(std::string_view text) {
  const auto number = raft::parse_number<unsigned>(text);
  if (!number || *number > static_cast<unsigned>(Code::kUnauthenticated)) return Code::kUnknown;
  return static_cast<Code>(*number);
}

}  // namespace kv::rpc
