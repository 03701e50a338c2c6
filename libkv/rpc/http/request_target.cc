#include "libkv/rpc/http/request_target.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "libkv/rpc/http/http_text.h"
#include "libraft/base/text.h"
#include "libraft/base/units.h"

namespace kv::rpc {
namespace {

constexpr std::size_t kEscapeBytes = 3;

/// Returns the character that the escape sequence at the beginning of `text` stands for, if there is one.
std::optional<char> escaped_character(std::string_view text) {
  if (text.size() < kEscapeBytes || text.front() != '%') return std::nullopt;
  const auto byte = raft::parse_number<std::uint8_t>(text.substr(1, 2), 16);
  return byte ? std::optional(static_cast<char>(*byte)) : std::nullopt;
}

bool is_unreserved(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         std::string_view("-._~").contains(c);
}

bool is_valid_path(std::string_view path) {
  for (auto at = path.find('%'); at != std::string_view::npos; at = path.find('%', at + 1)) {
    if (!escaped_character(path.substr(at))) return false;
  }
  return path.starts_with('/');
}

/// A slash at the end stays.
std::string clean_path(std::string_view path) {
  const bool ends_with_slash = path.ends_with('/');
  std::string clean;
  while (!path.empty()) {
    const std::string_view segment = path.substr(0, path.find('/'));
    path.remove_prefix(std::min(segment.size() + 1, path.size()));
    if (segment.empty() || segment == ".") continue;
    if (segment != "..") {
      clean.append("/").append(segment);
    } else if (!clean.empty()) {
      clean.erase(clean.rfind('/'));
    }
  }
  if (clean.empty() || ends_with_slash) clean += '/';
  return clean;
}

/// Browsers read a backslash as a slash and drop tabs, so such a location could name another host.
std::string as_location(std::string_view target) {
  std::string location;
  for (const char c : target) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte > ' ' && byte <= '~' && c != '\\') {
      location += c;
    } else {
      location.append("%").append(raft::format_hex(byte, 2));
    }
  }
  return location;
}

}  // namespace

std::optional<AbsoluteTarget> split_absolute_target(std::string_view target) {
  constexpr std::string_view kSeparator = "://";
  if (target.starts_with('/')) return std::nullopt;
  const std::string scheme = raft::lower_case(std::string(target.substr(0, target.find(kSeparator))));
  if (scheme.size() == target.size() || (scheme != "http" && scheme != "https")) return std::nullopt;
  target.remove_prefix(scheme.size() + kSeparator.size());
  std::string_view host = target.substr(0, target.find_first_of("/?"));
  target.remove_prefix(host.size());
  if (const auto at = host.rfind('@'); at != std::string_view::npos) host.remove_prefix(at + 1);
  return AbsoluteTarget{.host = std::string(host),
                        .target = std::string(target.starts_with('/') ? "" : "/").append(target)};
}

std::string decode_unreserved(std::string_view target) {
  std::string decoded;
  while (!target.empty()) {
    const auto escaped = escaped_character(target);
    const bool decodes = escaped && is_unreserved(*escaped);
    decoded += decodes ? *escaped : target.front();
    target.remove_prefix(decodes ? kEscapeBytes : 1);
  }
  return decoded;
}

HttpHandler with_clean_paths(HttpHandler next) {
  return [next = std::move(next)](HttpRequest request, std::function<void(HttpResponse)> answer) {
    const std::string_view target = request.target;
    const std::string_view path = target.substr(0, target.find('?'));
    if (!is_valid_path(path)) return answer(plain_response(400));
    if (std::string clean = clean_path(path); clean != path) {
      HttpResponse redirection = plain_response(307);  // the method and the body stay
      redirection.headers.emplace_back("Location", as_location(clean.append(target.substr(path.size()))));
      return answer(std::move(redirection));
    }
    if (target.contains('%')) request.target = decode_unreserved(target);
    next(std::move(request), std::move(answer));
  };
}

}  // namespace kv::rpc
