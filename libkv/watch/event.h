// A change in the form in which it is sent to watchers. It is encoded once for all of them.
#pragma once

#include <cstddef>
#include <cstdint>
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

  [[nodiscard]] std::string_view message(bool with_previous) const {
    return std::string_view(encoded).substr(0, with_previous ? encoded.size() : plain_bytes);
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
