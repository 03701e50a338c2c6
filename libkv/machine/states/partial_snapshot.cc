#include "libkv/machine/states/partial_snapshot.h"

#include <leveldb/env.h>

#include <optional>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"
#include "libraft/disk/database.h"

namespace kv {
namespace {

constexpr std::uint32_t kFormat = 1;
constexpr std::size_t kChecksumBytes = 8;
constexpr std::size_t kHeaderBytes = 4 + 4 * 8 + kChecksumBytes;
constexpr std::size_t kChunkHeadBytes = 4 + kChecksumBytes;

std::string encode_header(const raft::IncomingSnapshot& snapshot) {
  std::string header;
  raft::ByteWriter writer(header);
  writer.u32(kFormat);
  writer.u64(snapshot.from.value());
  writer.u64(snapshot.transfer);
  writer.u64(snapshot.last.index.value());
  writer.u64(snapshot.last.term.value());
  writer.u64(raft::checksum(header));
  return header;
}

std::optional<raft::IncomingSnapshot> decode_header(std::string_view header) {
  if (header.size() != kHeaderBytes) return std::nullopt;
  const std::string_view body = header.substr(0, kHeaderBytes - kChecksumBytes);
  if (raft::ByteReader(header.substr(body.size())).u64() != raft::checksum(body)) return std::nullopt;
  raft::ByteReader reader(body);
  if (reader.u32() != kFormat) return std::nullopt;
  raft::IncomingSnapshot snapshot;
  snapshot.from = raft::NodeId(reader.u64());
  snapshot.transfer = reader.u64();
  snapshot.last.index = raft::Index(reader.u64());
  snapshot.last.term = raft::Term(reader.u64());
  return snapshot;
}

/// Reads the chunks of an existing file in order, up to the first one that is incomplete or damaged.
class ChunkReader {
 public:
  explicit ChunkReader(std::string path) : path_(std::move(path)) {}

  /// Returns the snapshot to which the chunks belong, or nothing if there is no valid file.
  raft::Result<std::optional<raft::IncomingSnapshot>> open(leveldb::Env& env) {
    if (!env.FileExists(path_)) return std::optional<raft::IncomingSnapshot>();
    RETURN_IF_ERROR(raft::to_result(env.GetFileSize(path_, &left_), path_));
    leveldb::SequentialFile* opened = nullptr;
    RETURN_IF_ERROR(raft::to_result(env.NewSequentialFile(path_, &opened), path_));
    file_.reset(opened);
    ASSIGN_OR_RETURN(const std::string_view header, read(kHeaderBytes));
    return decode_header(header);
  }

  /// Returns the next chunk, which is valid until the next call. Empty at the end.
  raft::Result<std::string_view> next() {
    ASSIGN_OR_RETURN(const std::string_view head, read(kChunkHeadBytes));
    raft::ByteReader reader(head);
    const std::size_t size = reader.u32();
    const std::uint64_t sum = reader.u64();
    if (!reader.ok() || size > raft::kPayloadBytesMax) return std::string_view();
    ASSIGN_OR_RETURN(const std::string_view chunk, read(size));
    return raft::checksum(chunk) == sum ? chunk : std::string_view();
  }

 private:
  /// Returns nothing if fewer bytes are left.
  raft::Result<std::string_view> read(std::size_t size) {
    if (size > left_) return std::string_view();
    left_ -= size;
    buffer_.resize(size);
    std::size_t done = 0;
    while (done < size) {
      leveldb::Slice piece;
      RETURN_IF_ERROR(raft::to_result(file_->Read(size - done, &piece, buffer_.data() + done), path_));
      if (piece.empty()) return std::string_view();
      // An Env may return a view of its own memory instead of using the buffer.
      if (piece.data() != buffer_.data() + done) piece.ToString().copy(buffer_.data() + done, piece.size());
      done += piece.size();
    }
    return std::string_view(buffer_);
  }

  const std::string path_;
  std::unique_ptr<leveldb::SequentialFile> file_;
  std::uint64_t left_ = 0;
  std::string buffer_;
};

}  // namespace

PartialSnapshot::PartialSnapshot(leveldb::Env& env, const std::string& directory)
    : env_(env), path_(directory + "/partial"), old_path_(path_ + ".old") {}

PartialSnapshot::~PartialSnapshot() = default;

/// Copies the chunks to a new file, because files are never opened again for appending
/// (libraft/disk/README.md#f3). Until that is done, the old file remains, under another name.
raft::Result<void> PartialSnapshot::open(const raft::IncomingSnapshot& snapshot,
                                         const std::function<raft::Result<void>(std::string_view)>& visit) {
  if (env_.FileExists(path_) && !env_.FileExists(old_path_)) {
    RETURN_IF_ERROR(raft::to_result(env_.RenameFile(path_, old_path_), path_));
  }
  leveldb::WritableFile* opened = nullptr;
  RETURN_IF_ERROR(raft::to_result(env_.NewWritableFile(path_, &opened), path_));
  file_.reset(opened);
  RETURN_IF_ERROR(raft::to_result(file_->Append(encode_header(snapshot)), path_));
  ChunkReader before(old_path_);
  ASSIGN_OR_RETURN(const auto found, before.open(env_));
  bool more = found == snapshot;
  while (more) {
    ASSIGN_OR_RETURN(const std::string_view chunk, before.next());
    more = !chunk.empty();
    if (more) RETURN_IF_ERROR(visit(chunk));
    if (more) RETURN_IF_ERROR(append(chunk));
  }
  if (chunks_ > 0) RETURN_IF_ERROR(raft::to_result(file_->Sync(), path_));
  if (env_.FileExists(old_path_)) return raft::to_result(env_.RemoveFile(old_path_), old_path_);
  return {};
}

raft::Result<void> PartialSnapshot::append(std::string_view chunk) {
  std::string head;
  raft::ByteWriter writer(head);
  writer.u32(static_cast<std::uint32_t>(chunk.size()));
  writer.u64(raft::checksum(chunk));
  RETURN_IF_ERROR(raft::to_result(file_->Append(head), path_));
  RETURN_IF_ERROR(raft::to_result(file_->Append({chunk.data(), chunk.size()}), path_));
  RETURN_IF_ERROR(raft::to_result(file_->Flush(), path_));
  ++chunks_;
  return {};
}

void PartialSnapshot::remove() {
  file_.reset();
  for (const std::string& path : {path_, old_path_}) {
    if (env_.FileExists(path)) env_.RemoveFile(path);
  }
}

raft::Result<void> PartialSnapshot::remove_if_outdated(raft::Index applied) {
  ASSIGN_OR_RETURN(const auto found, ChunkReader(env_.FileExists(old_path_) ? old_path_ : path_).open(env_));
  if (!found || found->last.index <= applied) remove();
  return {};
}

}  // namespace kv
