// Files on a remote whose names tell readers what the others cannot (FORMAT.md#markers). Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libkv/backup/catalog.h"
#include "libkv/export.h"

namespace kv::backup {

/// Returns the key to which a history is being uploaded, or several if the remote does not show which it is.
KV_EXPORT std::set<KeyId> current_keys(const Catalog& remote, const History& history);

struct MarkerPlan {
  std::optional<KeyMarker> key;
  std::vector<std::string> obsolete;
  std::vector<EndMarker> ends;  ///< the caller adds these, because only the directory shows them
};
/// Returns what an uploader of this history and key has to add to the remote, and what it can delete.
KV_EXPORT MarkerPlan plan_markers(const Catalog& remote, const History& history, KeyId key);
/// Whether the remote has the history of `end`, but does not know yet that it has ended.
KV_EXPORT bool lacks_end_marker(const Catalog& remote, const EndMarker& end);

}  // namespace kv::backup
