// Selects entries by their index, term, time, type, user and keys. dump, grep and stat have the same options
// for this.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "libkv/machine/command.h"
#include "libkv/mvcc/key_range.h"
#include "libraft/core/types.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvwal {

inline constexpr auto kSelectionOptions = std::to_array<OptionSpec>({
    count_option("from", "INDEX", "only entries from this index on"),
    count_option("to", "INDEX", "only entries up to this index"),
    text_option("since", "TIME", "only entries since this time: \"2026-12-17T14:00Z\" or \"5 minutes ago\""),
    text_option("until", "TIME", "only entries up to this time"),
    count_option("term", "N", "only entries of this term"),
    text_option("type", "TYPE,...", "only entries of these types, e.g. put,delete,txn"),
    text_option("user", "USER", "only writes of this authenticated user"),
    text_option("key", "KEY", "only commands that write or delete this key"),
    text_option("prefix", "PREFIX", "only commands that write or delete keys with this prefix"),
});

/// An entry of the log and its command, if it has one that this version knows.
struct LogEntry {
  explicit LogEntry(const raft::Entry& of);

  const raft::Entry& entry;
  std::optional<kv::Command> command;
};

/// What a command has done, as far as it is known.
struct Effect {
  std::optional<std::int64_t> revision;        ///< that it has created
  bool nothing = false;                        ///< it has changed no key
  std::optional<bool> succeeded;               ///< of a transaction: whether its comparisons succeeded
  std::vector<std::string> deleted;            ///< the selected keys that it has deleted
  std::map<std::string, std::string> written;  ///< the keys and values that it has put in `revision`
};

/// Returns "noop", "configuration", the name of the operation, or "unknown" for a command of a newer version.
std::string_view type_of(const LogEntry& entry);

/// Returns the lease that an operation revokes or lets expire.
std::optional<std::int64_t> ended_lease(const kv::Operation& operation);

/// Whether the command is one of those that change keys.
bool writes_keys(const kv::Operation& operation);

class Selection {
 public:
  /// Reads kSelectionOptions. `text` is the argument of grep: a part of a key. Exit code of failures: 64.
  static Outcome<Selection> make(const ParsedOptions& parsed, std::optional<std::string> text = std::nullopt);

  /// An entry that puts or deletes a selected key has the type put or delete, besides its own. Comparisons
  /// select a transaction only if the type txn was asked for.
  [[nodiscard]] bool contains(const LogEntry& entry, const Effect& effect = {}) const;
  /// Returns the puts and deletions of selected keys in a transaction and in those that are nested in it. If
  /// its revision is known, only those that have taken effect.
  [[nodiscard]] std::vector<const kv::Op*> writes_in(const kv::TxnOp& txn, const Effect& effect) const;
  [[nodiscard]] bool selects_keys() const { return key_ || prefix_ || text_; }
  /// Whether the options and the text select a key, or one in a range.
  [[nodiscard]] bool matches(const kv::KeyRange& range) const;
  [[nodiscard]] bool is_everything() const { return *this == Selection(); }
  bool operator==(const Selection&) const = default;
  /// The first and the last entry that can be selected.
  [[nodiscard]] raft::Index from() const { return from_; }
  [[nodiscard]] raft::Index to() const { return to_; }

 private:
  raft::Index from_;
  raft::Index to_{std::numeric_limits<std::uint64_t>::max()};
  std::uint64_t since_ = 0;
  std::uint64_t until_ = std::numeric_limits<std::uint64_t>::max();
  std::optional<raft::Term> term_;
  std::vector<std::string> types_;  // empty: all
  std::optional<std::string> user_;
  std::optional<std::string> key_;
  std::optional<std::string> prefix_;
  std::optional<std::string> text_;
};

}  // namespace tools::kvwal
