#include "libraft/disk/env_wrappers.h"

#include <leveldb/cache.h>

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/files.h"
#include "libraft/disk/pooled_rows.h"
#include "libraft/disk/table_blocks.h"

namespace raft {
namespace {

using leveldb::Slice;
using leveldb::Status;

class LoglessEnv final : public leveldb::EnvWrapper {
 public:
  using EnvWrapper::EnvWrapper;

  Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override {
    Status status = target()->NewWritableFile(path, file);
    if (!status.ok() || !path.ends_with(".log")) return status;
    const std::unique_ptr<leveldb::WritableFile> empty(*file);
    *file = std::make_unique<MemoryWritableFile>(nullptr).release();
    return status;
  }
};

/// The size of a read that continues the previous one.
constexpr std::size_t kWindowBytes = 32U << 10U;

thread_local PooledRows::Window* active_window = nullptr;

/// While it exists, each read of a PooledFile by this thread is taken for that of a block or a footer.
class ReadingBlocks {
 public:
  explicit ReadingBlocks(PooledRows::Window& window) : outer_(std::exchange(active_window, &window)) {}
  ReadingBlocks(const ReadingBlocks&) = delete;
  ReadingBlocks& operator=(const ReadingBlocks&) = delete;
  ~ReadingBlocks() { active_window = outer_; }

 private:
  PooledRows::Window* const outer_;
};

leveldb::ReadOptions row_options(bool is_pooled) {
  leveldb::ReadOptions options = scan_options();
  options.verify_checksums = !is_pooled;
  return options;
}

class PooledFile final : public leveldb::RandomAccessFile {
 public:
  PooledFile(leveldb::Env& env, leveldb::Cache& pool, std::string path)
      : env_(env), pool_(pool), path_(std::move(path)), number_(pool.NewId()), id_(std::to_string(number_)) {}
  ~PooledFile() override { pool_.Erase(id_); }

  Status Read(std::uint64_t offset, std::size_t n, Slice* result, char* scratch) const override {
    PooledRows::Window* const window = active_window;
    if (window == nullptr) return read_file(offset, n, result, scratch);
    Status status = read_ahead(*window, offset, n);
    if (window->ahead.size() - window->used >= n) {
      *result = Slice(scratch, window->ahead.copy(scratch, n, window->used));
      window->used += n;
    } else if (status.ok() || status.IsCorruption()) {  // a bad sector may lie after the block
      status = read_file(offset, n, result, scratch);
    }
    // LevelDB itself rejects a block that is cut off.
    if (!status.ok() || result->size() < n || is_block_or_footer(as_view(*result))) return status;
    return Status::Corruption("block checksum mismatch");
  }

 private:
  /// Afterwards, the unused bytes of the window are those from `offset` on. There may be too few, or none.
  Status read_ahead(PooledRows::Window& window, std::uint64_t offset, std::size_t n) const {
    const bool continues = window.file == number_ && window.next == offset;
    window.file = number_;
    window.next = offset + n;
    Status status;
    if (continues && window.ahead.size() - window.used >= n) return status;
    window.ahead.clear();
    window.used = 0;
    if (!continues || n > kWindowBytes / 4) return status;  // much of a large block would be read twice
    // A mapped file refuses reads beyond its end.
    if (std::uint64_t size = 0; size_ == 0 && env_.GetFileSize(path_, &size).ok()) size_ = size;
    if (size_ <= offset + n) return status;
    const std::size_t bytes = std::min<std::uint64_t>(kWindowBytes, size_ - offset);
    window.ahead.resize_and_overwrite(bytes, [&](char* to, std::size_t) {
      Slice read;
      status = read_file(offset, bytes, &read, to);
      return status.ok() && read.size() >= n ? read.size() : 0;
    });
    return status;
  }

  Status read_file(std::uint64_t offset, std::size_t n, Slice* result, char* scratch) const {
    leveldb::Cache::Handle* handle = pool_.Lookup(id_);
    if (handle == nullptr) {
      RandomAccessFile* opened = nullptr;
      if (Status status = env_.NewRandomAccessFile(path_, &opened); !status.ok()) return status;
      handle = pool_.Insert(id_, opened, 1, [](const Slice& /*id*/, void* file) {
        const std::unique_ptr<RandomAccessFile> closed(static_cast<RandomAccessFile*>(file));
      });
    }
    Status status = static_cast<RandomAccessFile*>(pool_.Value(handle))->Read(offset, n, result, scratch);
    if (status.ok() && result->data() != scratch)  // the file is mapped, and may be closed soon
      *result = Slice(std::char_traits<char>::copy(scratch, result->data(), result->size()), result->size());
    pool_.Release(handle);
    return status;
  }

  leveldb::Env& env_;
  leveldb::Cache& pool_;
  const std::string path_;
  const std::uint64_t number_;
  const std::string id_;
  mutable std::atomic<std::uint64_t> size_ = 0;  // 0 until it is needed
};

class PooledEnv final : public leveldb::EnvWrapper {
 public:
  PooledEnv(leveldb::Env* target, std::size_t files_max)
      : EnvWrapper(target), pool_(leveldb::NewLRUCache(files_max)) {}

  Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override {
    *file = std::make_unique<PooledFile>(*target(), *pool_, path).release();
    return Status::OK();
  }

 private:
  const std::unique_ptr<leveldb::Cache> pool_;
};

}  // namespace

std::unique_ptr<leveldb::Env> make_logless_env(leveldb::Env* target) {
  return std::make_unique<LoglessEnv>(target);
}

std::unique_ptr<leveldb::Env> make_pooled_env(leveldb::Env* target, std::size_t files_max) {
  return std::make_unique<PooledEnv>(target, files_max);
}

PooledRows::PooledRows(leveldb::DB& database, bool is_pooled)
    : rows_(database.NewIterator(row_options(is_pooled))) {}

Status PooledRows::get(leveldb::DB& database, bool is_pooled, std::string_view key, std::string& value) {
  Window window;
  const ReadingBlocks reading(window);
  return database.Get(row_options(is_pooled), {key.data(), key.size()}, &value);
}

void PooledRows::seek(std::string_view key) {
  const ReadingBlocks reading(window_);
  rows_->Seek({key.data(), key.size()});
}

void PooledRows::next() {
  const ReadingBlocks reading(window_);
  rows_->Next();
}

}  // namespace raft
