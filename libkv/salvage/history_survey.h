// Reads what is left of a damaged history, and finds out from which revision on it is complete.
#pragma once

#include <cstdint>
#include <limits>
#include <vector>

#include "libkv/mvcc/index/key_index.h"
#include "libkv/mvcc/rows/record.h"

namespace kv {

/// Revisions of which some or all changes are missing.
struct MissingRevisions {
  std::int64_t first = 0;
  std::int64_t last = 0;

  bool operator==(const MissingRevisions&) const = default;
};

/// A state must have the whole history after its compacted revision. So if changes are missing, all revisions
/// up to the last inconsistency have to be compacted. Holds the versions of all keys in memory, like a
/// member. Thread: one.
class HistorySurvey {
 public:
  /// `compacted` is the compacted revision of the damaged state, if it is known.
  explicit HistorySurvey(std::int64_t compacted) : compacted_(compacted) {}

  /// Adds the next record. `bytes` is the size of its row.
  void add(const Revision& revision, const Record& record, std::size_t bytes);
  /// Records may be missing after the previous one.
  void add_gap() { gap_ = true; }
  /// Has to be called after the last record. `revision` and `compacted` are those of the damaged state, as
  /// far as they are known.
  void finish(std::int64_t revision, std::int64_t compacted);

  /// The revisions up to this one have to be compacted.
  [[nodiscard]] std::int64_t compacted() const { return compacted_; }
  /// The newest revision.
  [[nodiscard]] std::int64_t newest() const;
  /// Whether a record remains when the state is compacted.
  [[nodiscard]] bool is_retained(const Revision& revision, const Record& record) const;
  /// The keys at the newest revision.
  [[nodiscard]] IndexView keys() const { return index_.view(); }
  /// In ascending order. Contains at most kMissingMax ranges; the last one then covers the rest.
  [[nodiscard]] const std::vector<MissingRevisions>& missing() const { return missing_; }

  static constexpr std::size_t kMissingMax = 100;

 private:
  void add_missing(std::int64_t first, std::int64_t last);

  NodePool pool_;
  KeyIndex index_{pool_};
  std::int64_t compacted_;
  Revision before_;
  bool gap_ = false;
  std::vector<MissingRevisions> missing_;
};

}  // namespace kv
