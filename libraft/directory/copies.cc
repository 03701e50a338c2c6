#include "libraft/directory/copies.h"

#include <algorithm>
#include <vector>

#include "libraft/base/units.h"
#include "libraft/base/url.h"
#include "libraft/directory/checked_text.h"
#include "libraft/directory/names.h"

namespace raft {
namespace {

constexpr std::string_view kInodesHead = "kvd inodes, format 1\n";

/// The device does not count, because its number changes when a volume is attached again. Some file systems
/// do not even keep the numbers of their inodes, and most use them again at once.
bool is_same_file(const FileOrigin& one, const FileOrigin& other) {
  return one.born != 0 && other.born != 0 ? one.born == other.born : one.inode == other.inode;
}

}  // namespace

std::string encode_log_origin(const LogOrigin& origin) {
  std::string text = std::string(kInodesHead) + std::to_string(origin.start);
  for (const FileOrigin& file : {origin.directory, origin.lineage})
    text += " " + std::to_string(file.inode) + " " + std::to_string(file.born);
  return with_checksum_line(text + "\n");
}

std::optional<LogOrigin> decode_log_origin(std::string_view text) {
  const std::string_view line = checked_lines(text, kInodesHead, kInodesFile).value_or("");
  std::vector<std::uint64_t> fields;
  for (const std::string_view word : split_list(line.substr(0, line.find('\n')), ' '))
    fields.push_back(parse_number<std::uint64_t>(word).value_or(0));
  if (fields.size() != 5) return std::nullopt;
  return LogOrigin{
      .start = fields[0], .directory = {fields[1], fields[2]}, .lineage = {fields[3], fields[4]}};
}

/// The lineage is ahead of the record after a start that has recorded nothing, such as a recovery. It is
/// behind if an older copy without a record was written over the files.
bool has_other_files(const LogOrigin& recorded, const LogOrigin& found) {
  if (!is_same_file(recorded.directory, found.directory)) return true;
  if (found.start == 0 || found.start > recorded.start) return false;
  return found.start < recorded.start || !is_same_file(recorded.lineage, found.lineage);
}

bool has_backdated_file(const LogOrigin& found, std::span<const FileOrigin> files) {
  return found.lineage.born != 0 && std::ranges::any_of(files, [&](const FileOrigin& file) {
           return file.born >= found.lineage.born && file.modified < file.born;
         });
}

}  // namespace raft
