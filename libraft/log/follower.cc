#include "libraft/log/follower.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "libraft/disk/database.h"
#include "libraft/disk/log_format.h"
#include "libraft/log/record.h"
#include "libraft/log/segment.h"

namespace raft {
namespace {

/// How much of a log file is read at once, unless a record is larger.
constexpr std::size_t kReadBytes = 1U << 20U;
/// Includes the first record of a segment, and the header of the second.
constexpr std::size_t kSegmentHeadBytes = 64;
/// No batch is larger: a member writes at most a few MiB at once, or a single large entry.
constexpr std::size_t kRecordBytesMax = 512U << 20U;
/// Entries that wait to be committed are dropped if they have more bytes than this, and read again later.
constexpr std::size_t kWaitingBytesMax = 64U << 20U;

/// Passes the complete records of `bytes`, which begin at the start of a block, to `visit`, from `offset` on.
/// Returns the offset after the last one.
template <class Visit>
std::uint64_t read_records(std::string_view bytes, std::uint64_t offset, const Visit& visit) {
  std::uint64_t end = offset;
  std::string record;
  while (const auto fragment = fragment_at(bytes, next_fragment(offset))) {
    if (begins_record(fragment->type)) record.clear();
    record += fragment->payload;
    offset = fragment->end;
    if (!ends_record(fragment->type)) continue;
    end = offset;
    visit(record);
  }
  return end;
}

}  // namespace

Result<void> LogFollower::poll(const EntryVisitor& visit) {
  if (!file_) {
    // What is written after this pass over the whole log is in the newest file, or in a later one.
    ASSIGN_OR_RETURN(const auto numbers, file_numbers());
    if (!numbers.empty()) {
      ASSIGN_OR_RETURN(file_, open_file(numbers.back()));
    }
    RETURN_IF_ERROR(read_whole_log(visit));
  }
  while (file_) {
    // The member writes nothing more to a file once it has begun a newer one, so look for that first.
    ASSIGN_OR_RETURN(const auto numbers, file_numbers());
    RETURN_IF_ERROR(read_new_records(visit));
    const auto newer = std::ranges::upper_bound(numbers, file_->number);
    if (newer != numbers.end()) {
      ASSIGN_OR_RETURN(file_, open_file(*newer));
      continue;
    }
    // Without a newer file, this one can only be gone if the whole log was replaced.
    if (numbers.empty() || numbers.back() != file_->number) file_.reset();
    break;
  }
  // Some entries were only in files that were deleted in the meantime, or had to be dropped here.
  return commit_ < next_ ? Result<void>() : read_whole_log(visit);
}

/// The segments that the member has begun, in ascending order.
Result<std::vector<std::uint64_t>> LogFollower::file_numbers() const {
  ASSIGN_OR_RETURN(const auto list, read_segment_list(env_, path_));
  std::vector<std::uint64_t> numbers = list.value_or(SegmentList()).numbers;
  std::erase(numbers, kRootSegment);
  if (numbers.empty() || (file_ && file_->number == numbers.back())) return numbers;
  // The newest segment is listed before it is used. Until then, its only record is the one with the version.
  ASSIGN_OR_RETURN(const auto newest, open_file(numbers.back()));
  if (!newest) return numbers;
  ASSIGN_OR_RETURN(const std::string head, read_at(*newest->content, 0, kSegmentHeadBytes, path_));
  if (header_at(head, header_at(head, 0).end).type == kUnwritten) numbers.pop_back();
  return numbers;
}

/// Returns nothing if the file has been deleted; the next call of poll() then reads the whole log.
Result<std::optional<LogFollower::File>> LogFollower::open_file(std::uint64_t number) const {
  const auto path = segment_log_file(env_, path_, number);
  if (!path) return std::optional<File>();
  auto content = open_for_reading(env_, *path);
  if (content) return File{.number = number, .content = std::move(*content), .read = 0};
  if (content.error().code == ErrorCode::kNotFound) return std::optional<File>();
  return fail(std::move(content.error()));
}

Result<void> LogFollower::read_whole_log(const EntryVisitor& visit) {
  ASSIGN_OR_RETURN(const RecoveredLog log, verify_log(env_, path_));
  if (log.is_new) return fail(ErrorCode::kNotFound, path_, "contains an empty database, not a log");
  commit_ = std::max(commit_, log.state.commit);
  sequence_ = log.record.sequence;
  waiting_.clear();
  waiting_bytes_ = 0;
  const auto read = verify_log(env_, path_, [&](const Entry& entry) {
    if (entry.index < next_) return;
    if (entry.index > commit_) return add_waiting(entry);
    next_ = entry.index.next();
    visit(entry);
  });
  if (!read) return fail(read.error());
  next_ = std::max(next_, commit_.next());  // the member has deleted the entries in between
  return {};
}

Result<void> LogFollower::read_new_records(const EntryVisitor& visit) {
  leveldb::RandomAccessFile& file = *file_->content;
  for (std::size_t window = kReadBytes; window <= kRecordBytesMax;) {
    // Usually there is nothing new: the file ends here, or continues with preallocated zeros.
    ASSIGN_OR_RETURN(const std::string head,
                     read_at(file, next_fragment(file_->read), kLogHeaderBytes, path_));
    if (head.size() < kLogHeaderBytes || head.back() == kUnwritten) return {};
    const std::uint64_t block = file_->read / kLogBlockBytes * kLogBlockBytes;
    ASSIGN_OR_RETURN(const std::string bytes, read_at(file, block, window, path_));
    const std::uint64_t end =
        block + read_records(bytes, file_->read - block, [&](std::string_view batch) {
          read_write_batch(batch, [this](std::string_view key, auto value) { add_change(key, value); });
          visit_committed(visit);
        });
    const bool stopped = end == file_->read;
    file_->read = end;
    if (!stopped) continue;
    // The next record is still being written, or larger than the window.
    if (bytes.size() < window) return {};
    window *= 2;
  }
  return {};
}

/// Invalid records are ignored here. They are reported when the whole log is read, because entries are then
/// missing.
void LogFollower::add_change(std::string_view key, std::optional<std::string_view> value) {
  if (const auto index = parse_key_number(key, kEntryPrefix)) {
    if (Index(*index) < next_) return;
    if (value) {
      if (auto record = decode_entry(Index(*index), *value)) add_waiting(std::move(record->entry));
    } else if (Index(*index) > commit_) {
      waiting_.erase(Index(*index));  // it has conflicted with the leader's log
    }
    return;
  }
  const auto sequence = parse_key_number(key, kStatePrefix);
  if (!sequence || !value) return;
  const auto state = decode_state(*sequence, *value);
  if (!state) return;
  // Files that were deleted before they were read may have replaced the waiting entries.
  if (*sequence > sequence_ + 1) waiting_.clear();
  // A base that was never an entry of this log is a snapshot, which has replaced the entries up to it.
  if (state->base_hash == 0) waiting_.erase(waiting_.begin(), waiting_.upper_bound(state->base.index));
  sequence_ = std::max(sequence_, *sequence);
  commit_ = std::max({commit_, state->base.index, state->commit.value_or(Index())});
}

void LogFollower::add_waiting(Entry entry) {
  waiting_bytes_ += entry.bytes().size();
  if (waiting_bytes_ > kWaitingBytesMax) {
    waiting_.clear();
    waiting_bytes_ = entry.bytes().size();
  }
  const Index index = entry.index;
  waiting_.insert_or_assign(index, std::move(entry));
}

void LogFollower::visit_committed(const EntryVisitor& visit) {
  while (!waiting_.empty() && waiting_.begin()->first == next_ && next_ <= commit_) {
    const auto first = waiting_.begin();
    next_ = next_.next();
    waiting_bytes_ -= std::min(waiting_bytes_, first->second.bytes().size());
    visit(first->second);
    waiting_.erase(first);
  }
  if (waiting_.empty()) waiting_bytes_ = 0;
}

}  // namespace raft
