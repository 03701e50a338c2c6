// A state that is received from another member as a snapshot, until it is installed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "libkv/machine/states/partial_snapshot.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/space.h"
#include "libraft/node/snapshot.h"

namespace kv {

/// Builds the state from the chunks, and also keeps the chunks themselves. After a restart, the state is
/// built again from them, and the transfer continues. So a state on disk is either complete or deleted.
class ReceivedState final : public raft::SnapshotSink {
 public:
  /// A snapshot that ends at another entry than the sender announced is rejected with kMismatch. `directory`
  /// is that of the states. `receiving` is described in StateMachineObserver.
  ReceivedState(const StateSinkOptions& options, const std::string& directory,
                const raft::IncomingSnapshot& snapshot, std::function<void(std::uint64_t)> receiving)
      : sink_(options),
        partial_(*options.env, directory),
        snapshot_(snapshot),
        directory_(directory),
        receiving_(std::move(receiving)) {}
  ~ReceivedState() override {
    if (receiving_) receiving_(0);
  }

  /// Adds the chunks that were received before a restart. Must be called first.
  [[nodiscard]] raft::Result<void> open() {
    drop_chunks_if_space_is_short();
    RETURN_IF_ERROR(raft::check_room(directory_, raft::budget::kMarginBytes));
    if (!keeps_chunks_) return {};
    auto opened = partial_.open(snapshot_, [this](std::string_view chunk) { return add(chunk); });
    if (!opened && raft::is_postponed(opened.error())) discard();
    return opened;
  }
  [[nodiscard]] std::uint64_t kept_chunks() const override { return partial_.chunks(); }
  [[nodiscard]] raft::Result<void> write(std::string_view bytes) override {
    drop_chunks_if_space_is_short();
    RETURN_IF_ERROR(add(bytes));
    return keeps_chunks_ ? partial_.append(bytes) : raft::Result<void>();
  }
  [[nodiscard]] raft::Result<raft::SnapshotInfo> finish() override {
    ASSIGN_OR_RETURN(const SnapshotHeader header, sink_.finish());
    if (header.last.index != snapshot_.last.index) {
      return raft::fail(raft::ErrorCode::kMismatch, "the snapshot",
                        "ends at index " + std::to_string(header.last.index.value()) +
                            ", but the leader announced " + std::to_string(snapshot_.last.index.value()));
    }
    RETURN_IF_ERROR(load_members(*sink_.store()));
    return raft::SnapshotInfo{.last = header.last, .configuration = header.configuration};
  }
  void discard() override { partial_.remove(); }

  /// Returns the completed state, and removes the chunks. Can be called once.
  [[nodiscard]] std::unique_ptr<Store> take() {
    partial_.remove();
    return sink_.take();
  }
  [[nodiscard]] const Store* store() const { return sink_.store(); }

 private:
  /// The transfer then needs half the space, but begins again after a restart.
  void drop_chunks_if_space_is_short() {
    if (!keeps_chunks_ || raft::check_room(directory_, raft::budget::kRoomForCaches)) return;
    keeps_chunks_ = false;
    partial_.remove();
  }
  raft::Result<void> add(std::string_view bytes) {
    bytes_ += bytes.size();
    if (receiving_) receiving_(bytes_);
    return sink_.write(bytes);
  }

  StateSink sink_;
  PartialSnapshot partial_;
  const raft::IncomingSnapshot snapshot_;
  const std::string directory_;
  const std::function<void(std::uint64_t)> receiving_;
  std::uint64_t bytes_ = 0;
  bool keeps_chunks_ = true;
};

}  // namespace kv
