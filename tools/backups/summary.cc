#include "tools/backups/summary.h"

#include "libkv/machine/tables/member_table.h"

namespace tools {
namespace {

raft::Result<void> take_row(SnapshotSummary& summary, std::string_view key, std::string_view value) {
  if (key.starts_with(kv::kMemberPrefix)) {
    ASSIGN_OR_RETURN(kv::DecodedMember decoded, kv::decode_member(key, value));
    if (!decoded.removed) summary.members.push_back(std::move(decoded.member));
  } else if (key == kv::kAuthStateKey) {
    ASSIGN_OR_RETURN(summary.auth, kv::decode_auth_state(value));
  } else if (key.starts_with(kv::kUserPrefix)) {
    ++summary.users;
  } else if (key.starts_with(kv::kRolePrefix)) {
    ++summary.roles;
  } else if (key.starts_with(kv::kRecordPrefix)) {
    ASSIGN_OR_RETURN(const kv::ParsedKey parsed, kv::parse_key(key));
    if (parsed.is_mark) {
      ASSIGN_OR_RETURN(summary.mark, kv::decode_mark(value));
    }
  }
  return {};
}

}  // namespace

Outcome<SnapshotSummary> read_summary(Input& input, const RowVisitor& visit) {
  SnapshotSummary found;
  kv::StreamReader reader({.header = visit.header,
                           .row = [&](std::string_view key, std::string_view value) -> raft::Result<void> {
                             RETURN_IF_ERROR(take_row(found, key, value));
                             return visit.row ? visit.row(key, value) : raft::Result<void>();
                           }},
                          kv::FileChecksum::kAllowed);
  const auto take = [&](std::string_view bytes) -> Outcome<void> {
    if (visit.copy != nullptr) TRY(visit.copy->write(bytes));
    return outcome_in(input, reader.push(bytes));
  };
  TRY(read_pieces(input, visit.activity, take));
  TRY_ASSIGN(found.totals, outcome_in(input, reader.finish()));
  found.header = *reader.header();
  found.bytes = reader.bytes();
  return found;
}

kv::StreamVisitor HistoryVerifier::visitor(const SnapshotKeys::TakeRow& take_history) {
  const auto begin = [this](const kv::SnapshotHeader& header) -> raft::Result<void> {
    if (index_ != nullptr) {
      recovery_.emplace(header.revision, header.compacted, *index_);
      return {};
    }
    VersionCheck& versions = versions_.emplace(header.compacted);
    recovery_.emplace(
        header.revision, header.compacted,
        [&versions](const kv::Revision& at, const kv::Record& record) { versions.add(at, record); });
    return {};
  };
  const auto row = [this, take_history](std::string_view key, std::string_view value) -> raft::Result<void> {
    if (!key.starts_with(kv::kRecordPrefix)) return {};
    RETURN_IF_ERROR(recovery_->add_row(key, value));
    return take_history ? take_history(key, value) : raft::Result<void>();
  };
  return {.header = begin, .row = row};
}

Outcome<raft::Result<kv::StoreMetadata>> HistoryVerifier::finish(const kv::SnapshotHeader& header) {
  std::optional<VersionCheck::Findings> keys;
  if (versions_) {
    TRY_ASSIGN(keys, versions_->finish());
  }
  const auto compare = [&]() -> raft::Result<kv::StoreMetadata> {
    if (keys && keys->first_wrong) return raft::fail(kv::wrong_version(*keys->first_wrong));
    ASSIGN_OR_RETURN(kv::StoreMetadata metadata, recovery_->finish());
    const kv::EndMark& mark = metadata.mark;
    if (keys && keys->live_keys != mark.live_keys)
      return raft::fail(kv::wrong_live_keys(keys->live_keys, mark));
    if (mark.applied != header.last || mark.revision != header.revision || mark.compacted != header.compacted)
      return raft::fail(raft::ErrorCode::kCorruption, "the end mark", "does not match the header");
    return metadata;
  };
  return Outcome<raft::Result<kv::StoreMetadata>>(std::in_place, compare());
}

Outcome<SnapshotSummary> HistoryVerifier::verify(Input& input, AtomicFile* copy,
                                                 const SnapshotKeys::TakeRow& take_history) {
  const auto [begin, row] = visitor(take_history);
  TRY_ASSIGN(SnapshotSummary found,
             read_summary(input, {.header = begin, .row = row, .activity = "verifying", .copy = copy}));
  TRY_ASSIGN(auto verdict, finish(found.header));
  TRY_ASSIGN(const kv::StoreMetadata metadata, outcome_in(input, std::move(verdict)));
  found.newest_time = metadata.newest_time;
  if (copy == nullptr) TRY(input.verify_rest());
  return found;
}

Outcome<SnapshotSummary> verify_path(const std::string& path) {
  TRY_ASSIGN(const auto input, open_input(path));
  return HistoryVerifier().verify(*input);
}

raft::Result<void> check_revision(const kv::SnapshotHeader& header, std::int64_t revision) {
  const auto refusal = [&](const std::string& why) {
    return raft::fail(raft::ErrorCode::kLimit, "revision " + std::to_string(revision), why);
  };
  if (revision > header.revision)
    return refusal("does not exist yet; the newest one is " + std::to_string(header.revision));
  if (revision < header.compacted)
    return refusal("has been compacted; the oldest one is " + std::to_string(header.compacted));
  return {};
}

Outcome<SnapshotKeys> read_keys_at(Input& input, std::int64_t revision, kv::LiveKeyOptions options) {
  if (revision != 0) options.revision = revision;
  const auto check = [revision](const kv::SnapshotHeader& header) {
    return revision == 0 ? raft::Result<void>() : check_revision(header, revision);
  };
  return SnapshotKeys::collect(std::move(options), [&](const SnapshotKeys::TakeRow& take) -> Outcome<void> {
    TRY(read_summary(input, {.header = check, .row = take}));
    return {};
  });
}

}  // namespace tools
