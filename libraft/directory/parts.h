// Decides whether the identity, the log and the state of a member are there and belong together. Pure
// functions, which members and tools share.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libraft/core/membership.h"
#include "libraft/core/types.h"
#include "libraft/directory/lineage.h"
#include "libraft/export.h"

namespace raft {

/// The condition of a small file. One that cannot be opened is reported as an error instead.
enum class Content : std::uint8_t { kMissing, kDamaged, kOfLaterRelease, kValid };

template <class T>
struct StoredRecord {
  Content content = Content::kMissing;
  T value{};  ///< only with kValid

  [[nodiscard]] bool is_valid() const { return content == Content::kValid; }
};

/// What is only known once the log and the state are open.
struct OpenedParts {
  EntryId applied;
  EntryId base;  ///< this and the following fields are those of LogState; empty if the log is damaged
  Index last;
  std::vector<TermRun> runs;

  static OpenedParts of(EntryId applied, const auto& log) {
    return {.applied = applied, .base = log.base, .last = log.last, .runs = log.runs};
  }
};

struct MemberParts {
  StoredRecord<Identity> identity;
  StoredRecord<Identity> owner;  ///< of the log
  StoredRecord<Lineage> state_lineage;
  StoredRecord<Lineage> log_lineage;
  bool has_log = false;
  bool has_rest_of_log = false;  ///< the log cannot be opened, but some of its files exist
  bool has_state = false;
  bool is_first_start = false;     ///< the member has never voted
  bool is_recovered = false;       ///< a recovery has kept this log from the cluster in `owner`
  bool log_was_elsewhere = false;  ///< the log was in another place at the last start
  std::optional<OpenedParts> opened;
};

enum class PartFault : std::uint8_t {
  kNoIdentity,
  kBadIdentity,   ///< the identity is damaged, or was written by a later release
  kLaterFormat,   ///< the file `owner` or a lineage was written by a later release
  kOtherLog,      ///< the log belongs to another member
  kUnknownLog,    ///< the log is in a new place, and nothing shows whose it is
  kDamagedOwner,  ///< the file `owner` is damaged, and nothing else shows whose the log is
  kOtherHistory,  ///< the state has not run with this log, or has applied other entries
  kLogLost,       ///< the member must not create a new one, because it may have voted
  kGap,           ///< the last applied entry is outside the log
};

/// Returns why a member must not start.
RAFT_EXPORT std::optional<PartFault> find_fault(const MemberParts& parts);

/// Returns why the entries of the log must not be applied to the state, even if the identity is lost or the
/// log is damaged.
RAFT_EXPORT std::optional<PartFault> find_foreign_log(const MemberParts& parts);

/// Whether a fault is damage to the member's own files. Otherwise a whole part is absent or belongs to
/// another member or history, which is an operator's mistake and can be undone.
RAFT_EXPORT bool is_damage(PartFault fault, const MemberParts& parts);

/// Whether the log names another member as its owner.
RAFT_EXPORT bool has_other_owner(const MemberParts& parts);

/// Says what is wrong with the log for kGap.
RAFT_EXPORT std::string describe_gap(const OpenedParts& opened);

}  // namespace raft
