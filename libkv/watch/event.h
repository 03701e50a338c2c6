// A change in the form in which it is sent to watchers. It is encoded once for all of them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"
#include "libkv/mvcc/change.h"
#include "libkv/mvcc/revision.h"

namespace kv {

struct Event {
  Revision revision;
  std::string key;
  bool deleted = false;
  bool is_create = false;  ///< a put of a key that did not exist before
  /// The encoded mvccpb.Event (ETCD_API.md#messages). If the previous value is known, the message includes
  /// prev_kv; the first `plain_bytes` bytes are the message without it.
  std::string encoded;
  std::size_t plain_bytes = 0;
  /// For shared_message().
  mutable std::array<std::weak_ptr<const std::string>, 2> copies = {};

  [[nodiscard]] std::string_view message(bool with_previous) const {
    return std::string_view(encoded).substr(0, with_previous ? encoded.size() : plain_bytes);
  }
  /// Returns a copy of message(), which all callers share as long as one of them has it. Not thread-safe.
  [[nodiscard]] std::shared_ptr<const std::string> shared_message(bool with_previous) const {
    auto& known = copies[with_previous ? 1 : 0];
    auto copy = known.lock();
    if (copy == nullptr) known = copy = std::make_shared<const std::string>(message(with_previous));
    return copy;
  }
  /// Approximate memory usage in bytes.
  [[nodiscard]] std::size_t bytes() const { return sizeof(Event) + key.size() + encoded.size(); }
};

/// All events of a revision, in ascending order. Never empty.
struct RevisionEvents {
  std::int64_t revision = 0;
  std::vector<Event> events;
  std::size_t bytes = 0;
};

/// Encodes changes and groups them by revision. They must be in ascending order.
KV_EXPORT std::vector<RevisionEvents> to_events(std::vector<Change> changes);

}  // namespace kv
