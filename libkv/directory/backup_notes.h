// The small files in a data directory through which a member and the tools for backups inform each other
// (libkv/member/FORMAT.md#notes-for-backups). So the tools need neither a network nor credentials.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/directory/names.h"
#include "libkv/export.h"
#include "libraft/base/result.h"

namespace kv {

/// Replaces a file atomically, but not durably. Errors: kIo.
KV_EXPORT raft::Result<void> write_text_note(const std::string& path, std::string_view text);
/// The same with numbers and their checksum.
KV_EXPORT raft::Result<void> write_note(const std::string& path, const std::vector<std::uint64_t>& numbers);
/// Returns nothing if the file is missing or damaged, or does not have `count` numbers.
KV_EXPORT std::optional<std::vector<std::uint64_t>> read_note(const std::string& path, std::size_t count);

/// All writes that the cluster had acknowledged at `time` are in the entries up to `index`.
struct Confirmation {
  std::uint64_t cluster = 0;
  std::uint64_t index = 0;
  std::uint64_t time = 0;  ///< in milliseconds since 1970
};
KV_EXPORT raft::Result<void> write_confirmation(const std::string& path, const Confirmation& confirmation);
KV_EXPORT std::optional<Confirmation> read_confirmation(const std::string& path);

/// How far an archiver has got. Times are in milliseconds since 1970, and 0 if nothing can be restored.
struct ArchiverReport {
  std::uint64_t cluster = 0;
  std::uint64_t archived = 0;  ///< the member keeps the entries after this one
  std::uint64_t complete_until = 0;
  std::optional<std::uint64_t> uploaded_until;  ///< not set if there is no remote
};
/// By the IDs of the archives.
using ArchiverReports = std::map<std::uint64_t, ArchiverReport>;

KV_EXPORT std::string archiver_report_path(const std::string& home, std::uint64_t archive);
KV_EXPORT raft::Result<void> write_archiver_report(const std::string& path, const ArchiverReport& report);
/// Leaves out those of other clusters.
KV_EXPORT ArchiverReports read_archiver_reports(const std::string& home, std::uint64_t cluster);
/// Returns the last entry that all archivers have copied, or nothing if there are none.
KV_EXPORT std::optional<std::uint64_t> archived_by_all(const ArchiverReports& reports);

}  // namespace kv
