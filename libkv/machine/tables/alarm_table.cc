#include "libkv/machine/tables/alarm_table.h"

#include <algorithm>
#include <ranges>
#include <variant>

#include "libkv/machine/command_table.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/store.h"

namespace kv {
namespace {

constexpr std::uint8_t kAlarmRowVersion = 1;
constexpr std::uint8_t kAutomatic = 1U << 0U;

bool is_known(std::uint8_t type) {
  return type == static_cast<std::uint8_t>(AlarmType::kNoSpace) ||
         type == static_cast<std::uint8_t>(AlarmType::kCorrupt);
}

raft::Result<Alarm> decode_alarm(std::string_view key, std::string_view value) {
  if (key.empty()) return malformed_row(std::string(kAlarmPrefix));
  const auto type = static_cast<std::uint8_t>(key.back());
  key.remove_suffix(1);
  ASSIGN_OR_RETURN(NumberedRow row, open_numbered_row(kAlarmPrefix, key, value, kAlarmRowVersion));
  const std::uint8_t flags = row.fields.u8();
  if (!row.fields.done()) return malformed_row(row.where);
  if ((flags & ~kAutomatic) != 0 || !is_known(type)) {
    return raft::fail(raft::ErrorCode::kMismatch, row.where,
                      "an alarm of type " + std::to_string(type) + " with flags " + std::to_string(flags));
  }
  return Alarm{.member = raft::NodeId(row.number),
               .type = static_cast<AlarmType>(type),
               .automatic = (flags & kAutomatic) != 0};
}

/// The costs that etcd uses: of a key besides its key and value bytes, and of a lease.
constexpr std::uint64_t kKeyOverheadBytes = 256;
constexpr std::uint64_t kLeaseBytes = 64;

std::uint64_t cost_of_put(const PutOp& put) {
  return kKeyOverheadBytes + put.key.size() + put.value.size();
}

std::uint64_t cost_of_txn(const TxnOp& txn) {
  std::uint64_t highest = 0;
  for (const auto* branch : {&txn.success, &txn.failure}) {
    std::uint64_t total = 0;
    for (const Op& op : *branch) {
      if (const auto* put = std::get_if<PutOp>(&op.value)) total += cost_of_put(*put);
      if (const auto* nested = std::get_if<TxnOp>(&op.value)) total += cost_of_txn(*nested);
    }
    highest = std::max(highest, total);
  }
  return highest;
}

}  // namespace

std::uint64_t cost_of(const Operation& operation) {
  if (const auto* put = std::get_if<PutOp>(&operation)) return cost_of_put(*put);
  if (const auto* txn = std::get_if<TxnOp>(&operation)) return cost_of_txn(*txn);
  if (std::holds_alternative<LeaseGrantOp>(operation)) return kLeaseBytes;
  return 0;
}

std::string AlarmTable::row_key(raft::NodeId member, AlarmType type) {
  return numbered_key(kAlarmPrefix, member.value()) + static_cast<char>(type);
}

TableRow AlarmTable::row(const Alarm& alarm) {
  std::string value;
  raft::ByteWriter writer(value);
  writer.u8(kAlarmRowVersion);
  writer.u8(alarm.automatic ? kAutomatic : std::uint8_t{0});
  return close_row(row_key(alarm.member, alarm.type), std::move(value), alarm.member.value());
}

raft::Result<AlarmTable> AlarmTable::from_rows(const std::vector<TableRow>& rows) {
  AlarmTable table;
  for (const auto& [key, value] : rows) {
    ASSIGN_OR_RETURN(const Alarm alarm, decode_alarm(key, value));
    table.activate(alarm);
  }
  return table;
}

Alarm AlarmTable::activate(const Alarm& alarm) {
  return alarms_.try_emplace({alarm.type, alarm.member}, alarm).first->second;
}

std::optional<Alarm> AlarmTable::deactivate(raft::NodeId member, AlarmType type, bool automatic_only) {
  const auto found = alarms_.find({type, member});
  if (found == alarms_.end() || (automatic_only && !found->second.automatic)) return std::nullopt;
  return alarms_.extract(found).mapped();
}

std::optional<KvError> AlarmTable::refusal(const Operation& operation) const {
  if (alarms_.empty()) return std::nullopt;
  const RejectingAlarms rejecting = info_of(operation).alarms;
  if (any(AlarmType::kCorrupt) && rejecting != RejectingAlarms::kNone) return KvError::kCorrupt;
  if (any(AlarmType::kNoSpace) && rejecting == RejectingAlarms::kBoth && cost_of(operation) > 0)
    return KvError::kNoSpace;
  return std::nullopt;
}

std::vector<Alarm> AlarmTable::list() const {
  const auto all = std::views::values(alarms_);
  return {all.begin(), all.end()};
}

bool AlarmTable::any(AlarmType type) const {
  const auto first = alarms_.lower_bound({type, raft::NodeId(0)});
  return first != alarms_.end() && first->first.first == type;
}

AlarmResult apply_alarm(Store& store, AlarmTable& alarms, const AlarmOp& op) {
  AlarmResult result;
  if (op.deactivate) {
    result.alarm = alarms.deactivate(op.alarm.member, op.alarm.type, op.alarm.automatic);
    if (result.alarm) store.remove_row(AlarmTable::row_key(op.alarm.member, op.alarm.type));
  } else {
    result.alarm = alarms.activate(op.alarm);
    const auto [key, value] = AlarmTable::row(*result.alarm);
    store.put_row(key, value);
  }
  return result;
}

}  // namespace kv
