#include "libkv/rpc/grpc/grpc_headers.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <string>
#include <utility>

#include "libkv/rpc/http/http_text.h"
#include "libkv/rpc/http2/h2_session.h"
#include "libraft/base/text.h"
#include "libraft/base/units.h"

namespace kv::rpc {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kDigitsMax = 8;
constexpr std::int64_t kValueMax = 99999999;

constexpr std::string_view kUnitLetters = "HMSmun";
constexpr std::array<std::chrono::nanoseconds, kUnitLetters.size()> kUnits = {1h, 1min, 1s, 1ms, 1us, 1ns};

/// All other statuses of HTTP mean kUnknown.
constexpr std::pair<int, Code> kHttpCodes[] = {{400, Code::kInternal},         {401, Code::kUnauthenticated},
                                               {403, Code::kPermissionDenied}, {404, Code::kUnimplemented},
                                               {429, Code::kUnavailable},      {502, Code::kUnavailable},
                                               {503, Code::kUnavailable},      {504, Code::kUnavailable}};

/// All other errors of HTTP/2 mean kInternal.
constexpr std::pair<H2Error, Code> kResetCodes[] = {{H2Error::kRefusedStream, Code::kUnavailable},
                                                    {H2Error::kCancel, Code::kCancelled},
                                                    {H2Error::kEnhanceYourCalm, Code::kResourceExhausted},
                                                    {H2Error::kInadequateSecurity, Code::kPermissionDenied}};

template <class Key>
Code code_in(const auto& table, Key key, Code otherwise) {
  const auto found = std::ranges::find(table, key, &std::pair<Key, Code>::first);
  return found == std::end(table) ? otherwise : found->second;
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
    } else {
      out += '%' + raft::upper_case(raft::format_hex(byte, 2));
    }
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
  return {code_in(kHttpCodes, number, Code::kUnknown),
          "unexpected HTTP status code received from server: " + std::string(http_status) + " (" +
              std::string(http_reason(number)) + ")"};
}

Status status_of_reset(std::uint32_t h2_error) {
  return {code_in(kResetCodes, static_cast<H2Error>(h2_error), Code::kInternal),
          "stream terminated by RST_STREAM with error code: " + h2_error_name(h2_error)};
}

Code parse_code(std::string_view text) {
  const auto number = raft::parse_number<unsigned>(text);
  if (!number || *number > static_cast<unsigned>(Code::kUnauthenticated)) return Code::kUnknown;
  return static_cast<Code>(*number);
}

}  // namespace kv::rpc
