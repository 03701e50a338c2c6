// Decides which of the keys and values that a write returns are read while it is applied.
#pragma once

#include <cstddef>
#include <expected>
#include <optional>
#include <vector>

#include "libkv/machine/apply/unread_results.h"
#include "libkv/machine/state_machine.h"
#include "libkv/mvcc/store.h"

namespace kv {

/// For one command. All members apply it, so it must not need much time or memory for its result:
///   - If nobody waits for the result, nothing is read.
///   - If a client waits for it at this member, what is large is left to be read later (UnreadResults).
///   - In a session, every member reads as much as a session stores, so that all store the same.
class ResultReader {
 public:
  /// If `is_awaited` is empty, everything is read. `stored_bytes_max` is set if the command is in a session.
  /// The arguments must outlive the reader.
  ResultReader(const Store& store, const Command& command, const IsAwaited& is_awaited,
               std::optional<std::size_t> stored_bytes_max)
      : store_(store), command_(command), is_awaited_(is_awaited), stored_bytes_left_(stored_bytes_max) {}

  /// Must be called before each range, put and deletion.
  void begin_step() { ++steps_; }
  /// Reads a range for the current step, or returns an empty result.
  [[nodiscard]] std::expected<RangeResult, ReadFault> read(const RangeOp& op);

  /// Whether a session cannot store the result.
  [[nodiscard]] bool is_too_large_to_store() const { return is_too_large_to_store_; }
  /// What read() has left out, and a client waits for.
  [[nodiscard]] std::vector<UnreadRange> take_unread() { return std::move(unread_); }

 private:
  [[nodiscard]] std::expected<std::optional<RangeResult>, ReadFault> read_if_storable(RangeOp op);

  const Store& store_;
  const Command& command_;
  const IsAwaited& is_awaited_;
  std::optional<std::size_t> stored_bytes_left_;
  bool is_too_large_to_store_ = false;
  ReadBudget budget_{.keys = 1000, .bytes = 64U << 10U};  // for a client that waits
  std::size_t steps_ = 0;
  std::vector<UnreadRange> unread_;
};

}  // namespace kv
