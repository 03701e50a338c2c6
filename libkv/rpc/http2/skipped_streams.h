// Detects requests that a client sends in another order than that of their stream IDs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace kv::rpc {

/// Such a request is a connection error (RFC 9113 section 5.1.1). nghttp2 ignores it, because it cannot tell
/// it from the late trailers of a stream that was reset. Only the latest gaps between IDs are remembered.
class SkippedStreams {
 public:
  /// Takes the ID of each HEADERS frame. Returns false if the client has skipped it before.
  bool admit(std::int32_t id) {
    if (id <= last_)
      return std::ranges::none_of(gaps_, [id](const Gap& gap) { return gap.after < id && id < gap.before; });
    if (id - last_ > 2) {
      if (gaps_.size() == kGapsMax) gaps_.erase(gaps_.begin());
      gaps_.push_back({last_, id});
    }
    last_ = id;
    return true;
  }

 private:
  static constexpr std::size_t kGapsMax = 64;

  struct Gap {
    std::int32_t after = 0;
    std::int32_t before = 0;
  };

  std::int32_t last_ = 0;
  std::vector<Gap> gaps_;
};

}  // namespace kv::rpc
