// The encoded events that are kept in memory: those of the most recent revisions, and history that was read
// from disk, because other watchers may need it as well.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "libkv/watch/event.h"

namespace kv {

/// For watchers that are only slightly behind: consecutive revisions, up to the newest that was applied. The
/// size in bytes is limited.
class RecentRevisions {
 public:
  explicit RecentRevisions(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  /// Removes everything. The next revision to be added is `next`.
  void restart(std::int64_t next);
  /// Adds the next revision.
  const RevisionEvents& push(RevisionEvents revision, bool with_previous);
  /// Removes the oldest revisions, if necessary all, until the limit is met.
  void trim();

  /// Returns the oldest revision from which on all revisions are available; if `with_previous` is set, with
  /// previous values. Returns next() if there is none.
  [[nodiscard]] std::int64_t first(bool with_previous) const {
    const std::int64_t oldest = next() - static_cast<std::int64_t>(revisions_.size());
    return with_previous ? std::max(oldest, first_with_previous_) : oldest;
  }
  [[nodiscard]] std::int64_t next() const { return next_; }
  [[nodiscard]] bool covers(std::int64_t from, bool with_previous) const {
    return from >= first(with_previous);
  }
  /// Requires covers(revision) and revision < next().
  [[nodiscard]] const RevisionEvents& at(std::int64_t revision) const {
    return revisions_[static_cast<std::size_t>(revision - first(false))];
  }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  const std::size_t bytes_max_;
  std::deque<RevisionEvents> revisions_;
  std::int64_t next_ = 0;
  std::int64_t first_with_previous_ = 0;  // events from this revision on include previous values
  std::size_t bytes_ = 0;
};

/// The revisions `from` to `to`. `revisions` contains only those that have events; after a compaction, some
/// have none.
struct HistorySlice {
  std::int64_t from = 0;
  std::int64_t to = 0;
  bool with_previous = false;
  std::vector<RevisionEvents> revisions;

  /// Approximate memory usage in bytes.
  [[nodiscard]] std::size_t bytes() const;
};

/// Slices that do not overlap. The size in bytes is limited: the slice that was read first is removed first.
class HistoryCache {
 public:
  explicit HistoryCache(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  void clear();
  /// Adds a slice, and removes those that overlap it. Requires from <= to.
  const HistorySlice& add(HistorySlice slice);
  /// Removes slices, if necessary all, until the limit is met.
  void trim();

  /// Returns the slice that contains `revision`, or null. If `with_previous` is set, the slice must include
  /// the previous values.
  [[nodiscard]] const HistorySlice* find(std::int64_t revision, bool with_previous) const;
  /// Returns the first revision of the next slice that begins after `revision`.
  [[nodiscard]] std::optional<std::int64_t> next_after(std::int64_t revision) const;
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  using Slices = std::list<HistorySlice>;

  void drop(Slices::iterator slice);

  const std::size_t bytes_max_;
  Slices slices_;                                   // in the order in which they were read
  std::map<std::int64_t, Slices::iterator> by_to_;  // by their last revision
  std::size_t bytes_ = 0;
};

}  // namespace kv
