// The row that stores the newest applied cluster configuration (libkv/mvcc/FORMAT.md).
#pragma once

#include <string>
#include <string_view>

#include "libkv/mvcc/table_row.h"
#include "libraft/base/result.h"
#include "libraft/core/membership.h"

namespace kv {

class Store;

std::string configuration_key(raft::Index index);
/// The index must be above 0: a state that has never applied a configuration has no
/// such row.
TableRow configuration_row(const raft::Configuration& configuration);
/// Returns kCorruption, or kMismatch if the version of the row is unknown.
raft::Result<raft::Configuration> decode_configuration(std::string_view key, std::string_view value);
/// Returns an empty configuration with index 0 if there is no such row.
raft::Result<raft::Configuration> load_configuration(const Store& store);

}  // namespace kv
