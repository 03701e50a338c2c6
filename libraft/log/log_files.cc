#include "libraft/log/log_files.h"

#include <leveldb/db.h>
#include <leveldb/env.h>

#include <algorithm>
#include <string>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/disk/database.h"

namespace raft {

void LogFiles::begin_file(std::uint64_t number, Content content) {
  const std::lock_guard lock(mutex_);
  runs_.push_back({.file = number, .content = std::move(content), .first = {}, .places = {}});
}

void LogFiles::add(Index first, std::span<const RecordPart> places) {
  remove_from(first);
  if (places.empty()) return;
  const std::lock_guard lock(mutex_);
  if (!runs_.back().places.empty() && runs_.back().end() != first) {
    runs_.push_back({.file = runs_.back().file, .content = runs_.back().content, .first = {}, .places = {}});
  }
  Run& run = runs_.back();
  if (run.places.empty()) run.first = first;
  for (const RecordPart& place : places) {
    RAFT_CHECK(place.end() <= kFileBytesMax);
    run.places.push_back({.offset = static_cast<std::uint32_t>(place.offset),
                          .bytes = static_cast<std::uint32_t>(place.bytes)});
  }
}

void LogFiles::remove_from(Index first) {
  const std::lock_guard lock(mutex_);
  for (auto run = runs_.rbegin(); run != runs_.rend() && (run->places.empty() || run->end() > first); ++run) {
    run->places.resize(first <= run->first ? 0 : std::min(run->places.size(), first - run->first));
  }
}

std::vector<std::uint64_t> LogFiles::remove_files(Index base, bool only_oldest) {
  std::vector<std::uint64_t> removed;
  const std::vector<std::uint64_t> all = numbers();
  for (const std::uint64_t number : all) {
    const bool remains = number == all.back() || find(base.next(), number);
    if (remains && only_oldest) break;
    if (!remains) removed.push_back(number);
  }
  const std::lock_guard lock(mutex_);
  std::erase_if(runs_, [&](const Run& run) { return std::ranges::binary_search(removed, run.file); });
  return removed;
}

std::vector<std::uint64_t> LogFiles::numbers() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::uint64_t> found;
  for (const Run& run : runs_) {
    if (found.empty() || found.back() != run.file) found.push_back(run.file);
  }
  return found;
}

std::optional<Index> LogFiles::find(Index index, std::optional<std::uint64_t> segment) const {
  const std::lock_guard lock(mutex_);
  for (const Run& run : runs_) {
    if (segment && run.file != *segment) continue;
    if (!run.places.empty() && run.end() > index) return std::max(index, run.first);
  }
  return std::nullopt;
}

Result<std::vector<EntryRecord>> LogFiles::read(Index first, Index last, std::size_t bytes_max) const {
  Content content;
  std::vector<Place> places;
  {
    std::unique_lock lock(mutex_);
    const auto run = std::ranges::find_if(runs_, [&](const Run& each) {
      return !each.places.empty() && each.first <= first && first < each.end();
    });
    if (run == runs_.end()) return fail(ErrorCode::kCorruption, describe_entry(first), "is missing");
    content = run->content;
    if (content == nullptr) {
      const Index end = std::min(last, run->end().previous());
      lock.unlock();
      return read_root(first, end, bytes_max);
    }
    const auto begin = run->places.begin() + static_cast<std::ptrdiff_t>(first - run->first);
    const auto limit = begin + static_cast<std::ptrdiff_t>(std::min(last.next(), run->end()) - first);
    const auto end = std::find_if(begin + 1, limit, [&](const Place& place) {
      return place.offset + std::size_t{place.bytes} - begin->offset > bytes_max;
    });
    places.assign(begin, end);
  }
  const std::uint64_t from = places.front().offset;
  const std::size_t size = places.back().offset + std::size_t{places.back().bytes} - from;
  ASSIGN_OR_RETURN(const std::string buffer, read_at(*content, from, size, describe_entry(first)));
  const std::string_view bytes = buffer;
  std::vector<EntryRecord> records;
  std::string scratch;
  for (const Place& place : places) {
    const std::string_view part =
        bytes.substr(std::min<std::size_t>(place.offset - from, bytes.size()), place.bytes);
    ASSIGN_OR_RETURN(EntryRecord record,
                     decode_entry(first + records.size(), without_headers(place.offset, part, scratch)));
    records.push_back(std::move(record));
  }
  return records;
}

Result<std::vector<EntryRecord>> LogFiles::read_root(Index first, Index last, std::size_t bytes_max) const {
  const std::unique_ptr<leveldb::Iterator> row(root_->NewIterator(scan_options()));
  std::vector<EntryRecord> records;
  std::size_t bytes = 0;
  row->Seek(entry_key(first));
  for (Index index = first; index <= last && bytes <= bytes_max; index = index.next(), row->Next()) {
    RETURN_IF_ERROR(to_result(row->status(), describe_entry(index)));
    if (!row->Valid() || row->key() != entry_key(index))
      return fail(ErrorCode::kCorruption, describe_entry(index), "is missing");
    ASSIGN_OR_RETURN(records.emplace_back(), decode_entry(index, as_view(row->value())));
    bytes += row->value().size();
  }
  return records;
}

}  // namespace raft
