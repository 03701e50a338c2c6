#include "libkv/machine/apply/apply_session.h"

#include <algorithm>

#include "libkv/machine/encoding/outcome_codec.h"
#include "libkv/mvcc/rows/record.h"

namespace kv {
namespace {

/// Tells whether a result contains a value that was compacted.
struct HasCompactedValue {
  const Store& store;

  bool operator()(const KeyValue& kv) const {
    return !kv.value.empty() && store.is_compacted(kv.key, kv.mod_revision);
  }
  bool operator()(const PutResult& put) const { return put.previous && (*this)(*put.previous); }
  bool operator()(const DeleteRangeResult& deletion) const {
    return std::ranges::any_of(deletion.previous, *this);
  }
  bool operator()(const RangeResult& range) const { return std::ranges::any_of(range.kvs, *this); }
  bool operator()(const TxnResult& txn) const {
    return std::ranges::any_of(txn.responses,
                               [this](const OpResult& one) { return std::visit(*this, one.value); });
  }
  template <class Other>
  bool operator()(const Other& /*without_values*/) const {
    return false;
  }
};

}  // namespace

raft::Result<void> ReplicatedSessions::load(const Store& store) {
  ASSIGN_OR_RETURN(const auto rows, store.rows(kSessionPrefix));
  ASSIGN_OR_RETURN(static_cast<SessionTable&>(*this),
                   from_rows(rows, store.applied().index.value(), limits()));
  return {};
}

raft::Result<std::optional<StoredOutcome>> find_outcome(const Store& store, const SessionTable& sessions,
                                                        const SessionTag& tag, raft::Index entry) {
  const auto standing = sessions.status_of(tag, entry.value());
  if (std::holds_alternative<SessionTable::New>(standing)) return std::optional<StoredOutcome>();
  if (const auto* known = std::get_if<SessionTable::Completed>(&standing)) {
    std::string_view bytes = known->result;
    std::string user = take_user(bytes);
    ASSIGN_OR_RETURN(Outcome outcome, decode_outcome(bytes));
    return std::optional(StoredOutcome{.outcome = std::move(outcome), .user = std::move(user)});
  }
  const bool expired = std::holds_alternative<SessionTable::Expired>(standing);
  const KvError error = expired ? KvError::kSessionExpired : KvError::kResultDiscarded;
  return std::optional(
      StoredOutcome{.outcome = {.revision = store.revision(), .result = std::unexpected(error)}, .user = {}});
}

void store_outcome(Store& store, SessionTable& sessions, const SessionTag& tag, raft::Index entry,
                   const Outcome& outcome, const std::string& user) {
  std::string result = encode_outcome(outcome, sessions.limits().result_bytes_max);
  if (!user.empty()) result = add_user(user, result);
  const auto changes = sessions.add_result(tag, entry.value(), std::move(result));
  for (const std::string& key : changes.removed) store.remove_row(key);
  for (const auto& [key, value] : changes.put) store.put_row(key, value);
}

void discard_compacted_outcomes(Store& store, SessionTable& sessions) {
  const auto replace = [&store](std::string_view bytes) -> std::optional<std::string> {
    const std::string user = take_user(bytes);
    const auto outcome = decode_outcome(bytes);
    if (!outcome || !outcome->result || !std::visit(HasCompactedValue{store}, *outcome->result))
      return std::nullopt;
    const std::string error = encode_outcome(
        {.revision = outcome->revision, .result = std::unexpected(KvError::kResultDiscarded)}, bytes.size());
    return user.empty() ? error : add_user(user, error);
  };
  for (const auto& [key, value] : sessions.replace_results(replace)) store.put_row(key, value);
}

}  // namespace kv
