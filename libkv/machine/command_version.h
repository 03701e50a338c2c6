// The command version of a cluster, which determines the commands that may be proposed: only those that all
// members support.
//
// Every member reports the newest version that it supports to the others. The leader raises the version of
// the cluster to the lowest of them, through the log. In a new cluster this happens immediately, after an
// upgrade when the upgrade is confirmed (libkv/server/membership/version_monitor.h). Until then, members can
// be upgraded and rolled back one at a time. The version is never lowered, and a member that does not support
// it does not start.
#pragma once

#include <cstdint>
#include <string_view>
#include <variant>

#include "libkv/machine/command.h"
#include "libkv/machine/command_table.h"
#include "libkv/mvcc/table_row.h"
#include "libraft/base/result.h"

namespace kv {

class Store;

/// The version of the commands with kinds up to 20 (FORMAT.md), and of a cluster whose version was never
/// raised.
inline constexpr std::uint32_t kBaseVersion = 1;
/// The newest version that this program supports. Increased in every release that adds a command or a part of
/// one.
inline constexpr std::uint32_t kSupportedVersion = 9;
/// The version that commands in a session require, whatever the operation.
inline constexpr std::uint32_t kSessionsVersion = 2;
/// The version from which on the entries of the Raft log have a time, which older programs cannot read.
inline constexpr std::uint32_t kEntryTimeVersion = 5;
/// The version from which on releases up to 0.4 give the Raft log segments.
inline constexpr std::uint32_t kSegmentsVersion = 6;
/// The version from which on a compaction also discards the results of sessions that contain compacted
/// values.
inline constexpr std::uint32_t kCompactedResultsVersion = 7;
/// The version from which on commands and records can have compressed values.
inline constexpr std::uint32_t kCompressionVersion = 7;
/// The version from which on the values that a Txn keeps with ignore_value are limited.
inline constexpr std::uint32_t kKeptValuesVersion = 7;
/// The version from which on a new member can take the place of a learner that replaces a voter, at the peer
/// URLs of both.
inline constexpr std::uint32_t kInheritedUrlsVersion = 5;
/// The version that is required by commands about users and roles, and by all commands that contain a user.
inline constexpr std::uint32_t kAuthVersion = 3;
/// The version from which on releases up to 0.4 store the commit index in the Raft log.
inline constexpr std::uint32_t kCommitIndexVersion = 4;
/// The version from which on the state contains the peer URLs of removed members, until the configuration has
/// changed.
inline constexpr std::uint32_t kRemovedUrlsVersion = 4;

/// The version from which on a stored outcome is only returned to the user who made the write, and only if
/// that user still has the permissions for it.
inline constexpr std::uint32_t kRetryPermissionsVersion = 4;

/// The version from which on a member can announce peer URLs that the table still has for another one.
inline constexpr std::uint32_t kSwappedUrlsVersion = 7;

/// The version from which on the member table has the public keys of the members.
inline constexpr std::uint32_t kMemberKeysVersion = kInfoOf<PublishKeyOp>.version;

/// The version that commands for a certain term require, whatever the operation.
inline constexpr std::uint32_t kTermVersion = 4;

/// The version that the cluster must have before an operation may be proposed.
inline std::uint32_t required_version(const Operation& operation) {
  return info_of(operation).version;
}
static_assert(kInfoOf<AuthEnableOp>.version == kAuthVersion &&
              std::ranges::max(kCommands, {}, &CommandInfo::version).version <= kSupportedVersion);

/// The row that stores the version of the cluster in the database (libkv/mvcc/FORMAT.md).
KV_EXPORT TableRow command_version_row(std::uint32_t version);
/// Fails with kCorruption for a damaged row, and with kMismatch for a row in a newer format.
KV_EXPORT raft::Result<std::uint32_t> decode_command_version(std::string_view value);

/// Returns kBaseVersion for states without such a row.
KV_EXPORT raft::Result<std::uint32_t> load_command_version(const Store& store);

/// Fails with kMismatch if the cluster uses `version`, but this program only supports versions up to `known`.
KV_EXPORT raft::Result<void> check_supported(std::uint32_t version, std::uint32_t known);

}  // namespace kv
