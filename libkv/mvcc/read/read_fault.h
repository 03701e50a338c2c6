// Functions that return the two kinds of ReadFault.
#pragma once

#include <expected>
#include <utility>

#include "libkv/mvcc/read_view.h"

namespace kv {

inline std::unexpected<ReadFault> refuse(KvError error) {
  return std::unexpected(ReadFault{.refused = error, .storage_error = std::nullopt});
}
inline std::unexpected<ReadFault> storage_error(raft::Error error) {
  return std::unexpected(ReadFault{.refused = std::nullopt, .storage_error = std::move(error)});
}

}  // namespace kv
