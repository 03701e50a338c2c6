// Which files of a directory of backups or of a remote are no longer needed (FORMAT.md#retention). Pure
// functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "libkv/backup/catalog.h"
#include "libkv/export.h"

namespace kv::backup {

/// Returns the beginning of the last `days` days. If the clock may have jumped ahead in the last hours, they
/// are counted from the time before that.
KV_EXPORT std::uint64_t expiry_cutoff(const Catalog& catalog, std::uint64_t days);
/// Returns the files that no state after `cutoff` needs, backups first. So each history keeps its newest
/// backup before that time, and all later files.
KV_EXPORT std::vector<std::string> expired_files(const Catalog& catalog, std::uint64_t cutoff);

}  // namespace kv::backup
