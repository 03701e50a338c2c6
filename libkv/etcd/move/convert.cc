#include "libkv/etcd/move/convert.h"

#include <leveldb/env.h>

#include <set>
#include <unordered_map>

#include "libkv/auth/auth_table.h"
#include "libkv/etcd/bbolt/check.h"
#include "libkv/etcd/buckets.h"
#include "libkv/etcd/database_reader.h"
#include "libkv/etcd/fields.h"
#include "libkv/etcd/move/requests.h"
#include "libkv/machine/state_machine.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/disk/crc32c.h"

namespace kv::move {
namespace {

constexpr raft::EntryId kFirstEntry{raft::Index(1), kConvertedTerm};
constexpr std::size_t kPieceBytes = 1U << 20U;
/// A state does not contain the ID of its cluster, which is not known yet.
constexpr std::uint64_t kAnyCluster = 1;

/// Computes HashKV (libkv/api/ETCD_API.md#hashkv) from etcd's own bytes. Of the compacted records, those
/// count that are the newest of their keys; if no key is left, those that were at the compaction.
raft::Result<std::uint32_t> hash_in_etcd(const bbolt::Database& database, std::int64_t compacted) {
  std::unordered_map<std::string, Revision> now;
  std::unordered_map<std::string, Revision> at_compaction;
  RETURN_IF_ERROR(for_each(database, etcd::kKeyBucket,
                           [&](std::string_view row, std::string_view value) -> raft::Result<void> {
                             ASSIGN_OR_RETURN(const EtcdKey at, decode_etcd_key(row));
                             const std::string key(etcd::field_of(value, 1).bytes);
                             if (key.empty() || compacted <= 0) return {};
                             for (auto* const keys : {&now, &at_compaction}) {
                               if (at.deleted) {
                                 keys->erase(key);
                               } else {
                                 (*keys)[key] = at.revision;
                               }
                               if (at.revision.main > compacted) break;
                             }
                             return {};
                           }));
  std::set<Revision> retained;
  for (const auto& [key, revision] : now.empty() ? at_compaction : now) retained.insert(revision);
  std::uint32_t crc = raft::crc32c(etcd::kKeyBucket);
  RETURN_IF_ERROR(for_each(database, etcd::kKeyBucket,
                           [&](std::string_view row, std::string_view value) -> raft::Result<void> {
                             ASSIGN_OR_RETURN(const EtcdKey at, decode_etcd_key(row));
                             if (at.revision.main > compacted || retained.contains(at.revision))
                               crc = raft::crc32c_extend(raft::crc32c_extend(crc, row), value);
                             return {};
                           }));
  return crc;
}

raft::Result<void> copy_database(const std::string& path, const std::vector<MemberInfo>& members,
                                 StateSinkOptions to) {
  to.rewriter = SnapshotRewriter{.first = kFirstEntry, .configuration = {.index = kFirstEntry.index}};
  for (const MemberInfo& member : members) {
    to.rewriter->configuration.members.voters.push_back(member.id);
    to.rewriter->members.push_back(member_row(member));
  }
  ASSIGN_OR_RETURN(bbolt::Database database, open_database(path));
  ASSIGN_OR_RETURN(const auto source, open_etcd_database(std::move(database)));
  StateSink sink(std::move(to));
  for (;;) {
    ASSIGN_OR_RETURN(const std::string bytes, source->read(kPieceBytes));
    if (bytes.empty()) break;
    RETURN_IF_ERROR(sink.write(bytes));
  }
  RETURN_IF_ERROR(sink.finish());
  sink.take().reset();
  return {};
}

raft::Result<void> apply_next(KvStateMachine& machine, const Operation& operation,
                              const std::optional<Principal>& principal = {}) {
  const raft::Entry entry{
      .index = machine.applied().index.next(),
      .term = kConvertedTerm,
      .type = raft::EntryType::kCommand,
      .payload = std::make_shared<const std::string>(encode_command({}, 0, operation, {}, principal))};
  RETURN_IF_ERROR(machine.apply({&entry, 1}));
  return {};
}

/// Applies the requests under the alarms that etcd had, which made it reject some of them.
raft::Result<void> apply_log(const EtcdMember& from, const bbolt::Database& database,
                             KvStateMachine& machine) {
  RETURN_IF_ERROR(for_each(database, etcd::kAlarmBucket, [&](std::string_view alarm, std::string_view) {
    const bool is_corrupt = etcd::field_of(alarm, 2).value == static_cast<std::uint64_t>(AlarmType::kCorrupt);
    return apply_next(machine, AlarmOp{.alarm = {raft::NodeId(etcd::field_of(alarm, 1).value),
                                                 is_corrupt ? AlarmType::kCorrupt : AlarmType::kNoSpace}});
  }));
  for (const std::string& request : from.requests) {
    ASSIGN_OR_RETURN(std::optional<Command> command, command_of(request));
    if (!command) continue;
    // kvd grants leases only to users, whereas etcd has checked this before it logged the request.
    if (std::holds_alternative<LeaseGrantOp>(command->operation))
      command->principal = {"root", machine.auth()->revision()};
    RETURN_IF_ERROR(apply_next(machine, command->operation, command->principal));
  }
  for (const Alarm& alarm : machine.alarms()) {
    RETURN_IF_ERROR(apply_next(machine, AlarmOp{.deactivate = true, .alarm = alarm}));
  }
  return {};
}

raft::Result<void> check_requests_and_pages(const EtcdMember& from) {
  ASSIGN_OR_RETURN(const bbolt::Database database, open_busy_database(from.path));
  std::set<std::uint64_t> corrupt;  // members with this alarm
  RETURN_IF_ERROR(for_each(database, etcd::kAlarmBucket, [&](std::string_view alarm, std::string_view) {
    if (etcd::field_of(alarm, 2).value == static_cast<std::uint64_t>(AlarmType::kCorrupt))
      corrupt.insert(etcd::field_of(alarm, 1).value);
    return raft::Result<void>();
  }));
  for (const std::string& request : from.requests) {
    ASSIGN_OR_RETURN(const std::optional<Command> command, command_of(request));
    const auto* const change = command ? std::get_if<AlarmOp>(&command->operation) : nullptr;
    if (change == nullptr || change->alarm.type != AlarmType::kCorrupt) continue;
    corrupt.insert(change->alarm.member.value());
    if (change->deactivate) corrupt.erase(change->alarm.member.value());
  }
  if (corrupt.empty()) return bbolt::check_pages(database);
  return raft::fail(raft::ErrorCode::kCorruption, from.path,
                    "has the alarm CORRUPT; repair etcd first, and run etcdctl alarm disarm");
}

}  // namespace

raft::Result<void> check_convertible(const EtcdMember& from) {
  RETURN_IF_ERROR(check_requests_and_pages(from));
  ASSIGN_OR_RETURN(bbolt::Database database, open_busy_database(from.path));
  ASSIGN_OR_RETURN(const auto source, open_etcd_database(std::move(database)));
  for (;;) {
    ASSIGN_OR_RETURN(const std::string bytes, source->read(kPieceBytes));
    if (bytes.empty()) return {};
  }
}

raft::Result<Converted> convert(const EtcdMember& from, const std::vector<MemberInfo>& members,
                                leveldb::Env& env, const std::string& states) {
  RETURN_IF_ERROR(check_requests_and_pages(from));
  env.CreateDir(states);  // if it fails, creating the state in it fails as well
  RETURN_IF_ERROR(
      copy_database(from.path, members,
                    {.env = &env, .path = state_path(states, kFirstEntry.index), .cluster_id = kAnyCluster}));
  ASSIGN_OR_RETURN(const auto machine,
                   KvStateMachine::open({.env = &env, .path = states, .log_base = kFirstEntry.index}));
  const auto hashed = machine->view().hash(0, [] { return false; });
  if (!hashed || !*hashed) return raft::fail(raft::ErrorCode::kIo, states, "cannot be read");
  ASSIGN_OR_RETURN(const bbolt::Database database, open_database(from.path));
  ASSIGN_OR_RETURN(const std::uint32_t expected, hash_in_etcd(database, (*hashed)->compacted));
  if (expected != (*hashed)->hash) {
    return raft::fail(
        raft::ErrorCode::kCorruption, from.path,
        "has the hash " + std::to_string(expected) + ", but its copy has " + std::to_string((*hashed)->hash));
  }
  RETURN_IF_ERROR(apply_log(from, database, *machine));
  RETURN_IF_ERROR(machine->sync());
  return Converted{.stored_revision = (*hashed)->revision,
                   .hash = expected,
                   .revision = machine->view().revision(),
                   .applied = machine->applied()};
}

}  // namespace kv::move
