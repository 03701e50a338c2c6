// The state that a program has given to a Node, of either kind.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/node/node.h"

namespace raft {

/// Presents a MemoryState as a DiskState that stores nothing itself, and consists of a single record.
class MemoryStateAdapter final : public DiskState {
 public:
  explicit MemoryStateAdapter(MemoryState& state) : state_(state) {}

  Result<Index> last_stored() override { return Index(); }
  Result<std::string> apply(Index /*index*/, std::string_view command) override {
    return state_.apply(command);
  }
  Result<void> sync() override { return {}; }
  Result<Records> save() override {
    return Records([saved = std::optional(state_.save())]() mutable -> Result<std::optional<std::string>> {
      return std::exchange(saved, std::nullopt);
    });
  }
  Result<void> load(Index /*index*/, Records records) override {
    ASSIGN_OR_RETURN(const std::optional<std::string> saved, records());
    RAFT_CHECK(saved.has_value());  // StateFile::open() has checked that
    return state_.load(*saved);
  }

 private:
  MemoryState& state_;
};

/// Refers to the state of the program, which must outlive all copies.
class ProgramState {
 public:
  // NOLINTBEGIN(*-explicit-constructor): either kind of state can be passed where this is expected
  ProgramState(DiskState& state) : state_(&state) {}
  ProgramState(MemoryState& state)
      : adapter_(std::make_shared<MemoryStateAdapter>(state)), state_(adapter_.get()) {}
  // NOLINTEND(*-explicit-constructor)

  DiskState* operator->() const { return state_; }
  /// If so, the node keeps the records of the state in its own file.
  [[nodiscard]] bool is_in_memory() const { return adapter_ != nullptr; }

 private:
  std::shared_ptr<MemoryStateAdapter> adapter_;  // shared by the runs of a node
  DiskState* state_;
};

}  // namespace raft
