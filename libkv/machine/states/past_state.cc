#include "libkv/machine/states/past_state.h"

#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>

#include "libkv/lease/lease_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/snapshot/state_source.h"
#include "libkv/snapshot/stream_writer.h"

namespace kv {
namespace {

using raft::ErrorCode;

/// A snapshot has only one end mark.
constexpr std::uint64_t kOnlyMark = 1;

/// Returns whether the rows of this table are part of the history, or have to be left out.
bool is_left_out(std::string_view key) {
  return key == kFormatKey || key.starts_with(kConfigurationPrefix) || key.starts_with(kSessionPrefix);
}

class PastState final : public raft::SnapshotSource {
 public:
  PastState(std::unique_ptr<DatabaseSnapshot> rows, const SnapshotHeader& header)
      : rows_(std::move(rows)),
        header_(header),
        info_{.last = header.last, .configuration = header.configuration},
        writer_(header) {}

  /// Reads the history up to the revision, and finds out which rows have to be added.
  raft::Result<void> prepare() {
    EndMark mark{.applied = header_.last, .revision = header_.revision, .compacted = header_.compacted};
    std::unordered_map<std::string, std::int64_t> lease_of_key;  // of the keys that exist
    for (rows_->seek(kRecordPrefix); rows_->valid() && rows_->key().starts_with(kRecordPrefix);
         rows_->next()) {
      ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(rows_->key()));
      if (parsed.revision.main > header_.revision) break;
      if (parsed.is_mark) continue;
      ASSIGN_OR_RETURN(const DecodedRecord decoded, verify_record(parsed.revision, rows_->value()));
      ++mark.records;
      mark.chain = extend_chain(mark.chain, decoded.checksum);
      if (decoded.record.deleted) {
        lease_of_key.erase(std::string(decoded.record.key));
      } else {
        lease_of_key.insert_or_assign(std::string(decoded.record.key), decoded.record.lease);
      }
    }
    RETURN_IF_ERROR(rows_->status());
    mark.live_keys = lease_of_key.size();
    added_.emplace(mark_key(header_.revision, kOnlyMark), encode_mark(mark));
    std::set<std::int64_t> seen{0};  // 0 is no lease
    for (const auto& [key, lease] : lease_of_key) {
      if (!seen.insert(lease).second) continue;
      ASSIGN_OR_RETURN(const auto exists, rows_->get(lease_key(lease)));
      if (!exists) added_.insert(lease_row({.id = lease, .ttl = kRevivedLeaseSeconds}));
    }
    rows_->seek("");
    return {};
  }

  [[nodiscard]] const raft::SnapshotInfo& info() const override { return info_; }

  [[nodiscard]] raft::Result<std::string> read(std::size_t bytes_max) override {
    while (writer_.ready() == 0 && !finished_) RETURN_IF_ERROR(step());
    return writer_.take(bytes_max);
  }

 private:
  raft::Result<void> step() {
    const bool at_end = !rows_->valid();
    if (at_end) RETURN_IF_ERROR(rows_->status());
    while (!added_.empty() && (at_end || added_.begin()->first < rows_->key())) {
      writer_.add(added_.begin()->first, added_.begin()->second);
      added_.erase(added_.begin());
    }
    if (at_end) {
      writer_.finish();
      finished_ = true;
      return {};
    }
    ASSIGN_OR_RETURN(const bool kept, is_kept(rows_->key()));
    if (kept) writer_.add(rows_->key(), rows_->value());
    rows_->next();
    return {};
  }

  [[nodiscard]] raft::Result<bool> is_kept(std::string_view key) const {
    if (!key.starts_with(kRecordPrefix)) return !is_left_out(key);
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    return !parsed.is_mark && parsed.revision.main <= header_.revision;
  }

  const std::unique_ptr<DatabaseSnapshot> rows_;
  const SnapshotHeader header_;
  const raft::SnapshotInfo info_;
  StreamWriter writer_;
  std::map<std::string, std::string> added_;  // rows that the newest state does not have
  bool finished_ = false;
};

}  // namespace

raft::Result<std::unique_ptr<raft::SnapshotSource>> open_past_state(std::unique_ptr<DatabaseSnapshot> rows,
                                                                    std::uint64_t cluster_id,
                                                                    std::int64_t revision) {
  ASSIGN_OR_RETURN(SnapshotHeader header, read_snapshot_header(*rows, cluster_id));
  const std::string where = "revision " + std::to_string(revision);
  if (revision < header.compacted) {
    return raft::fail(ErrorCode::kLimit, where,
                      "has been compacted; the oldest one is " + std::to_string(header.compacted));
  }
  if (revision > header.revision || revision < kRevisionOfEmptyStore) {
    return raft::fail(ErrorCode::kLimit, where,
                      "does not exist; the newest one is " + std::to_string(header.revision));
  }
  header.revision = revision;
  auto state = std::make_unique<PastState>(std::move(rows), header);
  RETURN_IF_ERROR(state->prepare());
  return std::unique_ptr<raft::SnapshotSource>(std::move(state));
}

}  // namespace kv
