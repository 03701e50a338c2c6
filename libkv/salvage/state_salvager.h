// Builds a valid snapshot from the rows that are left of a damaged state.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/snapshot/damaged_reader.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/result.h"

namespace kv {

class HistorySurvey;

/// Passes all intact rows of a damaged state to the visitor, the same ones each time.
using ReadDamagedState = std::function<raft::Result<void>(const DamagedStateVisitor&)>;
using WriteBytes = std::function<raft::Result<void>(std::string_view bytes)>;

struct DamagedState {
  ReadDamagedState read;
  std::optional<SnapshotHeader> header;  ///< nothing if it is not known
  /// Rows before the history can be missing although `read` does not report a gap there.
  bool tables_damaged = false;
};

/// Revisions of which some or all changes are missing.
struct MissingRevisions {
  std::int64_t first = 0;
  std::int64_t last = 0;

  bool operator==(const MissingRevisions&) const = default;
};

/// What a new snapshot contains, and what is missing.
struct SalvagedState {
  SnapshotHeader header;
  std::uint64_t keys = 0;
  std::uint64_t records = 0;
  std::optional<std::uint64_t> keys_before;  ///< number of keys in the damaged state, if it is known
  std::vector<MissingRevisions> missing;     ///< in ascending order
  bool tables_damaged = false;               ///< leases, members, users or roles can be missing
  bool has_auth = false;                     ///< there is a sign that users or roles have existed
  std::vector<std::string> changes;          ///< what was changed to make the state consistent, as sentences
};

/// Reads the damaged state twice: survey() finds out what is there, and write() writes it. The new snapshot
/// is meant for a new cluster, so sessions and alarms are left out. Holds an index of all keys in memory.
/// Thread: one.
class KV_EXPORT StateSalvager {
 public:
  explicit StateSalvager(DamagedState damaged);
  ~StateSalvager();
  StateSalvager(const StateSalvager&) = delete;
  StateSalvager& operator=(const StateSalvager&) = delete;

  /// Called once. Leaves out all changes after `revision_max`. Returns kCorruption if nothing can be read.
  [[nodiscard]] raft::Result<void> survey(
      std::int64_t revision_max = std::numeric_limits<std::int64_t>::max());
  /// Returns what may be missing of authentication, as sentences. If there are any, the new snapshot must not
  /// be used without an AuthRewriter. Requires survey(), like the next one.
  [[nodiscard]] const std::vector<std::string>& auth_doubts() const { return auth_doubts_; }
  [[nodiscard]] raft::Result<SalvagedState> write(const WriteBytes& sink);

 private:
  [[nodiscard]] raft::Result<void> take_row(std::string_view key, std::string_view value);
  void take_gap();
  void find_auth_doubts();
  /// Creates the leases that keys have, but that are missing.
  void restore_leases();
  [[nodiscard]] SnapshotHeader new_header() const;

  const DamagedState damaged_;
  const SnapshotHeader known_;
  std::int64_t revision_max_ = 0;
  std::unique_ptr<HistorySurvey> history_;
  std::optional<EndMark> mark_;
  std::map<std::string, std::string> tables_;
  raft::Configuration configuration_ = known_.configuration;
  std::vector<std::string> auth_doubts_;
  bool damaged_after_history_ = damaged_.tables_damaged;
  bool history_began_ = false;
  bool at_mark_ = false;  // the last row of the history was an end mark
  bool damaged_before_history_ = damaged_.tables_damaged;
  SalvagedState found_{.header = {}, .tables_damaged = damaged_.tables_damaged};
};

}  // namespace kv
