// The table of active alarms, which is part of the replicated state, and the operations that they forbid.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/machine/alarm.h"
#include "libkv/machine/command.h"
#include "libkv/machine/outcome.h"
#include "libkv/mvcc/range.h"
#include "libkv/mvcc/table_row.h"
#include "libraft/base/result.h"

namespace kv {

class Store;

/// Only changed by applied commands, so it is the same on every member. Readers get a copy. Not thread-safe.
class AlarmTable {
 public:
  static raft::Result<AlarmTable> from_rows(const std::vector<TableRow>& rows);

  /// Adds an alarm. Returns it as stored: if it was active already, the existing entry stays as it is.
  Alarm activate(const Alarm& alarm);
  /// Removes an alarm and returns it, or nullopt if it was not active. With `automatic_only`, an alarm that
  /// an administrator raised is kept.
  std::optional<Alarm> deactivate(raft::NodeId member, AlarmType type, bool automatic_only);

  /// The error with which the active alarms reject this operation, or nullopt if it is allowed
  /// (ETCD_API.md#quota).
  [[nodiscard]] std::optional<KvError> refusal(const Operation& operation) const;

  /// Sorted by type, then by member.
  [[nodiscard]] std::vector<Alarm> list() const;
  [[nodiscard]] bool any(AlarmType type) const;

  /// The key-value pair that stores an alarm in the database.
  static TableRow row(const Alarm& alarm);
  static std::string row_key(raft::NodeId member, AlarmType type);

 private:
  std::map<std::pair<AlarmType, raft::NodeId>, Alarm> alarms_;
};

/// Activates or deactivates an alarm.
AlarmResult apply_alarm(Store& store, AlarmTable& alarms, const AlarmOp& op);

/// The number of bytes that a write counts against the quota, computed as in etcd. 0 for operations that do
/// not add data.
std::uint64_t cost_of(const Operation& operation);

}  // namespace kv
