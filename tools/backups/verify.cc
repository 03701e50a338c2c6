#include "tools/backups/verify.h"

namespace tools {

Outcome<SnapshotSummary> HistoryVerifier::verify(Input& input) {
  const RowVisitor visit{.header = [this](const kv::SnapshotHeader& header) -> raft::Result<void> {
                           recovery_.emplace(header.revision, header.compacted, index_);
                           return {};
                         },
                         .row =
                             [this](std::string_view key, std::string_view value) {
                               return key.starts_with(kv::kRecordPrefix) ? recovery_->add_row(key, value)
                                                                         : raft::Result<void>();
                             },
                         .activity = "verifying"};
  TRY_ASSIGN(SnapshotSummary found, read_summary(input, visit));
  if (const auto whole = finish(found); !whole) return refuse(failure_in(input, whole.error()));
  TRY(input.verify_rest());
  return found;
}

raft::Result<void> HistoryVerifier::finish(const SnapshotSummary& found) {
  ASSIGN_OR_RETURN(const kv::StoreMetadata metadata, recovery_->finish());
  if (metadata.mark.applied != found.header.last || metadata.mark.revision != found.header.revision ||
      metadata.mark.compacted != found.header.compacted) {
    return raft::fail(raft::ErrorCode::kCorruption, "the end mark", "does not match the header");
  }
  newest_time_ = metadata.newest_time;
  return {};
}

}  // namespace tools
