#include "libkv/backup/archive.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/units.h"

namespace kv::backup {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kConfirmationSuffix = ".confirmed";
constexpr std::string_view kClockFaultSuffix = ".clock";

/// Reads the runs of a segment one by one.
class SegmentReader {
 public:
  explicit SegmentReader(const StoredSegment& segment)
      : id_(segment.id), path_(segment.path), in_(path_, std::ios::binary) {}

  raft::Result<void> open() {
    if (!in_) return raft::fail(raft::ErrorCode::kIo, path_, "cannot be read");
    const std::string header = raft::read_up_to(in_, kSegmentHeaderBytes);
    if (in_.bad()) report(id_.first);
    // Interrupted before the header was written.
    if (header.size() < kSegmentHeaderBytes) return {};
    auto checked = check_segment_header(id_, header);
    if (!checked && checked.error().code == raft::ErrorCode::kCorruption) {
      report(raft::Index());
      return {};
    }
    return checked;
  }

  /// Returns the head of the next run, or nothing at the end or at a damaged head, after which the next run
  /// cannot be found. Must not be called again then.
  std::optional<RunHead> next() {
    if (!in_) return std::nullopt;
    at_ = in_.tellg();
    const std::string bytes = raft::read_up_to(in_, kRunHeadBytes);
    const raft::Index expected = head_ ? head_->last().next() : id_.first;
    if (in_.bad()) report(expected);
    if (bytes.size() < kRunHeadBytes) return std::nullopt;
    head_ = decode_run_head(id_, bytes);
    if (!head_) report(expected);
    return head_;
  }

  void skip() { in_.seekg(head_->compressed, std::ios::cur); }

  /// Returns the entries of the run, or nothing if they are damaged or incomplete.
  std::optional<std::vector<raft::Entry>> entries() {
    const std::string data = raft::read_up_to(in_, head_->compressed);
    if (in_.bad()) report(head_->last());
    if (data.size() < head_->compressed) return std::nullopt;
    auto entries = decode_run(*head_, data);
    if (!entries) report(head_->last());
    return entries;
  }

  /// The same without decompressing them.
  std::optional<std::string> verified_data() {
    std::string data = raft::read_up_to(in_, head_->compressed);
    if (in_.bad()) report(head_->last());
    if (data.size() < head_->compressed) return std::nullopt;
    if (raft::checksum(data) == head_->data_checksum) return data;
    report(head_->last());
    return std::nullopt;
  }

  [[nodiscard]] raft::Index damaged_until() const { return damaged_until_; }
  [[nodiscard]] const std::vector<std::string>& damage() const { return damage_; }

 private:
  void report(raft::Index last) {
    damaged_until_ = std::max(damaged_until_, last);
    damage_.push_back(path_ + ": damaged at byte " + std::to_string(at_));
  }

  const SegmentId id_;
  const std::string path_;
  std::ifstream in_;
  std::streamoff at_ = 0;  // of the current run
  std::optional<RunHead> head_;
  raft::Index damaged_until_;
  std::vector<std::string> damage_;
};

/// Puts the entries of several segments together.
class Assembly {
 public:
  Assembly(const Archive& archive, raft::Index after, const ArchiveVisitor& visit)
      : archive_(archive), next_(after.next()), visit_(visit) {}

  raft::Result<ArchiveContent> read() {
    for (;;) {
      ASSIGN_OR_RETURN(const bool progress, read_one());
      if (stopped_ || !progress) break;
    }
    content_.last = next_.previous();
    if (stopped_) return std::move(content_);
    // A confirmation shows that entries are missing at the end.
    for (const Confirmation& confirmed : archive_.confirmations()) {
      const raft::Index index(confirmed.index);
      if (index > content_.last)
        content_.after_gap = std::max(index.next(), content_.after_gap.value_or(index));
    }
    if (later_) content_.after_gap = later_;
    return std::move(content_);
  }

 private:
  /// Continues with the newest segment that has the next entry. Returns false if there is none.
  raft::Result<bool> read_one() {
    later_.reset();
    const auto& segments = archive_.segments();
    const auto later = std::ranges::partition_point(
        segments, [this](const StoredSegment& one) { return one.id.first <= next_; });
    if (later != segments.end()) found_later(later->id.first);
    for (auto i = static_cast<std::size_t>(later - segments.begin()); i-- > 0;) {
      if (done_.contains(i)) continue;
      const raft::Index before = next_;
      ASSIGN_OR_RETURN(const bool at_end, read_segment(segments[i]));
      if (at_end) done_.insert(i);
      if (stopped_ || next_ > before) return true;
    }
    return false;
  }

  /// Returns false if the segment has later entries, which may be used when others have filled a gap.
  raft::Result<bool> read_segment(const StoredSegment& segment) {
    SegmentReader reader(segment);
    RETURN_IF_ERROR(reader.open());
    bool at_end = true;
    while (const auto head = reader.next()) {
      if (head->last() < next_) {
        reader.skip();
        continue;
      }
      if (head->first > next_) {
        found_later(head->first);
        at_end = false;
        break;
      }
      const auto entries = reader.entries();
      if (!entries) continue;
      if (!continues(*entries)) {
        return raft::fail(raft::ErrorCode::kCorruption, segment.path,
                          "does not continue entry " + std::to_string(last_->index.value()) +
                              " of another segment: they are from different histories of the cluster");
      }
      if (!visit(*entries)) break;
    }
    for (const std::string& text : reader.damage()) {
      if (std::ranges::count(content_.damage, text) == 0) content_.damage.push_back(text);
    }
    content_.damaged_until = std::max(content_.damaged_until, reader.damaged_until());
    return at_end;
  }

  /// Whether a run with the next entry can be from the same log as the last one.
  [[nodiscard]] bool continues(const std::vector<raft::Entry>& entries) const {
    if (!last_) return true;
    const std::size_t next = next_.value() - entries.front().index.value();
    return next == 0 ? entries.front().term >= last_->term
                     : mark_of(entries[next - 1]).hash == mark_of(*last_).hash;
  }

  bool visit(const std::vector<raft::Entry>& entries) {
    for (const raft::Entry& entry : entries) {
      if (entry.index != next_) continue;
      if (!visit_(entry)) {
        stopped_ = true;
        return false;
      }
      next_ = next_.next();
    }
    last_ = entries.back();
    return true;
  }

  void found_later(raft::Index first) { later_ = std::min(first, later_.value_or(first)); }

  const Archive& archive_;
  raft::Index next_;
  const ArchiveVisitor& visit_;
  ArchiveContent content_;
  std::set<std::size_t> done_;  // segments that have no later entries
  std::optional<raft::Index> later_;
  std::optional<raft::Entry> last_;  // that was visited
  bool stopped_ = false;
};

/// `list` is a directory, or several that are separated by commas.
raft::Result<raft::Paths> files_in(const std::string& list) {
  std::error_code ignored;
  if (!list.contains(',') || fs::exists(list, ignored))
    return raft::list_directory(list, raft::ErrorCode::kNotFound);
  raft::Paths paths;
  std::istringstream parts(list);
  for (std::string part; std::getline(parts, part, ',');) {
    ASSIGN_OR_RETURN(const raft::Paths found, raft::list_directory(part, raft::ErrorCode::kNotFound));
    paths.insert(paths.end(), found.begin(), found.end());
  }
  return paths;
}

/// Only the first entries of a log can lack a time. Returns whether the run has one with a time.
bool find_undated(const RunHead& head, std::string_view data, Mark& undated) {
  for (const raft::Entry& entry : decode_run(head, data).value_or(std::vector<raft::Entry>())) {
    if (entry.time == 0) undated.index = entry.index;
    if (entry.time == 0) continue;
    if (undated.index != raft::Index()) undated.time = time_of(entry);
    return true;
  }
  return false;
}

}  // namespace

Mark mark_of(const raft::Entry& entry) {
  std::string head;
  raft::ByteWriter writer(head);
  for (const std::uint64_t field : {entry.index.value(), entry.term.value(), entry.time}) writer.u64(field);
  writer.u8(static_cast<std::uint8_t>(entry.type));
  const std::uint64_t hash = raft::checksum(entry.bytes(), raft::checksum(head));
  return {entry.index, time_of(entry), EntryHash(std::max<std::uint64_t>(hash, 1)), entry.term};
}

raft::Result<ArchiveFiles> list_archive(const std::string& directory) {
  ArchiveFiles files;
  ASSIGN_OR_RETURN(const auto before, files_in(directory));
  for (const fs::path& path : before) {
    if (const auto note = path.extension() == kClockFaultSuffix ? read_note(path.string(), 3) : std::nullopt)
      files.clock_faults.push_back(
          {.cluster = (*note)[0], .seen = Time((*note)[1]), .until = Time((*note)[2])});
    if (path.extension() != kConfirmationSuffix) continue;
    if (const auto confirmed = read_confirmation(path.string())) files.confirmations.push_back(*confirmed);
  }
  // Listed again, because a confirmation can be about a segment that has just been created.
  ASSIGN_OR_RETURN(const auto paths, files_in(directory));
  for (const fs::path& path : paths) {
    if (const auto id = parse_segment_name(path.filename().string()))
      files.segments.push_back({*id, path.string()});
  }
  std::ranges::sort(files.segments, {}, &StoredSegment::id);
  return files;
}

std::string confirmation_path(const std::string& directory, std::uint64_t cluster, std::uint64_t member) {
  return directory + "/" + raft::format_hex(cluster) + "-" + raft::format_hex(member) +
         std::string(kConfirmationSuffix);
}

raft::Result<void> note_clock_fault(const std::string& directory, const ClockFault& fault) {
  return write_note(directory + "/" + raft::format_hex(fault.cluster) + "-" +
                        std::to_string(fault.seen.value()) + std::string(kClockFaultSuffix),
                    {fault.cluster, fault.seen.value(), fault.until.value()});
}

std::vector<std::uint64_t> histories_in(const std::string& directory) {
  const auto files = list_archive(directory);
  if (!files) return {};
  std::vector<std::uint64_t> clusters;
  std::map<std::uint64_t, std::uint64_t> begins;
  for (const StoredSegment& segment : files->segments) {
    if (!begins.contains(segment.id.cluster)) clusters.push_back(segment.id.cluster);
    std::uint64_t& begin = begins[segment.id.cluster];
    if (begin == 0) begin = mark_in(segment, segment.id.first).value_or(Mark()).time.value();
  }
  std::ranges::sort(clusters, {}, [&](std::uint64_t cluster) { return begins.at(cluster); });
  return clusters;
}

FileState file_state(const std::string& path) {
  struct stat found{};
  if (::stat(path.c_str(), &found) != 0) return {};
  const std::int64_t written = found.st_mtim.tv_sec * 1000 + found.st_mtim.tv_nsec / 1'000'000;
  return {.bytes = static_cast<std::uint64_t>(found.st_size),
          .written = Time(static_cast<std::uint64_t>(std::max<std::int64_t>(written, 0)))};
}

raft::Result<ScannedSegment> scan_segment(const StoredSegment& segment) {
  ScannedSegment scanned{.state = file_state(segment.path), .pieces = {}, .damage = {}};
  if (scanned.state == FileState()) return scanned;  // it was deleted in the meantime
  SegmentReader reader(segment);
  RETURN_IF_ERROR(reader.open());
  std::vector<Piece>& pieces = scanned.pieces;
  RunHead last_head;
  std::string last_data;
  bool is_dated = false;
  const auto end_piece = [&] {
    if (pieces.empty()) return;
    if (const auto entries = decode_run(last_head, last_data)) pieces.back().last = mark_of(entries->back());
    pieces.back().time = pieces.back().last.time;
  };
  while (const auto head = reader.next()) {
    auto data = reader.verified_data();
    if (!data) continue;
    if (pieces.empty() || pieces.back().last.index + 1 != head->first) {
      end_piece();
      pieces.push_back({.cluster = segment.id.cluster,
                        .first = head->first,
                        .written = scanned.state.written,
                        .path = segment.path});
    }
    is_dated = is_dated || find_undated(*head, *data, pieces.back().undated);
    pieces.back().last.index = head->last();
    last_head = *head;
    last_data = std::move(*data);
  }
  end_piece();
  scanned.damage = reader.damage();
  return scanned;
}

std::optional<Mark> mark_in(const StoredSegment& segment, raft::Index index) {
  SegmentReader reader(segment);
  if (!reader.open()) return std::nullopt;
  auto head = reader.next();
  for (; head && head->last() < index; head = reader.next()) reader.skip();
  const auto entries = head && head->first <= index ? reader.entries() : std::nullopt;
  return entries ? std::optional(mark_of((*entries)[index.value() - head->first.value()])) : std::nullopt;
}

raft::Result<Archive> Archive::open(const std::string& directory, std::optional<std::uint64_t> cluster) {
  ASSIGN_OR_RETURN(ArchiveFiles files, list_archive(directory));
  std::vector<StoredSegment>& segments = files.segments;
  if (cluster) std::erase_if(segments, [&](const StoredSegment& one) { return one.id.cluster != *cluster; });
  if (segments.empty()) {
    const std::string of = cluster ? " of cluster " + raft::format_hex(*cluster) : "";
    return raft::fail(raft::ErrorCode::kNotFound, directory,
                      "contains no log" + of + "; kvwal archive creates one");
  }
  const std::uint64_t found = segments.front().id.cluster;
  if (segments.back().id.cluster != found)
    return raft::fail(raft::ErrorCode::kMismatch, directory, "contains the logs of several clusters");
  std::erase_if(files.confirmations, [found](const Confirmation& one) { return one.cluster != found; });
  std::erase_if(files.clock_faults, [found](const ClockFault& one) { return one.cluster != found; });
  return Archive(std::move(files));
}

raft::Result<ArchiveContent> Archive::read(raft::Index after, const ArchiveVisitor& visit) const {
  return Assembly(*this, after, visit).read();
}

std::optional<Mark> Archive::mark_at(raft::Index index) const {
  for (auto segment = segments().rbegin(); segment != segments().rend(); ++segment) {
    if (const auto mark = segment->id.first <= index ? mark_in(*segment, index) : std::nullopt) return mark;
  }
  return std::nullopt;
}

raft::Result<std::vector<Piece>> Archive::pieces(raft::Index after) const {
  std::vector<Piece> found;
  std::set<std::uint64_t> complete;  // members whose older segments are not needed
  for (auto segment = segments().rbegin(); segment != segments().rend(); ++segment) {
    if (complete.contains(segment->id.member)) continue;
    ASSIGN_OR_RETURN(const ScannedSegment scanned, scan_segment(*segment));
    found.insert(found.end(), scanned.pieces.begin(), scanned.pieces.end());
    if (segment->id.first <= after && !scanned.pieces.empty() && scanned.pieces.back().last.index >= after)
      complete.insert(segment->id.member);
  }
  return found;
}

}  // namespace kv::backup
