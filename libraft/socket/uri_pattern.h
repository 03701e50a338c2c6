// The entries of TlsOptions::allowed_uris. Pure code.
#pragma once

#include <algorithm>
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

inline bool matches_uri(std::string_view pattern, std::string_view uri) {
  if (!pattern.ends_with("/*")) return uri == pattern;
  pattern.remove_suffix(1);
  return uri.size() > pattern.size() && uri.starts_with(pattern);
}

}  // namespace raft
