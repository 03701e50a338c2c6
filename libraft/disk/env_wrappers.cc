#include "libraft/disk/env_wrappers.h"

#include <leveldb/cache.h>

#include <string>
#include <utility>

#include "libraft/disk/files.h"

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

class PooledFile final : public leveldb::RandomAccessFile {
 public:
  PooledFile(leveldb::Env& env, leveldb::Cache& pool, std::string path)
      : env_(env), pool_(pool), path_(std::move(path)), id_(std::to_string(pool.NewId())) {}
  ~PooledFile() override { pool_.Erase(id_); }

  Status Read(std::uint64_t offset, std::size_t n, Slice* result, char* scratch) const override {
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

 private:
  leveldb::Env& env_;
  leveldb::Cache& pool_;
  const std::string path_;
  const std::string id_;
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

}  // namespace raft
