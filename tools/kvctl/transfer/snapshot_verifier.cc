#include "tools/kvctl/transfer/snapshot_verifier.h"

#include "libkv/bbolt/format.h"
#include "tools/common/error_exit.h"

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

Outcome<void> SnapshotVerifier::finish() const {
  if (format_ != SnapshotFormat::kEtcd) {
    TRY(reader_.finish());
    return {};
  }
  if (digest_.value() != checksum_)
    return refuse(kExitData, "the checksum at the end of the snapshot is wrong");
  return {};
}

raft::Result<void> SnapshotVerifier::row(std::string_view key, std::string_view value) {
  if (!key.starts_with(kv::kRecordPrefix)) return {};
  ASSIGN_OR_RETURN(const kv::ParsedKey parsed, kv::parse_key(key));
  if (parsed.is_mark) {
    ASSIGN_OR_RETURN(mark_, kv::decode_mark(value));
    return {};
  }
  auto record = kv::decode_record(parsed.revision, value);
  if (!record) return raft::fail(std::move(record.error()));
  return {};
}

}  // namespace tools::kvctl
