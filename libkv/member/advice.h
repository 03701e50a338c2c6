// Tells the operator what to do about a member that has stopped or cannot start.
#pragma once

#include "libkv/directory/data_directory.h"
#include "libraft/repair/record.h"

namespace kv::member {

/// Appends the remedy if `error` shows that `part` is damaged. Returns other errors unchanged.
raft::Error with_repair_advice(raft::Error error, const DataDirectory& directory, raft::DamagedPart part);

template <class T>
raft::Result<T> with_repair_advice(raft::Result<T> result, const DataDirectory& directory,
                                   raft::DamagedPart part) {
  if (result) return result;
  return raft::fail(with_repair_advice(std::move(result.error()), directory, part));
}

/// Appends the remedy if `error` is about a full disk.
raft::Error with_space_advice(raft::Error error);

}  // namespace kv::member
