// Lets the responses to many watchers of a large revision share their memory.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/mvcc/revision.h"

namespace kv::api {

/// Knows the parts of responses for as long as a call has them queued. Not thread-safe.
class SharedParts {
 public:
  /// Returns a copy of `bytes`, which end at the event `last`, or the same copy as an earlier call.
  [[nodiscard]] std::shared_ptr<const std::string> share(Revision last, std::string_view bytes) {
    if (parts_.size() > 2 * queued_) {
      std::erase_if(parts_, [](const auto& entry) { return entry.second.expired(); });
      queued_ = parts_.size();
    }
    auto& known = parts_[{last, bytes.size()}];
    auto part = known.lock();
    if (part == nullptr || *part != bytes) known = part = std::make_shared<const std::string>(bytes);
    return part;
  }

 private:
  std::map<std::pair<Revision, std::size_t>, std::weak_ptr<const std::string>> parts_;
  std::size_t queued_ = 0;  // the size of parts_ when the sent ones were last removed
};

}  // namespace kv::api
