#include "libraft/log/inspect.h"

#include <leveldb/db.h>
#include <leveldb/env.h>

#include <algorithm>
#include <memory>
#include <ranges>
#include <utility>
#include <vector>

#include "libraft/disk/bad_sectors.h"
#include "libraft/disk/database.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/read_only.h"
#include "libraft/log/segment.h"

namespace raft {
namespace {

/// Collects the valid records of a damaged log. Nothing is known about the others, so gaps are not errors.
class Salvage {
 public:
  Salvage(InspectedLog& found, const EntryVisitor& visit) : found_(found), visit_(visit) {}

  /// `databases` are the segments, oldest first.
  void read(const std::vector<std::unique_ptr<ReadOnlyDatabase>>& databases) {
    // The entries of a segment end where a later one has replaced or deleted them.
    std::vector<Index> ends(databases.size() + 1, Index(kCountMax));
    for (std::size_t i = databases.size(); i-- > 0;) {
      ends[i] = ends[i + 1];
      if (const auto last = read_state(databases[i]->database())) ends[i] = std::min(ends[i], last->next());
      read_entries(databases[i]->database(), ends[i], [&](const EntryRecord& record) {
        ends[i] = record.entry.index;
        return false;
      });
    }
    found_.log = log_without_entries(found_.log.record);
    hash_ = found_.log.record.base_hash;
    for (std::size_t i = 0; i < databases.size(); ++i) {
      read_entries(databases[i]->database(), ends[i + 1], [&](const EntryRecord& record) {
        if (record.entry.index > found_.log.record.base.index) add(record);
        return true;
      });
    }
    finish();
  }

 private:
  /// Passes the valid entries before `end` to `visit`, until it returns false.
  template <class Visit>
  static void read_entries(leveldb::DB& database, Index end, const Visit& visit) {
    const std::unique_ptr<leveldb::Iterator> it(database.NewIterator(read_options()));
    for (it->Seek(std::string(kEntryPrefix)); it->Valid(); it->Next()) {
      // Keys can be damaged as well.
      const auto index = parse_key_number(as_view(it->key()), kEntryPrefix);
      if (!index || Index(*index) >= end) continue;
      const auto record = decode_entry(Index(*index), as_view(it->value()));
      if (record && !visit(*record)) return;
    }
  }

  /// Keeps the newest state record of all segments. Returns the last entry according to the newest of this
  /// one.
  std::optional<Index> read_state(leveldb::DB& database) {
    const std::unique_ptr<leveldb::Iterator> it(database.NewIterator(read_options()));
    std::optional<Index> last;
    for (it->Seek(std::string(kStatePrefix)); it->Valid(); it->Next()) {
      const auto sequence = parse_key_number(as_view(it->key()), kStatePrefix);
      if (!sequence) continue;
      const auto record = decode_state(*sequence, as_view(it->value()));
      if (!record) continue;
      last = record->last;
      if (record->sequence > found_.log.record.sequence) found_.log.record = *record;
    }
    return last;
  }

  void add(const EntryRecord& record) {
    const Entry& entry = record.entry;
    LogState& state = found_.log.state;
    const bool first = found_.log.entries == 0;
    if (first && found_.log.record.sequence == 0) state.last = entry.index.previous();  // unknown so far
    miss(state.last.next(), entry.index.previous());
    if (entry.index == state.last.next() && record.previous_hash != hash_) found_.end_is_known = false;
    hash_ = record.hash;
    static_cast<void>(note_entry(found_.log, entry));  // an invalid configuration is only left out
    visit_(entry);
  }

  void miss(Index first, Index last) {
    if (first <= last) found_.missing.push_back({first, last});
  }

  void finish() {
    LogState& state = found_.log.state;
    miss(state.last.next(), found_.log.record.last);
    if (state.last >= found_.log.record.last && hash_ != found_.log.record.last_hash)
      found_.end_is_known = false;
    state.last = std::max(state.last, found_.log.record.last);
  }

  InspectedLog& found_;
  const EntryVisitor& visit_;
  std::uint64_t hash_ = 0;  // of the last entry that was added
};

/// Opens what is readable of the segments, oldest first. Without a valid list, all are used.
std::vector<std::unique_ptr<ReadOnlyDatabase>> open_damaged_segments(leveldb::Env& env,
                                                                     const std::string& path) {
  std::vector<std::uint64_t> numbers = segment_directories(env, path).value_or(std::vector<std::uint64_t>());
  numbers.insert(numbers.begin(), kRootSegment);
  if (const auto list = read_segment_list(env, path); list && *list) numbers = (*list)->numbers;
  std::vector<std::unique_ptr<ReadOnlyDatabase>> databases;
  for (const std::uint64_t number : numbers) {
    auto rest =
        ReadOnlyDatabase::open_damaged(env, segment_path(path, number), LogRecoveryMode::kTolerateTornTail);
    if (rest) databases.push_back(std::move(*rest));
  }
  return databases;
}

/// Every write ends with a state record. So no write followed `record` if it is the very end of a listed
/// segment, and all later ones are intact and have only their version.
bool is_last_write(leveldb::Env& env, const std::string& path, const StateRecord& record) {
  const auto list = read_segment_list(env, path);
  if (!list || !*list || record.sequence < (*list)->sequence) return false;
  std::string end;
  encode_state(record, end);
  for (const std::uint64_t number : (*list)->numbers | std::views::reverse) {
    if (number == kRootSegment) return false;  // its last write can be in any table
    const auto file = segment_log_file(env, path, number);
    if (!file) return false;
    const std::string bytes = BadSectors().read_whole(env, *file).value_or("");
    const LogTail tail = read_log_tail(bytes, RecordEnd::kNeverZero);
    if (is_truncated_segment(bytes, tail)) return false;
    if (std::string_view(bytes).substr(0, tail.used_bytes).ends_with(end)) return true;
    if (tail.damaged_at || tail.records != 1) return false;
  }
  return false;
}

}  // namespace

Result<InspectedLog> inspect_log(leveldb::Env& env, const std::string& path, const EntryVisitor& visit,
                                 const LogEnd& end) {
  InspectedLog found;
  Index next;  // entries before this one have been visited
  const EntryVisitor visit_once = [&](const Entry& entry) {
    if (entry.index < next) return;
    next = entry.index.next();
    if (visit) visit(entry);
  };
  auto verified = verify_log(env, path, visit_once, end);
  if (verified) {
    if (verified->is_new) return fail(ErrorCode::kNotFound, path, "contains an empty log");
    found.log = std::move(*verified);
    for (const TruncatedFile& file : found.log.truncated_files) found.torn_bytes += file.bytes;
    return found;
  }
  if (verified.error().code != ErrorCode::kCorruption) return fail(std::move(verified.error()));
  found.damage = std::move(verified.error());
  const auto segments = open_damaged_segments(env, path);
  for (const auto& segment : segments) {
    if (const std::string spans = segment->bad_sectors().describe(); !spans.empty())
      found.damage->what += "; " + spans;
  }
  Salvage(found, visit_once).read(segments);
  found.end_is_known = found.end_is_known && is_last_write(env, path, found.log.record);
  return found;
}

}  // namespace raft
