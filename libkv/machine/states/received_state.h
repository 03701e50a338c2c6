// A state that is received from another member as a snapshot, until it is installed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "libkv/machine/states/partial_snapshot.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/snapshot/copy/copied_history.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/core/snapshot.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/space.h"

namespace kv {

/// Builds the state from the chunks, and also keeps the chunks themselves. After a restart, the state is
/// built again from them, and the transfer continues. So a state on disk is either complete or deleted.
/// The tables of a copy are stored only once: they move into the state at the end.
class ReceivedState final : public raft::SnapshotSink {
 public:
  /// A snapshot that ends at another entry than the sender announced is rejected with kMismatch. `directory`
  /// is that of the states. `receiving` is described in StateMachineObserver.
  ReceivedState(const StateSinkOptions& options, const std::string& directory,
                const raft::IncomingSnapshot& snapshot, std::function<void(std::uint64_t)> receiving)
      : options_(options),
        sink_(options),
        partial_(*options.env, directory),
        snapshot_(snapshot),
        directory_(directory),
        receiving_(std::move(receiving)) {}
  ~ReceivedState() override {
    if (receiving_) receiving_(0);
    // The log may have accepted it. If not, the next start removes it.
    if (is_offered_ && sink_.store() != nullptr) sink_.take().reset();
  }

  /// Adds the chunks that were received before a restart. Must be called first.
  [[nodiscard]] raft::Result<void> open() {
    RETURN_IF_ERROR(partial_.remove_unless_of(snapshot_));
    drop_chunks_if_space_is_short();
    if (!keeps_chunks_) partial_.remove();
    RETURN_IF_ERROR(raft::check_room(directory_, raft::budget::kMarginBytes));
    if (!keeps_chunks_) return {};
    auto opened = partial_.open(snapshot_, [this](std::string_view chunk) { return replay(chunk); });
    if (!opened && opened.error().code != raft::ErrorCode::kIo) discard();
    return opened;
  }
  [[nodiscard]] std::uint64_t kept_chunks() const override { return partial_.chunks(); }
  [[nodiscard]] raft::Result<void> write(std::string_view bytes) override {
    drop_chunks_if_space_is_short();
    std::string note;
    if (is_for_copied_history(bytes)) {
      ASSIGN_OR_RETURN(note, copied_->write(bytes));
      bytes = note;
    } else {
      RETURN_IF_ERROR(add(bytes));
    }
    report_progress();
    return keeps_chunks_ ? partial_.append(bytes) : raft::Result<void>();
  }
  [[nodiscard]] raft::Result<raft::SnapshotInfo> finish() override {
    ASSIGN_OR_RETURN(const SnapshotHeader header, sink_.finish(copied_ ? &*copied_ : nullptr));
    if (header.last.index != snapshot_.last.index) {
      return raft::fail(raft::ErrorCode::kMismatch, "the snapshot",
                        "ends at index " + std::to_string(header.last.index.value()) +
                            ", but the leader announced " + std::to_string(snapshot_.last.index.value()));
    }
    RETURN_IF_ERROR(load_members(*sink_.store()));
    is_offered_ = true;
    return raft::SnapshotInfo{.last = header.last, .configuration = header.configuration};
  }
  void discard() override {
    is_offered_ = false;
    copied_.reset();
    partial_.remove();
  }

  /// Returns the completed state, and removes the chunks. Can be called once.
  [[nodiscard]] std::unique_ptr<Store> take() {
    partial_.remove();
    return sink_.take();
  }
  [[nodiscard]] const Store* store() const { return sink_.store(); }

 private:
  /// The transfer then needs less space, but begins again after a restart.
  void drop_chunks_if_space_is_short() {
    if (!keeps_chunks_ || raft::check_room(directory_, raft::budget::kRoomForCaches)) return;
    keeps_chunks_ = false;
    partial_.remove_chunks();
  }
  /// The first chunk shows whether the snapshot is a copy.
  bool is_for_copied_history(std::string_view chunk) {
    if (!copied_ && bytes_ == 0 && chunk.starts_with(kCopyPrelude)) copied_.emplace(options_, directory_);
    return copied_ && !copied_->is_complete();
  }
  raft::Result<void> replay(std::string_view kept) {
    RETURN_IF_ERROR(is_for_copied_history(kept) ? copied_->replay(kept) : add(kept));
    report_progress();
    return {};
  }
  void report_progress() const {
    if (receiving_) receiving_(bytes_ + (copied_ ? copied_->bytes() : 0));
  }
  raft::Result<void> add(std::string_view bytes) {
    bytes_ += bytes.size();
    return sink_.write(bytes);
  }

  const StateSinkOptions options_;
  StateSink sink_;
  std::optional<CopiedHistory> copied_;
  PartialSnapshot partial_;
  const raft::IncomingSnapshot snapshot_;
  const std::string directory_;
  const std::function<void(std::uint64_t)> receiving_;
  std::uint64_t bytes_ = 0;  // that were passed to sink_
  bool is_offered_ = false;  // to the log
  bool keeps_chunks_ = true;
};

}  // namespace kv
