#include "libkv/salvage/history_survey.h"

#include <algorithm>

#include "libkv/mvcc/index/history.h"
#include "libkv/mvcc/rows/recover.h"

namespace kv {

void HistorySurvey::add(const Revision& revision, const Record& record, std::size_t bytes) {
  // The last revision before the record of which all changes can be there.
  const std::int64_t whole = revision.sub == 0 ? revision.main - 1 : revision.main;
  // Other changes of the previous revision can be missing too.
  if (std::exchange(gap_, false) && (before_.main > 0 || whole > kRevisionOfEmptyStore)) {
    add_missing(std::max(before_.main, kRevisionOfEmptyStore + 1), whole);
    compacted_ = std::max(compacted_, before_.main);
  }
  const std::int64_t reached = newest();
  const bool next_change = revision.main == before_.main && revision.sub == before_.sub + 1;
  const bool next_request = revision.main == reached + 1 && revision.sub == 0;
  if (revision.main > std::max(compacted_, kRevisionOfEmptyStore) && !next_change && !next_request) {
    add_missing(reached + 1, whole);
    compacted_ = whole;
  }
  bool continues = true;
  index_.add_version(record.key, [&](const Entry* before) {
    continues = revision.main <= compacted_ || follows(revision, record, before);
    return NewVersion{.revision = revision,
                      .create = record.create,
                      .version = record.version,
                      .lease = record.lease,
                      .size = static_cast<std::uint32_t>(bytes),
                      .deleted = record.deleted};
  });
  // An earlier version of this key is missing.
  if (!continues) compacted_ = revision.main;
  before_ = revision;
}

void HistorySurvey::finish(std::int64_t revision, std::int64_t compacted) {
  compacted_ = std::max(compacted_, std::min(compacted, revision));
  if (newest() < revision) {
    add_missing(gap_ ? std::max(before_.main, kRevisionOfEmptyStore + 1) : newest() + 1, revision);
  } else if (gap_) {
    add_missing(newest(), newest());
  }
}

std::int64_t HistorySurvey::newest() const {
  return std::max({before_.main, compacted_, kRevisionOfEmptyStore});
}

bool HistorySurvey::is_retained(const Revision& revision, const Record& record) const {
  if (revision.main > compacted_) return true;
  if (record.deleted && revision.main < compacted_) return false;
  const Entry* const entry = index_.view().find(record.key);
  const auto last = entry == nullptr ? std::nullopt : version_at(*entry, compacted_);
  return last && last->revision() == revision;
}

void HistorySurvey::add_missing(std::int64_t first, std::int64_t last) {
  last = std::max(first, last);
  if (!missing_.empty() && (first <= missing_.back().last + 1 || missing_.size() == kMissingMax)) {
    missing_.back().last = std::max(missing_.back().last, last);
  } else {
    missing_.push_back({.first = first, .last = last});
  }
}

}  // namespace kv
