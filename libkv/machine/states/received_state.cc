#include "libkv/machine/states/received_state.h"

#include "libkv/machine/tables/member_table.h"

namespace kv {

raft::Result<void> ReceivedState::open() {
  return partial_.open(snapshot_, [this](std::string_view chunk) { return add(chunk); });
}

raft::Result<void> ReceivedState::write(std::string_view bytes) {
  RETURN_IF_ERROR(add(bytes));
  return partial_.append(bytes);
}

raft::Result<void> ReceivedState::add(std::string_view bytes) {
  bytes_ += bytes.size();
  if (receiving_) receiving_(bytes_);
  return sink_.write(bytes);
}

raft::Result<raft::SnapshotInfo> ReceivedState::finish() {
  ASSIGN_OR_RETURN(const SnapshotHeader header, sink_.finish());
  if (header.last.index != snapshot_.last.index) {
    return raft::fail(raft::ErrorCode::kMismatch, "the snapshot",
                      "ends at index " + std::to_string(header.last.index.value()) +
                          ", but the leader announced " + std::to_string(snapshot_.last.index.value()));
  }
  if (auto members = load_members(*sink_.store()); !members) return raft::fail(std::move(members.error()));
  return raft::SnapshotInfo{.last = header.last, .configuration = header.configuration};
}

std::unique_ptr<Store> ReceivedState::take() {
  partial_.remove();
  return sink_.take();
}

}  // namespace kv
