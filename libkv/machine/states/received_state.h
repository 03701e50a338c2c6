// A state that is received from another member as a snapshot, until it is installed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "libkv/machine/states/partial_snapshot.h"
#include "libkv/snapshot/state_sink.h"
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
        receiving_(std::move(receiving)) {}
  ~ReceivedState() override {
    if (receiving_) receiving_(0);
  }

  /// Adds the chunks that were received before a restart. Must be called first.
  [[nodiscard]] raft::Result<void> open();
  [[nodiscard]] std::uint64_t kept_chunks() const override { return partial_.chunks(); }
  [[nodiscard]] raft::Result<void> write(std::string_view bytes) override;
  [[nodiscard]] raft::Result<raft::SnapshotInfo> finish() override;
  void discard() override { partial_.remove(); }

  /// Returns the completed state, and removes the chunks. Can be called once.
  [[nodiscard]] std::unique_ptr<Store> take();
  [[nodiscard]] const Store* store() const { return sink_.store(); }

 private:
  raft::Result<void> add(std::string_view bytes);

  StateSink sink_;
  PartialSnapshot partial_;
  const raft::IncomingSnapshot snapshot_;
  const std::function<void(std::uint64_t)> receiving_;
  std::uint64_t bytes_ = 0;
};

}  // namespace kv
