// Which files of a directory of backups or of a remote are no longer needed (FORMAT.md#retention). Pure
// functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libkv/backup/catalog.h"
#include "libkv/export.h"

namespace kv::backup {

struct RetentionPlan {
  /// The retention on the remote. Nothing that has expired by it is uploaded.
  std::optional<std::uint64_t> days;
  std::string longer;                 ///< the marker that asks for these days, if the uploader does not
  std::optional<KeepMarker> missing;  ///< the uploader has to add it
  std::vector<std::string> obsolete;  ///< its own markers, which it can delete
};
/// The longest retention of all uploaders applies on a remote. `chosen` is that of `owner`, and takes the
/// place of its markers at once, because a full remote may not accept a new one. Without a choice, an
/// uploader only has a retention if there are others that may delete what it sends.
KV_EXPORT RetentionPlan plan_retention(const std::vector<KeepMarker>& markers, std::uint64_t owner,
                                       std::optional<std::uint64_t> chosen);

/// Returns the beginning of the last `days` days. If the clock may have jumped ahead in the last hours, they
/// are counted from the time before that.
KV_EXPORT Time expiry_cutoff(const Catalog& catalog, std::uint64_t days);
/// Returns the files that no state after `cutoff` needs, backups first. So each history keeps its newest
/// backup before that time, and all later files. Backups and pieces from before `since` are left out.
KV_EXPORT std::vector<std::string> expired_files(const Catalog& catalog, Time cutoff, Time since = {});

/// Whether each history can be restored up to the same entry without the `deleted` files. This must hold for
/// every deletion, whatever its reason.
KV_EXPORT bool keeps_newest_states(const Catalog& catalog, const std::vector<std::string>& deleted);

}  // namespace kv::backup
