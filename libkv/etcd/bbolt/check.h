// Checks that the pages of a bbolt database are consistent.
#pragma once

#include "libkv/etcd/bbolt/database.h"
#include "libkv/export.h"
#include "libraft/base/result.h"

namespace kv::bbolt {

/// Reads all pages. Fails with kCorruption if a page is used twice, or is neither used nor free. `bbolt
/// check` and `etcdutl snapshot status` make the same check. Needs one bit of memory for each page.
KV_EXPORT raft::Result<void> check_pages(const Database& database);

}  // namespace kv::bbolt
