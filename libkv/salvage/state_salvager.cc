#include "libkv/salvage/state_salvager.h"

#include <algorithm>
#include <set>
#include <utility>

#include "libkv/auth/auth_rows.h"
#include "libkv/lease/lease_row.h"
#include "libkv/mvcc/index/key_index.h"
#include "libkv/mvcc/rows/configuration_row.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/rows/recover.h"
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

/// The rows of all tables except the history, by key.
using TableRows = std::map<std::string, std::string>;

void put(TableRows& rows, TableRow row) {
  rows[std::move(row.first)] = std::move(row.second);
}

/// Removes users that cannot be decoded, revokes roles that are missing, and changes whether authentication
/// is enabled if nobody could administrate the cluster otherwise. `may_lack_state` tells that the row with
/// the state of authentication can be missing. Then authentication is enabled if that is possible, with
/// `revision` as auth revision, which must be at least the old one. Returns a sentence if roles were revoked.
std::vector<std::string> repair_auth(TableRows& rows, bool may_lack_state, std::uint64_t revision) {
  std::vector<std::string> changes;
  std::size_t revoked = 0;
  bool has_root = false;
  for (auto row = rows.lower_bound(std::string(kUserPrefix));
       row != rows.end() && row->first.starts_with(kUserPrefix);) {
    auto user = decode_user(row->first, row->second);
    row = user ? std::next(row) : rows.erase(row);
    if (!user) continue;
    const std::size_t missing = std::erase_if(user->roles, [&](const std::string& role) {
      return role != kRootRole && !rows.contains(role_key(role));
    });
    if (missing > 0) put(rows, user_row(*user));
    revoked += missing;
    if (user->name == kRootUser) has_root = std::ranges::count(user->roles, kRootRole) != 0;
  }
  if (revoked > 0) {
    changes.push_back("roles are missing: " + std::to_string(revoked) +
                      " grants of them were removed from the users who had them");
  }
  const auto row = rows.find(std::string(kAuthStateKey));
  const auto found = row == rows.end() ? std::nullopt : std::optional(decode_auth_state(row->second));
  if (found && *found) {
    if (!(*found)->enabled || has_root) return changes;
    put(rows, auth_state_row({.enabled = false, .revision = (*found)->revision}));
  } else if (may_lack_state && has_root) {
    put(rows, auth_state_row({.enabled = true, .revision = revision}));
  }
  return changes;
}

}  // namespace

/// Reads what is left of a damaged history, and finds out from which revision on it is complete.
/// A state must have the whole history after its compacted revision. So if changes are missing, all revisions
/// up to the last inconsistency have to be compacted. Holds the versions of all keys in memory, like a
/// member. Thread: one.
class HistorySurvey {
 public:
  /// `compacted` is the compacted revision of the damaged state, if it is known.
  explicit HistorySurvey(std::int64_t compacted) : compacted_(compacted) {}

  /// Adds the next record. `bytes` is the size of its row.
  void add(const Revision& revision, const Record& record, std::size_t bytes) {
    // The last revision before the record of which all changes can be there.
    const std::int64_t whole = revision.sub == 0 ? revision.main - 1 : revision.main;
    // Other changes of the previous revision can be missing too.
    if (std::exchange(gap_, false) && (before_.main > 0 || whole > kRevisionOfEmptyStore)) {
      add_missing(std::max(before_.main, kRevisionOfEmptyStore + 1), whole);
      compacted_ = std::max(compacted_, before_.main);
    }
    const std::int64_t reached = newest();
    const bool next_change = revision.main == before_.main && revision.sub == before_.sub + 1;
    const bool next_request = revision.main == reached + 1 && revision.sub == 0;
    if (revision.main > std::max(compacted_, kRevisionOfEmptyStore) && !next_change && !next_request) {
      add_missing(reached + 1, whole);
      compacted_ = whole;
    }
    if (!add_to_index(index_, revision, record, static_cast<std::uint32_t>(bytes)))
      compacted_ = std::max(compacted_, revision.main);  // an earlier version of this key is missing
    before_ = revision;
  }

  /// Records may be missing after the previous one.
  void add_gap() { gap_ = true; }
  /// Has to be called after the last record. `revision` and `compacted` are those of the damaged state, as
  /// far as they are known.
  void finish(std::int64_t revision, std::int64_t compacted) {
    compacted_ = std::max(compacted_, std::min(compacted, revision));
    if (newest() < revision) {
      add_missing(gap_ ? std::max(before_.main, kRevisionOfEmptyStore + 1) : newest() + 1, revision);
    } else if (gap_) {
      add_missing(newest(), newest());
    }
  }

  /// The revisions up to this one have to be compacted.
  [[nodiscard]] std::int64_t compacted() const { return compacted_; }
  /// The newest revision.
  [[nodiscard]] std::int64_t newest() const {
    return std::max({before_.main, compacted_, kRevisionOfEmptyStore});
  }

  /// Whether a record remains when the state is compacted.
  [[nodiscard]] bool is_retained(const Revision& revision, const Record& record) const {
    if (revision.main > compacted_) return true;
    if (record.deleted && revision.main < compacted_) return false;
    const auto last = index_.view().find_at(record.key, compacted_);
    return last && last->revision() == revision;
  }

  /// The keys at the newest revision.
  [[nodiscard]] IndexView keys() const { return index_.view(); }
  /// In ascending order. Contains at most kMissingMax ranges; the last one then covers the rest.
  [[nodiscard]] const std::vector<MissingRevisions>& missing() const { return missing_; }

  static constexpr std::size_t kMissingMax = 100;

 private:
  void add_missing(std::int64_t first, std::int64_t last) {
    last = std::max(first, last);
    if (!missing_.empty() && (first <= missing_.back().last + 1 || missing_.size() == kMissingMax)) {
      missing_.back().last = std::max(missing_.back().last, last);
    } else {
      missing_.push_back({.first = first, .last = last});
    }
  }

  NodePool pool_;
  KeyIndex index_{pool_};
  std::int64_t compacted_;
  Revision before_;
  bool gap_ = false;
  std::vector<MissingRevisions> missing_;
};

StateSalvager::StateSalvager(DamagedState damaged)
    : damaged_(std::move(damaged)),
      known_(damaged_.header.value_or(SnapshotHeader{
          .revision = kRevisionOfEmptyStore, .compacted = kNeverCompacted, .configuration = {}})) {}

StateSalvager::~StateSalvager() = default;

raft::Result<void> StateSalvager::survey(std::int64_t revision_max) {
  revision_max_ = revision_max;
  history_ = std::make_unique<HistorySurvey>(known_.compacted);
  RETURN_IF_ERROR(damaged_.read(
      {.row = [this](std::string_view key, std::string_view value) { return take_row(key, value); },
       .gap = [this] { take_gap(); }}));
  if (!history_began_ && tables_.empty()) {
    return raft::fail(raft::ErrorCode::kCorruption, "", "nothing can be read; use another backup");
  }
  // The end of the history is lost, and users are stored after it.
  if (!at_mark_) damaged_after_history_ = true;
  found_.tables_damaged = damaged_before_history_ || damaged_after_history_;
  find_auth_doubts();
  const EndMark last = mark_.value_or(EndMark{});
  history_->finish(std::min(std::max(known_.revision, last.revision), revision_max),
                   std::max(known_.compacted, last.compacted));
  found_.changes = repair_auth(tables_, damaged_before_history_,
                               std::max<std::uint64_t>(new_header().last.index.value(), 1));
  restore_leases();
  return {};
}

void StateSalvager::find_auth_doubts() {
  const auto row = tables_.find(std::string(kAuthStateKey));
  const auto state =
      row == tables_.end() ? raft::Result<AuthState>(AuthState()) : decode_auth_state(row->second);
  const bool is_known = state && (row != tables_.end() || !damaged_before_history_);
  bool lacks_users = damaged_after_history_;
  bool has_root = false;
  found_.has_auth = !state || *state != AuthState();
  for (const auto& [key, value] : tables_) {
    found_.has_auth = found_.has_auth || key.starts_with(kRolePrefix) || key.starts_with(kUserPrefix);
    if (!key.starts_with(kUserPrefix)) continue;
    const auto user = decode_user(key, value);
    lacks_users = lacks_users || !user;
    if (user && user->name == kRootUser) has_root = std::ranges::count(user->roles, kRootRole) != 0;
  }
  // Either end of the state shows that a cluster had no users.
  if (!found_.has_auth && (is_known || !lacks_users)) return;
  if (!is_known) auth_doubts_.emplace_back("it is not known whether authentication was enabled");
  if (damaged_before_history_) auth_doubts_.emplace_back("roles may be missing");
  if (lacks_users || (is_known && state->enabled && !has_root))
    auth_doubts_.emplace_back("users may be missing");
  if (is_known && !auth_doubts_.empty())
    auth_doubts_.emplace_back(state->enabled ? "authentication was enabled" : "authentication was disabled");
}

void StateSalvager::take_gap() {
  damaged_before_history_ = damaged_before_history_ || !history_began_;
  damaged_after_history_ = damaged_after_history_ || at_mark_;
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
  history_->add(parsed.revision, decoded.record, plain_row_bytes(value));
  return {};
}

void StateSalvager::restore_leases() {
  std::set<std::int64_t> missing;
  for (IndexCursor at = history_->keys().seek(""); at.valid(); at.next()) {
    const Entry& entry = at.entry();
    if (entry.deleted == 0 && entry.lease != 0 && !tables_.contains(lease_key(entry.lease)))
      missing.insert(entry.lease);
  }
  for (const std::int64_t id : missing) put(tables_, lease_row({.id = id, .ttl = kRestoredLeaseTtl}));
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
