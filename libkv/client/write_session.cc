#include "libkv/client/write_session.h"

#include <utility>

namespace kv::client {

void WriteSession::open(std::string id) {
  const std::lock_guard lock(mutex_);
  id_ = std::move(id);
  next_ = 1;
  in_flight_.clear();
}

std::optional<WriteSession::WriteId> WriteSession::begin() {
  const std::lock_guard lock(mutex_);
  if (id_.empty()) return std::nullopt;
  const std::uint64_t sequence = next_++;
  in_flight_.insert(sequence);
  return WriteId{.id = id_, .sequence = sequence, .acknowledged = *in_flight_.begin() - 1};
}

void WriteSession::end(const WriteId& write_id) {
  const std::lock_guard lock(mutex_);
  if (write_id.id == id_) in_flight_.erase(write_id.sequence);
}

rpc::Metadata WriteSession::WriteId::metadata() const {
  return {{"kvd-session", id},
          {"kvd-sequence", std::to_string(sequence)},
          {"kvd-acknowledged", std::to_string(acknowledged)}};
}

}  // namespace kv::client
