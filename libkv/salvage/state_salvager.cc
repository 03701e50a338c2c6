#include "libkv/salvage/state_salvager.h"

#include <algorithm>
#include <set>
#include <utility>

#include "libkv/lease/lease_row.h"
#include "libkv/mvcc/rows/configuration_row.h"
#include "libkv/salvage/auth_repair.h"
#include "libkv/snapshot/stream_writer.h"

namespace kv {
namespace {

/// The TTL of a lease that was created again, in seconds. Its clients have this time to find the new cluster.
/// If they do not keep the lease alive, its keys are deleted, as they should be.
constexpr std::int64_t kRestoredLeaseTtl = 3600;

constexpr std::size_t kWriteBytes = 1U << 20U;

bool belongs_to_old_cluster(std::string_view key) {
  return key.starts_with(kSessionPrefix) || key.starts_with(kAlarmPrefix);
}

}  // namespace

StateSalvager::StateSalvager(DamagedState damaged)
    : damaged_(std::move(damaged)),
      known_(damaged_.header.value_or(SnapshotHeader{
          .revision = kRevisionOfEmptyStore, .compacted = kNeverCompacted, .configuration = {}})) {}

StateSalvager::~StateSalvager() = default;

raft::Result<void> StateSalvager::survey(std::int64_t revision_max) {
  revision_max_ = revision_max;
  history_ = std::make_unique<HistorySurvey>(known_.compacted);
  mark_.reset();
  tables_.clear();
  configuration_ = known_.configuration;
  history_began_ = at_mark_ = false;
  damaged_before_history_ = damaged_.tables_damaged;
  found_ = {.header = {}, .tables_damaged = damaged_.tables_damaged};
  RETURN_IF_ERROR(damaged_.read(
      {.row = [this](std::string_view key, std::string_view value) { return take_row(key, value); },
       .gap = [this] { take_gap(); }}));
  if (!history_began_ && tables_.empty()) {
    return raft::fail(raft::ErrorCode::kCorruption, "", "nothing can be read; use another backup");
  }
  if (!at_mark_)
    found_.tables_damaged = true;  // the end of the history is lost, and users are stored after it
  const EndMark last = mark_.value_or(EndMark{});
  history_->finish(std::min(std::max(known_.revision, last.revision), revision_max),
                   std::max(known_.compacted, last.compacted));
  found_.changes = repair_auth(tables_, damaged_before_history_,
                               std::max<std::uint64_t>(new_header().last.index.value(), 1));
  restore_leases();
  return {};
}

void StateSalvager::take_gap() {
  damaged_before_history_ = damaged_before_history_ || !history_began_;
  found_.tables_damaged = found_.tables_damaged || !history_began_ || at_mark_;
  if (!at_mark_) history_->add_gap();
}

raft::Result<void> StateSalvager::take_row(std::string_view key, std::string_view value) {
  if (belongs_to_old_cluster(key) || key == kFormatKey) return {};
  if (key.starts_with(kConfigurationPrefix)) {
    ASSIGN_OR_RETURN(configuration_, decode_configuration(key, value));
    return {};
  }
  if (!key.starts_with(kRecordPrefix)) {
    tables_.emplace(key, value);
    return {};
  }
  history_began_ = true;
  at_mark_ = false;
  ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
  if (parsed.revision.main > revision_max_) return {};
  if (parsed.is_mark) {
    ASSIGN_OR_RETURN(mark_, decode_mark(value));
    at_mark_ = true;
    return {};
  }
  ASSIGN_OR_RETURN(const DecodedRecord decoded, decode_record(parsed.revision, value));
  history_->add(parsed.revision, decoded.record, value.size());
  return {};
}

void StateSalvager::restore_leases() {
  std::set<std::int64_t> missing;
  for (IndexCursor at = history_->keys().seek(""); at.valid(); at.next()) {
    const Entry& entry = at.entry();
    if (entry.deleted == 0 && entry.lease != 0 && !tables_.contains(lease_key(entry.lease)))
      missing.insert(entry.lease);
  }
  for (const std::int64_t id : missing) {
    auto [key, value] = lease_row({.id = id, .ttl = kRestoredLeaseTtl});
    tables_.emplace(std::move(key), std::move(value));
  }
  if (missing.empty()) return;
  found_.changes.push_back(std::to_string(missing.size()) +
                           " leases of existing keys are missing: they were created again with a TTL of " +
                           std::to_string(kRestoredLeaseTtl) + " seconds");
}

SnapshotHeader StateSalvager::new_header() const {
  SnapshotHeader header{.cluster_id = known_.cluster_id,
                        .last = mark_ ? mark_->applied : known_.last,
                        .revision = history_->newest(),
                        .compacted = history_->compacted(),
                        .configuration = configuration_};
  if (header.configuration.index > header.last.index) header.configuration = {};
  return header;
}

raft::Result<SalvagedState> StateSalvager::write(const WriteBytes& sink) {
  found_.header = new_header();
  StreamWriter out(found_.header);
  const auto history_begins = tables_.lower_bound(std::string(kRecordPrefix));
  for (auto row = tables_.begin(); row != history_begins; ++row) out.add(row->first, row->second);
  std::uint64_t chain = 0;
  const auto copy = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
    if (!key.starts_with(kRecordPrefix)) return {};
    ASSIGN_OR_RETURN(const ParsedKey parsed, parse_key(key));
    if (parsed.is_mark || parsed.revision.main > revision_max_) return {};
    ASSIGN_OR_RETURN(const DecodedRecord decoded, decode_record(parsed.revision, value));
    if (!history_->is_retained(parsed.revision, decoded.record)) return {};
    out.add(key, value);
    chain = extend_chain(chain, decoded.checksum);
    ++found_.records;
    return out.ready() < kWriteBytes ? raft::Result<void>() : sink(out.take(out.ready()));
  };
  RETURN_IF_ERROR(damaged_.read({.row = copy, .gap = [] {}}));
  found_.keys = history_->keys().totals().live;
  out.add(mark_key(found_.header.revision, 1), encode_mark({.applied = found_.header.last,
                                                            .revision = found_.header.revision,
                                                            .compacted = found_.header.compacted,
                                                            .records = found_.records,
                                                            .live_keys = found_.keys,
                                                            .chain = chain}));
  for (auto row = history_begins; row != tables_.end(); ++row) out.add(row->first, row->second);
  out.finish();
  RETURN_IF_ERROR(sink(out.take(out.ready())));
  if (mark_ && mark_->revision >= found_.header.revision) found_.keys_before = mark_->live_keys;
  found_.missing = history_->missing();
  return found_;
}

}  // namespace kv
