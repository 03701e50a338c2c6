#include "libraft/node/state_file.h"

#include <leveldb/env.h>

#include <algorithm>
#include <array>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/base/checksum.h"
#include "libraft/base/format.h"
#include "libraft/disk/database.h"

namespace raft {
namespace {

constexpr std::uint32_t kFormat = 1;
/// Only used after the members were changed, because older versions cannot read it.
constexpr std::uint32_t kFormatWithMembers = 2;
/// Likewise after a member was replaced.
constexpr std::uint32_t kFormatWithSuccessors = 3;
constexpr std::uint32_t kFormatOfDiskState = 4;
constexpr std::uint32_t kFormatOfCheckpoint = 5;

constexpr std::size_t kChecksumBytes = 8;
constexpr std::size_t kHeadBytesMax = 1U << 20U;
constexpr std::size_t kLengthBytesMax = 10;
/// The file is written and read in pieces of this size, which stay in the CPU's cache.
constexpr std::size_t kPieceBytes = 512U << 10U;
/// The syncs of the log wait for the disk too, so they must never find more than this ahead of them.
constexpr std::size_t kUnsyncedBytesMax = 4U << 20U;

/// Computes checksum() of bytes that arrive in pieces.
class RunningChecksum {
 public:
  RunningChecksum() { RAFT_CHECK(state_ != nullptr && XXH3_64bits_reset(state_.get()) == XXH_OK); }

  void add(std::string_view bytes) { XXH3_64bits_update(state_.get(), bytes.data(), bytes.size()); }
  [[nodiscard]] std::uint64_t value() const { return XXH3_64bits_digest(state_.get()); }

 private:
  std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> state_{XXH3_createState(), XXH3_freeState};
};

/// A new file that is synced every kUnsyncedBytesMax.
class SyncedOutput {
 public:
  static Result<SyncedOutput> create(leveldb::Env& env, const std::string& path) {
    leveldb::WritableFile* opened = nullptr;
    RETURN_IF_ERROR(to_result(env.NewWritableFile(path, &opened), path));
    SyncedOutput output;
    output.path_ = path;
    output.file_.reset(opened);
    return output;
  }

  Result<void> append(std::string_view bytes) {
    RETURN_IF_ERROR(to_result(file_->Append({bytes.data(), bytes.size()}), path_));
    unsynced_ += bytes.size();
    if (unsynced_ < kUnsyncedBytesMax) return {};
    unsynced_ = 0;
    return to_result(file_->Sync(), path_);
  }
  Result<void> close() {
    RETURN_IF_ERROR(to_result(file_->Sync(), path_));
    return to_result(file_->Close(), path_);
  }

 private:
  std::string path_;
  std::unique_ptr<leveldb::WritableFile> file_;
  std::size_t unsynced_ = 0;
};

std::uint32_t format_of(const StateHead& head) {
  if (head.kind == StateHead::Kind::kCheckpoint) return kFormatOfCheckpoint;
  if (head.kind == StateHead::Kind::kDiskState) return kFormatOfDiskState;
  if (head.members.list().empty()) return kFormat;
  return has_successors(head.members) ? kFormatWithSuccessors : kFormatWithMembers;
}

std::string encode_head(const StateHead& head) {
  std::string bytes;
  ByteWriter writer(bytes);
  const std::uint32_t format = format_of(head);
  writer.u32(format);
  writer.u64(head.info.last.index.value());
  writer.u64(head.info.last.term.value());
  writer.u64(head.info.configuration.index.value());
  writer.bytes(encode_membership(head.info.configuration.members));
  if (format >= kFormatWithMembers) writer.bytes(encode_member_table(head.members));
  if (format == kFormatOfCheckpoint) writer.u64(head.stored.value());
  return bytes;
}

/// Produces the bytes of a file, without copying a record again.
class StateEncoder final : public SnapshotSource {
 public:
  StateEncoder(const StateHead& head, DiskState::Records records)
      : info_(head.info), records_(std::move(records)), own_(encode_head(head)), rest_{own_, ""} {}

  [[nodiscard]] const SnapshotInfo& info() const override { return info_; }
  [[nodiscard]] Result<std::string> read(std::size_t bytes_max) override {
    std::string chunk;
    while (chunk.size() < bytes_max) {
      ASSIGN_OR_RETURN(const std::string_view piece, next(bytes_max - chunk.size()));
      if (piece.empty()) break;
      chunk += piece;
    }
    return chunk;
  }

  /// Returns the next bytes, at most `bytes_max`. Empty at the end.
  Result<std::string_view> next(std::size_t bytes_max) {
    if (rest_[0].empty() && rest_[1].empty() && !has_checksum_) RETURN_IF_ERROR(refill());
    std::string_view& rest = rest_[0].empty() ? rest_[1] : rest_[0];
    const std::string_view piece = rest.substr(0, bytes_max);
    rest.remove_prefix(piece.size());
    checksum_.add(piece);
    return piece;
  }

 private:
  /// Takes the next record with its length, or the checksum after the last one.
  Result<void> refill() {
    if (records_) {
      ASSIGN_OR_RETURN(record_, records_());
    }
    has_checksum_ = !record_.has_value();
    own_.clear();
    ByteWriter writer(own_);
    record_ ? writer.varint(record_->size()) : writer.u64(checksum_.value());
    rest_ = {own_, record_ ? std::string_view(*record_) : std::string_view()};
    return {};
  }

  const SnapshotInfo info_;
  DiskState::Records records_;
  std::string own_;  // the head, the length of the record, or the checksum
  std::optional<std::string> record_;
  std::array<std::string_view, 2> rest_;  // of these two
  bool has_checksum_ = false;
  RunningChecksum checksum_;
};

class StateSink final : public ReceivedStateFile {
 public:
  StateSink(leveldb::Env& env, std::string path, bool has_tls, bool is_in_memory, SyncedOutput output)
      : env_(env),
        path_(std::move(path)),
        has_tls_(has_tls),
        is_in_memory_(is_in_memory),
        output_(std::move(output)) {}
  StateSink(const StateSink&) = delete;
  StateSink& operator=(const StateSink&) = delete;
  StateSink(StateSink&&) = delete;
  StateSink& operator=(StateSink&&) = delete;
  /// A finished file stays, as the log may have accepted it. If not, the next start removes it.
  ~StateSink() override {
    if (!finished_) discard();
  }

  [[nodiscard]] Result<void> write(std::string_view bytes) override { return output_.value().append(bytes); }
  [[nodiscard]] Result<SnapshotInfo> finish() override {
    RETURN_IF_ERROR(output_.value().close());
    ASSIGN_OR_RETURN(StateFile file, StateFile::open(env_, path_, has_tls_, is_in_memory_));
    if (file.head().kind == StateHead::Kind::kCheckpoint)
      return fail(ErrorCode::kCorruption, path_, "the snapshot contains no state");
    return finished_.emplace(std::move(file)).head().info;
  }
  void discard() override {
    if (!output_) return;
    output_.reset();
    finished_.reset();
    env_.RemoveFile(path_);
  }
  [[nodiscard]] StateFile& file() override { return finished_.value(); }

 private:
  leveldb::Env& env_;
  const std::string path_;
  const bool has_tls_;
  const bool is_in_memory_;
  std::optional<SyncedOutput> output_;  // until the file is discarded
  std::optional<StateFile> finished_;
};

std::unexpected<Error> malformed_state(const std::string& path) {
  return fail(ErrorCode::kCorruption, path, "the state is malformed");
}

}  // namespace

std::unique_ptr<SnapshotSource> encode_state(const StateHead& head, DiskState::Records records) {
  return std::make_unique<StateEncoder>(head, std::move(records));
}

Result<void> write_state(leveldb::Env& env, const std::string& path, const StateHead& head,
                         DiskState::Records records) {
  StateEncoder encoder(head, std::move(records));
  const std::string temporary = path + ".new";
  ASSIGN_OR_RETURN(SyncedOutput output, SyncedOutput::create(env, temporary));
  while (true) {
    ASSIGN_OR_RETURN(const std::string_view piece, encoder.next(kPieceBytes));
    if (piece.empty()) break;
    RETURN_IF_ERROR(output.append(piece));
  }
  RETURN_IF_ERROR(output.close());
  return to_result(env.RenameFile(temporary, path), path);
}

Result<std::uint64_t> verify_state(const leveldb::RandomAccessFile& file, const std::string& path) {
  RunningChecksum found;
  for (std::uint64_t offset = 0;; offset += kPieceBytes) {
    ASSIGN_OR_RETURN(const std::string piece, read_at(file, offset, kPieceBytes + kChecksumBytes, path));
    if (piece.size() < kChecksumBytes) return fail(ErrorCode::kCorruption, path, "the state is cut short");
    const std::string_view bytes = piece;
    const std::size_t body = bytes.size() - kChecksumBytes;
    found.add(bytes.substr(0, body));
    if (body == kPieceBytes) continue;
    if (ByteReader(bytes.substr(body)).u64() == found.value()) return offset + body;
    return fail(ErrorCode::kCorruption, path, "the checksum of the state does not match");
  }
}

Result<StateFile> StateFile::open(leveldb::Env& env, const std::string& path, bool has_tls,
                                  bool is_in_memory) {
  StateFile opened;
  opened.path_ = path;
  ASSIGN_OR_RETURN(opened.file_, open_for_reading(env, path));
  ASSIGN_OR_RETURN(opened.end_, verify_state(*opened.file_, path));
  RETURN_IF_ERROR(opened.read_head(has_tls));
  if (is_in_memory == (opened.head_.kind == StateHead::Kind::kMemoryState)) return opened;
  return fail(ErrorCode::kMismatch, path,
              is_in_memory ? "is that of a DiskState, but this node has a MemoryState"
                           : "is that of a MemoryState, but this node has a DiskState");
}

Result<void> StateFile::read_head(bool has_tls) {
  ASSIGN_OR_RETURN(const std::string_view bytes, peek(kHeadBytesMax));
  ByteReader reader(bytes);
  const std::uint32_t format = reader.u32();
  if (format < kFormat || format > kFormatOfCheckpoint)
    return fail(ErrorCode::kMismatch, path_, formatted("the state has format {}", format));
  head_.info.last.index = Index(reader.u64());
  head_.info.last.term = Term(reader.u64());
  head_.info.configuration.index = Index(reader.u64());
  ASSIGN_OR_RETURN(head_.info.configuration.members, decode_membership(reader.bytes()));
  if (format >= kFormatWithMembers) {
    ASSIGN_OR_RETURN(head_.members, decode_member_table(reader.bytes(), has_tls));
  }
  if (format == kFormatOfCheckpoint) head_.stored = Index(reader.u64());
  const auto consumed = [&] { return bytes.size() - reader.rest().size(); };
  offset_ = consumed();
  bool fits = true;
  if (format == kFormatOfCheckpoint) {
    head_.kind = StateHead::Kind::kCheckpoint;
    fits = offset_ == end_;
  } else if (format == kFormatOfDiskState) {
    head_.kind = StateHead::Kind::kDiskState;
  } else {
    const std::uint64_t length = reader.varint();
    fits = length == end_ - consumed();
  }
  return reader.ok() && fits ? Result<void>() : malformed_state(path_);
}

Result<std::string_view> StateFile::peek(std::size_t bytes_max) {
  RAFT_CHECK(buffer_offset_ <= offset_ && offset_ <= end_);
  const std::size_t wanted = std::min<std::uint64_t>(bytes_max, end_ - offset_);
  if (offset_ + wanted > buffer_offset_ + buffer_.size()) {
    buffer_offset_ = offset_;
    ASSIGN_OR_RETURN(buffer_, read_at(*file_, offset_, std::max(wanted, kPieceBytes), path_));
    if (buffer_.size() < wanted) return fail(ErrorCode::kCorruption, path_, "the state is cut short");
  }
  return std::string_view(buffer_).substr(offset_ - buffer_offset_, wanted);
}

Result<std::optional<std::string>> StateFile::next_record() {
  if (offset_ == end_) return std::nullopt;
  ASSIGN_OR_RETURN(const std::string_view prefix, peek(kLengthBytesMax));
  ByteReader reader(prefix);
  const std::uint64_t length = reader.varint();
  offset_ += prefix.size() - reader.rest().size();
  if (!reader.ok() || length > end_ - offset_) return malformed_state(path_);
  std::string record;
  record.reserve(length);
  while (record.size() < length) {
    ASSIGN_OR_RETURN(const std::string_view piece,
                     peek(std::min<std::uint64_t>(kPieceBytes, length - record.size())));
    record += piece;
    offset_ += piece.size();
  }
  return record;
}

Result<std::unique_ptr<SnapshotSink>> ReceivedStateFile::create(leveldb::Env& env, const std::string& path,
                                                                bool has_tls, bool is_in_memory) {
  ASSIGN_OR_RETURN(SyncedOutput output, SyncedOutput::create(env, path));
  return std::make_unique<StateSink>(env, path, has_tls, is_in_memory, std::move(output));
}

}  // namespace raft
