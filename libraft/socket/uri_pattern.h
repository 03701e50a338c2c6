// The entries of TlsOptions::allowed_uris. Pure code.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace raft {

/// What is_uri_pattern() demands, for error messages.
inline constexpr const char* kUriPatternRule =
    "must have URIs like spiffe://example.org/kvd; a * is only possible as the last part of a path";

inline bool is_uri_pattern(std::string_view pattern) {
  if (pattern.ends_with("/*")) pattern.remove_suffix(1);
  const auto colon = pattern.find(':');
  return colon > 0 && colon < pattern.find('/') && !pattern.ends_with(':') && !pattern.ends_with("//") &&
         std::ranges::all_of(pattern, [](char c) { return c > ' ' && c <= '~' && c != '*'; });
}

/// Whether `path` has the segment "." or "..", also with percent-encoding (RFC 3986 section 6.2.2).
inline bool has_dot_segment(std::string_view path) {
  std::size_t dots = 0;
  bool has_only_dots = true;
  for (path = path.substr(0, path.find_first_of("?#"));;) {
    const bool is_encoded = path.starts_with("%2e") || path.starts_with("%2E");
    if (path.empty() || path.front() == '/') {
      if (has_only_dots && (dots == 1 || dots == 2)) return true;
      if (path.empty()) return false;
      dots = 0;
      has_only_dots = true;
    } else if (is_encoded || path.front() == '.') {
      ++dots;
    } else {
      has_only_dots = false;
    }
    path.remove_prefix(is_encoded ? 3 : 1);
  }
}

inline constexpr std::string_view kSpiffeScheme = "spiffe://";

/// Whether `uri` is a SPIFFE ID with a path, which no parser can take for another ID.
inline bool is_workload_id(std::string_view uri) {
  if (!uri.starts_with(kSpiffeScheme)) return false;
  uri.remove_prefix(kSpiffeScheme.size());
  const auto is_plain = [](char c) { return c > ' ' && c <= '~' && c != '%' && c != '?' && c != '#'; };
  const std::size_t path = uri.find('/');
  return path > 0 && path < uri.find_first_of(":@") && !uri.ends_with('/') && !uri.contains("//") &&
         !has_dot_segment(uri) && std::ranges::all_of(uri, is_plain);
}

inline bool matches_uri(std::string_view pattern, std::string_view uri) {
  if (!pattern.ends_with("/*")) return uri == pattern;
  pattern.remove_suffix(1);
  return uri.size() > pattern.size() && uri.starts_with(pattern) &&
         !has_dot_segment(uri.substr(pattern.size()));
}

}  // namespace raft
