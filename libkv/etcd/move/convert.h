// Converts the database and the log of a member of etcd to a state of kvd.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/etcd/move/etcd_member.h"
#include "libkv/machine/command.h"
#include "libkv/machine/member_info.h"

namespace leveldb {
class Env;
}

namespace kv::move {

/// The term of the log entries in which the commands must be applied.
inline constexpr raft::Term kConvertedTerm{1};

/// Translates an etcdserverpb.InternalRaftRequest. Returns nothing if it cannot change keys, leases,
/// alarms, users or roles. The command has a principal if etcd checks the permissions when it applies the
/// request. Errors: kCorruption.
raft::Result<std::optional<Command>> command_of(std::string_view request);

struct Converted {
  std::int64_t stored_revision = 0;  ///< of etcd's database
  std::uint32_t hash = 0;            ///< HashKV at that revision, which is the same in etcd and in kvd
  std::int64_t revision = 0;         ///< after the requests in the log
  raft::EntryId applied;             ///< the entry after which the log of kvd must begin
};

/// Finds what convert() would refuse, without writing anything. etcd may be running.
raft::Result<void> check_convertible(const EtcdMember& from);

/// Creates the state in `states`, which must not exist, and makes it durable. `members` are the voters of the
/// new cluster, in ascending order. Errors: kCorruption (also if the hashes differ, or the alarm CORRUPT is
/// active), kLimit, and those of the disk.
raft::Result<Converted> convert(const EtcdMember& from, const std::vector<MemberInfo>& members,
                                leveldb::Env& env, const std::string& states);

}  // namespace kv::move
