// What an uploader has to do, so that a remote can restore what its directory of backups can. Pure functions.
// `local` is always one history in the directory, and `stored` its copy on the remote with the current key.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/backup/catalog.h"

namespace kv::backup {

// The names of the files (FORMAT.md#a-remote-copy) say what can be restored, so that this is known without
// the private key.
inline constexpr std::string_view kEncryptedSuffix = ".age";

/// Return the beginning of a name, for stored_name(). Without a key, it has the short form.
KV_EXPORT std::string remote_stem(const Backup& backup);
KV_EXPORT std::string remote_stem(const Piece& piece);
KV_EXPORT std::string remote_stem(const KeyMarker& marker);
KV_EXPORT std::string remote_stem(const EndMarker& marker);
KV_EXPORT std::string remote_stem(const KeepMarker& marker);
/// `bytes` is the size of the file as it is uploaded. `writer` tells apart uploaders, unless it is 0.
KV_EXPORT std::string stored_name(const std::string& stem, std::uint64_t bytes, bool is_encrypted,
                                  std::uint64_t writer = 0);

/// Reads lines with the size and the name of a file, separated by a space. Files with other names are
/// reported as damage, and those with another size than in their name are unfinished.
KV_EXPORT Catalog parse_listing(std::string_view listing);
/// For a name that is not understood. Returns nothing unless it resembles that of a complete backup or
/// segment.
KV_EXPORT std::optional<Unreadable> guess_content(std::string_view name);

/// A piece has about this many bytes at most, so that a slow connection makes progress.
inline constexpr std::uint64_t kPieceBytesMax = 32U << 20U;

/// Whether two entries cannot be in one log, whose times never decrease.
KV_EXPORT bool contradicts(const Mark& entry, const Mark& other);

/// Returns the mark of an entry of `local`, or nothing if it cannot be read.
using MarkAt = std::function<std::optional<Mark>(raft::Index index)>;

/// What a directory or a remote has stored of a history.
struct StoredLog {
  raft::Index index;  ///< an entry that was stored before the cluster was asked for its commit index
  Mark last;          ///< the last archived entry
  MarkAt mark_at;     ///< not set if earlier entries cannot be read
};
/// Whether a cluster was put back to an older copy of its data (FORMAT.md#histories). A majority has
/// confirmed `committed`, if it is set. `entry` is any committed entry; without a hash, only its term counts.
KV_EXPORT bool has_gone_back(const StoredLog& stored, std::optional<raft::Index> committed,
                             const Mark& entry = {});

struct BranchChoice {
  std::uint64_t branch = 1;
  bool is_ahead = false;  ///< it has later entries than `local`, so the choice must be made again
};
/// Returns the branch on the remote that `local` continues: a new one if it contradicts those that are there.
/// `remote` has the files of its cluster, except those that are known to come from `local`, which were sent
/// to the branch `current`.
KV_EXPORT BranchChoice choose_branch(const Catalog& local, const MarkAt& mark_at, const Catalog& remote,
                                     std::optional<std::uint64_t> current);
/// An uploader continues the old branch until a listing shows that its cluster has gone back. Returns whether
/// `piece`, whose entries `mark_at` reads, was sent in that time: it then contradicts an earlier one.
KV_EXPORT bool is_of_later_branch(const Catalog& remote, const Piece& piece, const MarkAt& mark_at);

struct Missing {
  std::vector<Backup> backups;            ///< the newest one first
  std::optional<IndexSet::Range> newest;  ///< the next entries that the newest state needs
  std::optional<IndexSet::Range> older;
};
/// Returns what the remote lacks, without what would have expired there at `cutoff`.
KV_EXPORT Missing missing_files(const Catalog& local, const Catalog& stored, Time cutoff);

/// Whether the remote has to be told that the idle cluster of `history` still runs, because a restore would
/// otherwise take it for ended, or refuse a file that seems newer. `remote` has all histories.
KV_EXPORT bool needs_confirmation(Catalog remote, const History& history, const Confirmed& confirmed);

/// Moves the backups and pieces whose paths satisfy `is_taken` to the result.
KV_EXPORT Catalog take_files(Catalog& from, const std::function<bool(const std::string&)>& is_taken);
/// Returns the damaged files whose states can all be restored from the intact files.
KV_EXPORT std::vector<std::string> replaced_files(const Catalog& damaged, const Catalog& intact);

/// Returns the time for a new piece whose first entry is dated `begin`. Its entries must all be misdated, or
/// none. In the first case, the result is before their times, so that the name shows the fault.
KV_EXPORT Time time_of_piece(const Catalog& local, const Catalog& stored, Time begin, const Mark& last);

/// Returns Piece::undated for a new piece that begins with the entry `first`.
KV_EXPORT Mark undated_for(const Catalog& local, raft::Index first);

/// Returns the ranges of entries that are in so many pieces that one should replace them. Each is from an
/// interval of the length `span` that has ended.
KV_EXPORT std::vector<IndexSet::Range> ranges_to_merge(const Catalog& local, const Catalog& stored,
                                                       std::uint64_t span);
/// Returns the pieces whose entries are all in another one.
KV_EXPORT std::vector<std::string> merged_files(const Catalog& stored);
/// Returns the files that take the place of the `deleted` ones: the pieces with their entries, and the next
/// backups.
KV_EXPORT std::vector<std::string> replacements_of(const Catalog& stored,
                                                   const std::vector<std::string>& deleted);

}  // namespace kv::backup
