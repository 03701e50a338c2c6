// Tells the operator what to do about a member that has stopped or cannot start.
#pragma once

#include "libkv/directory/data_directory.h"

namespace kv::member {

/// Adds the remedy to an error of the log or the database that shows damage. Returns others unchanged.
raft::Error with_repair_advice(raft::Error error, const DataDirectory& directory);

template <class T>
raft::Result<T> with_repair_advice(raft::Result<T> result, const DataDirectory& directory) {
  if (result) return result;
  return raft::fail(with_repair_advice(std::move(result.error()), directory));
}

/// The same for any error about a full disk.
raft::Error with_space_advice(raft::Error error);

}  // namespace kv::member
