#include "tools/kvctl/transfer/snapshot_verifier.h"

#include "libkv/etcd/bbolt/format.h"
#include "tools/common/cli/error_exit.h"

namespace tools::kvctl {

Outcome<void> SnapshotVerifier::push(std::string_view bytes) {
  if (bytes.empty()) return {};
  if (format_ == SnapshotFormat::kUnknown) {
    // If it is neither, the error of kvd's reader says so.
    format_ = kv::bbolt::decode_meta_page(bytes) ? SnapshotFormat::kEtcd : SnapshotFormat::kKvd;
  }
  bytes_ += bytes.size();
  if (format_ == SnapshotFormat::kKvd) return outcome_of(reader_.push(bytes));
  checksum_ += bytes;
  if (checksum_.size() > kv::kDigestBytes) {
    const std::size_t before = checksum_.size() - kv::kDigestBytes;
    digest_.update(std::string_view(checksum_).substr(0, before));
    checksum_.erase(0, before);
  }
  return {};
}

Outcome<void> SnapshotVerifier::finish() {
  if (format_ != SnapshotFormat::kEtcd) {
    TRY(reader_.finish());
    if (!history_) return refuse(kExitData, "the snapshot is empty");
    TRY_ASSIGN(const kv::StoreMetadata found, history_->finish());
    mark_ = found.mark;
    const kv::SnapshotHeader& header = *reader_.header();
    if (mark_.applied != header.last || mark_.revision != header.revision ||
        mark_.compacted != header.compacted)
      return refuse(kExitData, "the end mark does not match the header");
    return {};
  }
  if (digest_.value() != checksum_)
    return refuse(kExitData, "the checksum at the end of the snapshot is wrong");
  return {};
}

raft::Result<void> SnapshotVerifier::row(std::string_view key, std::string_view value) {
  if (!history_) history_.emplace(reader_.header()->revision, reader_.header()->compacted, index_);
  return history_->add_row(key, value);
}

}  // namespace tools::kvctl
