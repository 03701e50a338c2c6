// The basic types of the Raft algorithm. Comments refer to sections (§) and figures of the paper by Ongaro
// and Ousterhout, "In Search of an Understandable Consensus Algorithm (Extended Version)"; "thesis" is
// Ongaro's dissertation, "Consensus: Bridging Theory and Practice".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/strong.h"

namespace raft {

/// A Raft term (§5.1). The first election starts term 1.
using Term = Strong<std::uint64_t, struct TermTag>;
/// An index in the log. The first entry has index 1; 0 is the position before it.
using Index = Strong<std::uint64_t, struct IndexTag>;
/// The ID of a cluster member. It is never 0: an empty optional means "no member".
using NodeId = Strong<std::uint64_t, struct NodeIdTag>;

/// Terms and indexes are counted from 0, so a correct member never reaches this number. Messages and
/// snapshots with higher ones are refused, so that adding to a term or an index never overflows.
inline constexpr std::uint64_t kCountMax = std::uint64_t{1} << 62U;

/// The maximum payload of an entry in bytes. It is far above all limits for clients, and bounds how much
/// memory is allocated for data that is read from the disk or from the network.
inline constexpr std::size_t kPayloadBytesMax = 64U << 20U;

/// Payload bytes that the log writer, the connections to peers and the apply thread share, so that they are
/// not copied.
using SharedBytes = std::shared_ptr<const std::string>;

/// The type of an entry. The values are stored on disk and sent to other members, so they must never change.
enum class EntryType : std::uint8_t {
  kNoop = 0,           ///< the first entry of a new leader (§8); it has no payload
  kCommand = 1,        ///< a command for the state machine
  kConfiguration = 2,  ///< a cluster configuration (§6)
};

/// The latest time that an entry can have: the end of the year 9999.
inline constexpr std::uint64_t kEntryTimeMax = 253'402'300'799'999;

/// A log entry.
struct Entry {
  Index index;
  Term term;
  EntryType type = EntryType::kNoop;
  SharedBytes payload;  ///< null if empty
  /// When the leader appended the entry, by its clock, in milliseconds since 1970. 0: unknown, because an
  /// older version appended it. The times in a log never decrease: if a leader's clock is behind the last
  /// entry, the new one gets the same time. Only the first entry after a snapshot may be earlier than those
  /// that the snapshot includes.
  std::uint64_t time = 0;

  [[nodiscard]] std::string_view bytes() const {
    return payload ? std::string_view(*payload) : std::string_view();
  }
};

/// The persistent state besides the log (Figure 2). It must be durable before a vote or an acknowledgement is
/// sent.
struct HardState {
  Term term;
  std::optional<NodeId> voted_for;

  bool operator==(const HardState&) const = default;
};

/// The index and the term of an entry. If two logs contain an entry with the same EntryId, they are equal up
/// to this entry (§5.3, Log Matching).
struct EntryId {
  Index index;
  Term term;

  bool operator==(const EntryId&) const = default;
};

/// The last committed entry that a voter is known to have stored. Unless its disk is reverted, its log is at
/// least as up to date for ever (libraft/README.md#reverted-disks).
struct StoredEntry {
  NodeId voter;
  EntryId entry;

  bool operator==(const StoredEntry&) const = default;
};

/// What a member remembers about the logs of the voters, including its own.
struct StoredProgress {
  std::vector<StoredEntry> voters;
  /// Set from when the member learns that its own log was reverted until it has caught up: an entry that was
  /// committed, and that the log lacked.
  std::optional<Index> forgotten;

  bool operator==(const StoredProgress&) const = default;
};

/// Consecutive entries with the same term, starting at `first`. A list of TermRuns gives the term of every
/// entry without reading the entries.
struct TermRun {
  Index first;
  Term term;

  bool operator==(const TermRun&) const = default;
};

/// The first entry of a term. A member remembers it after the entry has left its log, so that it can compare
/// its history with that of a snapshot (term_starts.h).
struct TermStart {
  Index index;
  Term term;
  Term previous_term;      ///< of the entry before it
  std::uint64_t time = 0;  ///< Entry::time

  bool operator==(const TermStart&) const = default;
};

/// A member remembers so many terms that are no longer in its log.
inline constexpr std::size_t kTermStartsMax = 1024;

}  // namespace raft
