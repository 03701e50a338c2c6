#include "libkv/session/session_table.h"

#include <algorithm>

#include "libraft/base/check.h"
#include "libraft/base/checksum.h"

namespace kv {
namespace {

constexpr std::uint8_t kSessionRowVersion = 1;
constexpr std::size_t kSessionKeyBytes = 2 + 8 + 8 + 8;

/// The size of a result besides its bytes: the rest of its row, and its entries in the maps.
constexpr std::size_t kResultOverheadBytes = 128;

}  // namespace

std::string session_key(const SessionId& session, std::uint64_t sequence) {
  std::string key(kSessionPrefix);
  raft::append_big_endian(key, session.opened_index);
  raft::append_big_endian(key, session.nonce);
  raft::append_big_endian(key, sequence);
  return key;
}

TableRow session_row(const SessionRow& row) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kSessionRowVersion);
  writer.varint(row.write_index);
  writer.varint(row.discarded_up_to);
  writer.bytes(row.result);
  return close_row(session_key(row.session, row.sequence), std::move(value));
}

raft::Result<SessionRow> decode_session(std::string_view key, std::string_view value) {
  if (key.size() != kSessionKeyBytes) {
    return raft::fail(raft::ErrorCode::kCorruption, "s/", "malformed key of a row");
  }
  SessionRow row;
  std::string_view id = key.substr(kSessionPrefix.size());
  row.session.opened_index = raft::read_big_endian(id.substr(0, 8));
  row.session.nonce = raft::read_big_endian(id.substr(8, 8));
  row.sequence = raft::read_big_endian(id.substr(16));
  const std::string where = "s/" + std::to_string(row.session.opened_index) + "/" +
                            std::to_string(row.session.nonce) + "/" + std::to_string(row.sequence);
  ASSIGN_OR_RETURN(raft::ByteReader reader, open_row(value, raft::checksum(key), kSessionRowVersion, where));
  row.write_index = reader.varint();
  row.discarded_up_to = reader.varint();
  row.result = reader.bytes();
  if (!reader.done()) return malformed_row(where);
  return row;
}

TableRow session_horizon_row(std::uint64_t horizon) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kSessionRowVersion);
  writer.varint(horizon);
  return close_row(std::string(kSessionPrefix), std::move(value));
}

raft::Result<std::uint64_t> decode_session_horizon(std::string_view value) {
  ASSIGN_OR_RETURN(raft::ByteReader reader,
                   open_row(value, raft::checksum(kSessionPrefix), kSessionRowVersion, "s/"));
  const std::uint64_t horizon = reader.varint();
  if (!reader.done()) return malformed_row("s/");
  return horizon;
}

raft::Result<SessionTable> SessionTable::from_rows(const std::vector<TableRow>& rows, std::uint64_t applied,
                                                   const SessionLimits& limits) {
  SessionTable table(limits);
  for (const auto& [key, value] : rows) {
    if (key == kSessionPrefix) {
      ASSIGN_OR_RETURN(table.horizon_, decode_session_horizon(value));
    } else {
      ASSIGN_OR_RETURN(const SessionRow row, decode_session(key, value));
      Session& session = table.sessions_[row.session];
      session.write_index = std::max(session.write_index, row.write_index);
      session.discarded_up_to = std::max(session.discarded_up_to, row.discarded_up_to);
      table.set_result(session, row.sequence, row.result);
    }
  }
  for (const auto& [id, session] : table.sessions_) {
    const bool alone = table.by_write_index_.emplace(session.write_index, id).second;
    if (!alone || session.write_index > applied) {
      return raft::fail(raft::ErrorCode::kCorruption, "s/",
                        "entry " + std::to_string(session.write_index) +
                            (alone ? " was not applied" : " belongs to two sessions"));
    }
  }
  return table;
}

void SessionTable::set_result(Session& session, std::uint64_t sequence, std::string result) {
  bytes_ += result.size() + kResultOverheadBytes;
  session.results.emplace(sequence, std::move(result));
}

SessionTable::WriteStatus SessionTable::status_of(const SessionTag& tag, std::uint64_t index) const {
  const auto session = sessions_.find(tag.session);
  if (session == sessions_.end()) {
    // A removed session was opened before its newest write, and therefore before the horizon. A session that
    // was opened after this entry belongs to another cluster.
    const bool gone = tag.session.opened_index < horizon_;
    if (gone || tag.session.opened_index >= index) return Expired{};
    return New{};
  }
  const auto result = session->second.results.find(tag.sequence);
  if (result != session->second.results.end()) return Completed{result->second};
  if (tag.sequence <= session->second.discarded_up_to) return Discarded{};
  return New{};
}

RowChanges SessionTable::add_result(const SessionTag& tag, std::uint64_t index, std::string result) {
  RowChanges changes;
  Session& session = sessions_[tag.session];
  RAFT_CHECK(index > session.write_index);
  RAFT_CHECK(tag.acknowledged < tag.sequence);
  if (session.write_index != 0) by_write_index_.erase(session.write_index);
  session.write_index = index;
  by_write_index_.emplace(index, tag.session);
  const std::uint64_t outside = tag.sequence - std::min(tag.sequence, limits_.sequences_max);
  discard_results(tag.session, session, std::max(tag.acknowledged, outside), changes);
  SessionRow row{.session = tag.session,
                 .sequence = tag.sequence,
                 .write_index = index,
                 .discarded_up_to = session.discarded_up_to,
                 .result = std::move(result)};
  changes.put.push_back(session_row(row));
  set_result(session, tag.sequence, std::move(row.result));
  remove_old_sessions(changes);
  return changes;
}

std::vector<TableRow> SessionTable::replace_results(
    const std::function<std::optional<std::string>(std::string_view)>& replace) {
  std::vector<TableRow> rows;
  for (auto& [id, session] : sessions_) {
    for (auto& [sequence, result] : session.results) {
      auto replacement = replace(result);
      if (!replacement) continue;
      bytes_ = bytes_ - result.size() + replacement->size();
      result = std::move(*replacement);
      rows.push_back(session_row({.session = id,
                                  .sequence = sequence,
                                  .write_index = session.write_index,
                                  .discarded_up_to = session.discarded_up_to,
                                  .result = result}));
    }
  }
  return rows;
}

/// Discards the results up to a sequence number. This number does not need a row of its own: each row
/// contains its value at that time, and the newest row of a session is kept as long as the session.
void SessionTable::discard_results(const SessionId& id, Session& session, std::uint64_t up_to,
                                   RowChanges& changes) {
  session.discarded_up_to = std::max(session.discarded_up_to, up_to);
  while (!session.results.empty() && session.results.begin()->first <= session.discarded_up_to) {
    const auto oldest = session.results.begin();
    bytes_ -= oldest->second.size() + kResultOverheadBytes;
    changes.removed.push_back(session_key(id, oldest->first));
    session.results.erase(oldest);
  }
}

void SessionTable::remove_old_sessions(RowChanges& changes) {
  const std::uint64_t before = horizon_;
  while (by_write_index_.size() > 1 &&
         (sessions_.size() > limits_.sessions_max || bytes_ > limits_.bytes_max)) {
    const auto [write_index, id] = *by_write_index_.begin();
    const auto session = sessions_.find(id);
    discard_results(id, session->second, session->second.results.rbegin()->first, changes);
    sessions_.erase(session);
    by_write_index_.erase(by_write_index_.begin());
    horizon_ = write_index;
  }
  if (horizon_ != before) changes.put.push_back(session_horizon_row(horizon_));
}

}  // namespace kv
