// The terms for response headers (ETCD_API.md#response-headers).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>

#include "libraft/core/types.h"

namespace kv {

/// Remembers the revisions at which the last applied terms began. A response may be made from an old view, or
/// long after its data was read. Thread: any, but only one calls on_applied().
class AppliedTerms {
 public:
  static constexpr std::size_t kTermsMax = 64;

  AppliedTerms(raft::Term term, std::int64_t revision) : revision_(revision) { begin(term, 0); }

  /// Entries of the terms `first` to `last` were applied, and the store now has `revision`.
  void on_applied(raft::Term first, raft::Term last, std::int64_t revision) {
    if (first > newest()) begin(first, revision_);
    if (last > newest()) begin(last, revision);
    revision_ = revision;
  }

  [[nodiscard]] raft::Term newest() const { return raft::Term(newest_.load()); }

  /// Returns the newest applied term before which nothing was written that `revision` lacks.
  [[nodiscard]] raft::Term at(std::int64_t revision) const {
    if (const raft::Term term = newest(); revision >= newest_revision_.load()) return term;
    const std::lock_guard lock(mutex_);
    for (const Beginning& one : beginnings_) {
      if (revision >= one.revision) return one.term;
    }
    return raft::Term(1);  // clients do not check the term 0
  }

 private:
  struct Beginning {
    raft::Term term;
    std::int64_t revision = 0;
  };

  void begin(raft::Term term, std::int64_t revision) {
    const std::lock_guard lock(mutex_);
    beginnings_.push_front({term, revision});
    if (beginnings_.size() > kTermsMax) beginnings_.pop_back();
    newest_revision_ = revision;  // first, so that at() never pairs a term with an earlier one's revision
    newest_ = term.value();
  }

  std::int64_t revision_;
  std::atomic<std::uint64_t> newest_ = 0;
  std::atomic<std::int64_t> newest_revision_ = 0;
  mutable std::mutex mutex_;          // guards beginnings_
  std::deque<Beginning> beginnings_;  // the newest first
};

}  // namespace kv
