#include "libkv/mvcc/index/saved_index.h"

#include <leveldb/env.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "libkv/mvcc/index/history.h"
#include "libkv/mvcc/storage/block_file.h"
#include "libkv/mvcc/storage/database.h"
#include "libraft/base/bytes.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"

namespace kv {
namespace {

static_assert(kSavedIndexName == raft::kIndexName, "readers of a running member pin it by this name");

constexpr std::uint8_t kSavedIndexVersion = 1;
constexpr std::size_t kBlockBytes = 128U << 10U;  // a block is ended when it is this large

std::string path_of(const std::string& directory) {
  return directory + "/" + std::string(kSavedIndexName);
}

/// Builds a key index from all its keys in ascending order, which is much faster than to add them one by one.
class IndexBuilder {
 public:
  /// `pool` allocates the nodes, which will belong to `epoch`. It is not owned.
  IndexBuilder(NodePool& pool, Epoch epoch) : pool_(pool), epoch_(epoch) {}
  IndexBuilder(const IndexBuilder&) = delete;
  IndexBuilder& operator=(const IndexBuilder&) = delete;
  /// Frees the nodes unless finish() was called.
  ~IndexBuilder() {
    for (const Child& leaf : leaves_) pool_.free_tree(leaf.node);
  }

  /// Adds a key, which must be greater than all others. `first_revision` is that of its oldest version.
  void add(std::string_view key, const Entry& entry, std::int64_t first_revision) {
    if (leaves_.empty()) {
      leaves_.push_back({.separator = {}, .node = pool_.make_leaf(epoch_)});
    } else if (const Leaf& last = as_leaf(*leaves_.back().node); full(last, key.size())) {
      std::string separator(separator_between(last.keys[last.size() - 1], key));
      Leaf* const next = pool_.make_leaf(epoch_);
      next->keys.reserve(last.keys.bytes());  // its keys probably have the same size
      leaves_.push_back({.separator = std::move(separator), .node = next});
    }
    Leaf& leaf = as_leaf(*leaves_.back().node);
    leaf.entries[leaf.size()] = entry;
    leaf.keys.insert(leaf.size(), key);
    Totals totals = entry_totals(entry);
    totals.live_since = entry.deleted == 0 ? entry.create : entry.main;
    totals.empty_before = first_revision;
    leaf.totals += totals;
  }

  /// Returns the root, which belongs to the caller. It is null if there are no keys.
  [[nodiscard]] Node* finish() {
    std::vector<Child> level = std::exchange(leaves_, {});
    while (level.size() > 1) level = make_parents(std::move(level));
    return level.empty() ? nullptr : level.front().node;
  }

 private:
  /// A node, and the separator between it and the previous one.
  struct Child {
    std::string separator;
    Node* node;
  };

  [[nodiscard]] std::vector<Child> make_parents(std::vector<Child> children) {
    std::vector<Child> parents;
    for (Child& child : children) {
      if (parents.empty() || full(as_inner(*parents.back().node))) {
        parents.push_back({.separator = std::move(child.separator), .node = pool_.make_inner(epoch_)});
      } else {
        PackedKeys& separators = as_inner(*parents.back().node).separators;
        separators.insert(separators.size(), child.separator);
      }
      Inner& parent = as_inner(*parents.back().node);
      parent.children[parent.size] = child.node;
      parent.totals[parent.size] = totals_of(*child.node);
      ++parent.size;
    }
    return parents;
  }

  NodePool& pool_;
  const Epoch epoch_;
  std::vector<Child> leaves_;
};

void encode_metadata(const StoreMetadata& metadata, std::string& out) {
  raft::ByteWriter writer(out);
  writer.u8(kSavedIndexVersion);
  writer.bytes(encode_mark(metadata.mark));
  writer.varint(metadata.bytes_in_use);
  writer.varint(metadata.newest_time);
  writer.varint(metadata.marks.size());
  for (const EndMarkPosition& mark : metadata.marks) {
    writer.varint(static_cast<std::uint64_t>(mark.revision));
    writer.varint(mark.batch);
  }
}

std::optional<StoreMetadata> decode_metadata(std::string_view bytes) {
  raft::ByteReader reader(bytes);
  if (reader.u8() != kSavedIndexVersion) return std::nullopt;
  const auto mark = decode_mark(reader.bytes());
  if (!mark) return std::nullopt;
  StoreMetadata metadata{.mark = *mark, .bytes_in_use = reader.varint(), .newest_time = reader.varint()};
  for (std::uint64_t left = reader.varint(); left != 0 && reader.ok(); --left) {
    const auto revision = static_cast<std::int64_t>(reader.varint());
    metadata.marks.push_back({.revision = revision, .batch = reader.varint()});
  }
  if (!reader.done() || metadata.marks.empty()) return std::nullopt;
  return metadata;
}

constexpr std::size_t kNumberBytesMax = 10;

/// Writes varints to `to`, and returns their end.
template <class... Numbers>
char* write_varints(char* to, Numbers... numbers) {
  const auto write = [&to](std::uint64_t number) {
    for (; number >= 0x80; number >>= 7U) *to++ = static_cast<char>(number | 0x80U);
    *to++ = static_cast<char>(number);
  };
  (write(static_cast<std::uint64_t>(numbers)), ...);
  return to;
}

/// A key with its versions, oldest first. A stop waits for this, so the string grows only once.
[[gnu::flatten]] void encode_key(std::string_view key, const Entry& entry, std::string& out) {
  const std::vector<OldVersion> all = entry.history != nullptr ? all_versions(entry) : decltype(all)();
  const std::size_t versions = std::max<std::size_t>(all.size(), 1);
  const auto write_version = [](char* to, const auto& version) {
    return write_varints(to, version.main, version.sub, std::uint64_t{version.size} << 1U | version.deleted);
  };
  const std::size_t before = out.size();
  const std::size_t numbers = 2 + 3 * versions + 3;
  out.resize_and_overwrite(before + key.size() + numbers * kNumberBytesMax, [&](char* begin, std::size_t) {
    char* to = write_varints(std::ranges::copy(key, write_varints(begin + before, key.size())).out, versions);
    if (all.empty()) to = write_version(to, entry);
    for (const OldVersion& version : all) to = write_version(to, version);
    if (entry.deleted == 0) to = write_varints(to, entry.create, entry.version, entry.lease);
    return static_cast<std::size_t>(to - begin);
  });
}

void decode_key(raft::ByteReader& reader, Epoch epoch, IndexBuilder& builder) {
  const std::string_view key = reader.bytes();
  Entry entry{};
  std::int64_t first_revision = 0;
  for (std::uint64_t left = reader.varint(); left != 0 && reader.ok(); --left) {
    if (first_revision != 0) push_history(entry, epoch);
    entry.main = static_cast<std::int64_t>(reader.varint());
    entry.sub = static_cast<std::uint32_t>(reader.varint());
    const std::uint64_t size_and_flag = reader.varint();
    entry.size = static_cast<std::uint32_t>(size_and_flag >> 1U) & 0x7fffffffU;
    entry.deleted = size_and_flag & 1U;
    if (first_revision == 0) first_revision = entry.main;
  }
  if (entry.deleted == 0) {
    entry.create = static_cast<std::int64_t>(reader.varint());
    entry.version = static_cast<std::int64_t>(reader.varint());
    entry.lease = static_cast<std::int64_t>(reader.varint());
  }
  builder.add(key, entry, first_revision);  // even if the reader has failed, so that the history is freed
}

}  // namespace

IndexWriter::IndexWriter(leveldb::Env& env, const StoreMetadata& metadata,
                         std::shared_ptr<const ReadView::Impl> view)
    : env_(env),
      view_(std::move(view)),
      path_(path_of(view_->core()->database->path())),
      temporary_(view_->core()->database->path() + std::string(raft::kNewIndexName)),
      next_(view_->context().index.seek({})) {
  encode_metadata(metadata, content_);
}

IndexWriter::~IndexWriter() = default;

void IndexWriter::discard() {
  file_.reset();
  if (env_.FileExists(temporary_)) env_.RemoveFile(temporary_);  // the Env remembers an error
}

raft::Result<void> IndexWriter::end_block() {
  ASSIGN_OR_RETURN(chain_, append_block(*file_, temporary_, content_, chain_));
  content_.clear();
  return is_hurried_ ? raft::Result<void>() : raft::to_result(file_->Flush(), temporary_);
}

raft::Result<bool> IndexWriter::step() {
  if (file_ == nullptr) {
    leveldb::WritableFile* opened = nullptr;
    RETURN_IF_ERROR(raft::to_result(env_.NewWritableFile(temporary_, &opened), temporary_));
    file_.reset(opened);
    RETURN_IF_ERROR(end_block());
  }
  for (; next_.valid() && content_.size() < kBlockBytes; next_.next())
    encode_key(next_.key(), next_.entry(), content_);
  const bool is_last = content_.empty();
  RETURN_IF_ERROR(end_block());
  if (!is_last) return true;
  RETURN_IF_ERROR(raft::to_result(file_->Close(), temporary_));
  // ext4 writes a file to the disk at once if it replaces another.
  if (is_hurried_) remove_saved_index(env_, view_->core()->database->path());
  RETURN_IF_ERROR(raft::to_result(env_.RenameFile(temporary_, path_), path_));
  return false;
}

std::optional<StoreMetadata> load_index(leveldb::Env& env, const std::string& directory, NodePool& pool,
                                        KeyIndex& index) {
  BlockReader blocks(path_of(directory), /*is_chained=*/true);
  const auto first = blocks.open(env) ? blocks.next().value_or(std::nullopt) : std::nullopt;
  auto metadata = first ? decode_metadata(*first) : std::nullopt;
  if (!metadata) return std::nullopt;
  IndexBuilder builder(pool, index.epoch());
  for (;;) {
    const auto block = blocks.next().value_or(std::nullopt);
    if (!block) return std::nullopt;
    if (block->empty()) break;
    raft::ByteReader reader(*block);
    while (reader.ok() && !reader.rest().empty()) decode_key(reader, index.epoch(), builder);
    if (!reader.ok()) return std::nullopt;
  }
  index.reset(builder.finish());
  return metadata;
}

bool has_saved_index(leveldb::Env& env, const std::string& directory) {
  return env.FileExists(path_of(directory));
}

void remove_saved_index(leveldb::Env& env, const std::string& directory) {
  if (has_saved_index(env, directory)) env.RemoveFile(path_of(directory));
}

}  // namespace kv
