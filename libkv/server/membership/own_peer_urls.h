// The URLs at which other members can reach this one.
#pragma once

#include <string>
#include <vector>

namespace kv {

struct OwnPeerUrls {
  /// The configured URLs, sorted.
  std::vector<std::string> urls;
  /// If not empty, the configured URLs are new and must still be announced to the cluster. Contains the lists
  /// of URLs that they may replace, each sorted. If the member table contains any other URLs, an
  /// administrator has set them, and they are kept.
  std::vector<std::vector<std::string>> replaces;

  bool operator==(const OwnPeerUrls&) const = default;
};

}  // namespace kv
