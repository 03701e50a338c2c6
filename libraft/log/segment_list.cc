#include "libraft/log/segment_list.h"

#include <leveldb/env.h>

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/log_format.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/log/segment.h"

namespace raft {
namespace {

constexpr std::uint8_t kSegmentListFormat = 1;
constexpr std::string_view kSegmentPrefix = "segment-";

/// Whether anything follows the first record of a segment, which is its format version.
bool has_entries(leveldb::Env& env, const std::string& log, std::uint64_t number) {
  const auto path = segment_log_file(env, log, number);
  if (!path) return false;
  const auto file = open_log_file(env, *path);
  std::array<char, 512> scratch{};
  leveldb::Slice head;
  if (!file || !(*file)->Read(0, scratch.size(), &head, scratch.data()).ok()) return false;
  const LogTail tail = read_log_tail({head.data(), head.size()}, RecordEnd::kNeverZero);
  return tail.records > 1 || (tail.records == 1 && tail.used_bytes > tail.valid_bytes);
}

std::string list_path(const std::string& log) {
  return log + "/" + std::string(kSegmentListName);
}

}  // namespace

std::string encode_segment_list(const SegmentList& list) {
  std::string bytes;
  ByteWriter writer(bytes);
  writer.u8(kSegmentListFormat);
  writer.u64(list.sequence);
  for (const std::uint64_t number : list.numbers) writer.u64(number);
  writer.u64(checksum(bytes));
  return bytes;
}

Result<SegmentList> decode_segment_list(std::string_view bytes, const std::string& where) {
  const std::string_view body = bytes.substr(0, bytes.size() - std::min(bytes.size(), sizeof(std::uint64_t)));
  if (body.empty() || ByteReader(bytes.substr(body.size())).u64() != checksum(body))
    return fail(ErrorCode::kCorruption, where, "checksum mismatch");
  ByteReader reader(body);
  if (const std::uint8_t format = reader.u8(); format != kSegmentListFormat)
    return fail(ErrorCode::kMismatch, where, "format " + std::to_string(format) + " is not supported");
  SegmentList list;
  list.sequence = reader.u64();
  while (reader.ok() && !reader.done()) list.numbers.push_back(reader.u64());
  const bool ascends = std::ranges::adjacent_find(list.numbers, std::greater_equal()) == list.numbers.end();
  if (!reader.ok() || list.numbers.empty() || !ascends)
    return fail(ErrorCode::kCorruption, where, "is not a list of segments");
  return list;
}

Result<std::optional<SegmentList>> read_segment_list(leveldb::Env& env, const std::string& log) {
  const std::string path = list_path(log);
  if (!env.FileExists(path)) return std::optional<SegmentList>();
  ASSIGN_OR_RETURN(const std::string bytes, read_file(env, path));
  ASSIGN_OR_RETURN(SegmentList list, decode_segment_list(bytes, path));
  return std::optional(std::move(list));
}

Result<void> write_segment_list(leveldb::Env& env, const std::string& log, const SegmentList& list) {
  return replace_file(env, list_path(log), list_path(log) + ".new", encode_segment_list(list));
}

std::string segment_path(const std::string& log, std::uint64_t number) {
  return number == kRootSegment ? log : log + "/" + numbered_name(kSegmentPrefix, number, "");
}

Result<std::vector<std::uint64_t>> segment_directories(leveldb::Env& env, const std::string& log) {
  ASSIGN_OR_RETURN(auto numbers, numbers_in(env, log, kSegmentPrefix, ""));
  std::erase(numbers, kRootSegment);
  return numbers;
}

Result<void> pin_log(OverlayEnv& env, const std::string& log) {
  const leveldb::Status root = env.pin(log);
  if (root.IsNotFound()) return {};
  RETURN_IF_ERROR(to_result(root, log));
  ASSIGN_OR_RETURN(std::vector<std::uint64_t> numbers, segment_directories(*env.target(), log));
  // The member writes to the newest segment, or still to the one before. The newest is read first: if it has
  // entries, the one before is complete. The older ones are opened at once, before they are removed.
  const std::size_t closed = numbers.size() - std::min<std::size_t>(numbers.size(), 2);
  std::reverse(numbers.begin() + static_cast<std::ptrdiff_t>(closed), numbers.end());
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    const std::string path = segment_path(log, numbers[i]);
    const bool is_complete = i < closed || (i > closed && has_entries(env, log, numbers[closed]));
    const leveldb::Status status = env.pin(path, is_complete ? Writer::kGone : Writer::kMayRun);
    if (!status.IsNotFound()) RETURN_IF_ERROR(to_result(status, path));
  }
  return {};
}

}  // namespace raft
