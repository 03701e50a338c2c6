#include "libkv/snapshot/copy/copy_source.h"

#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "libkv/mvcc/storage/generations.h"
#include "libkv/snapshot/copy/copy_format.h"
#include "libkv/snapshot/state_source.h"

namespace kv {
namespace {

class CopySource final : public raft::SnapshotSource {
 public:
  CopySource(std::shared_ptr<const Database> database, const SnapshotHeader& header,
             std::deque<SealedGeneration> sealed, std::unique_ptr<raft::SnapshotSource> rest)
      : database_(std::move(database)), sealed_(std::move(sealed)), rest_(std::move(rest)) {
    std::string content;
    raft::ByteWriter writer(content);
    writer.u64(header.cluster_id);
    writer.i64(header.revision);
    writer.i64(header.compacted);
    writer.varint(sealed_.size());
    part_ = std::string(kCopyPrelude) + copy_frame(content);
  }
  ~CopySource() override { database_->generations().end_transfer(is_complete_); }

  [[nodiscard]] const raft::SnapshotInfo& info() const override { return rest_->info(); }

  [[nodiscard]] raft::Result<std::string> read(std::size_t bytes_max) override {
    if (sent_ == part_.size()) {
      if (sealed_.empty()) return rest_->read(bytes_max);
      sent_ = 0;
      RETURN_IF_ERROR(read_part());
    }
    std::string chunk = part_.substr(sent_, bytes_max);
    sent_ += chunk.size();
    return chunk;
  }
  void confirm() override { is_complete_ = true; }

 private:
  raft::Result<void> read_part() {
    const SealedGeneration& current = sealed_.front();
    if (!next_table_) {
      std::string content;
      raft::ByteWriter writer(content);
      writer.bytes(current.generation.usage->take_changed_row(0)->second);
      writer.bytes(current.files.manifest);
      part_ = copy_frame(content);
      next_table_ = 0;
      return {};
    }
    RETURN_IF_ERROR(
        database_->generations().read_sealed(current.generation, current.files.tables[*next_table_], part_));
    if (++*next_table_ == current.files.tables.size()) {
      next_table_.reset();
      sealed_.pop_front();  // its files may be removed now
    }
    return {};
  }

  const std::shared_ptr<const Database> database_;  // stays open if another state replaces it
  std::deque<SealedGeneration> sealed_;
  const std::unique_ptr<raft::SnapshotSource> rest_;
  std::optional<std::size_t> next_table_;  // of the first generation, after its frame
  std::string part_;                       // a frame or a table
  std::size_t sent_ = 0;
  bool is_complete_ = false;
};

}  // namespace

raft::Result<std::unique_ptr<raft::SnapshotSource>> open_copy_source(std::shared_ptr<const Database> database,
                                                                     std::uint64_t cluster_id) {
  ASSIGN_OR_RETURN(Generations::Split split, database->generations().split());
  auto rows = std::make_unique<DatabaseSnapshot>(std::move(split.rest), database->path(), database);
  if (split.sealed.empty()) return open_state_source(std::move(rows), cluster_id);
  ASSIGN_OR_RETURN(const SnapshotHeader header, read_snapshot_header(*rows, cluster_id));
  ASSIGN_OR_RETURN(auto rest, open_rest_of_copy(std::move(rows), header));
  return std::make_unique<CopySource>(std::move(database), header, std::move(split.sealed), std::move(rest));
}

}  // namespace kv
