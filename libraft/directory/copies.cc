#include "libraft/directory/copies.h"

#include <algorithm>

#include "libraft/base/format.h"
#include "libraft/base/text_record.h"

namespace raft {
namespace {

/// The device does not count, because its number changes when a volume is attached again. Some file systems
/// do not even keep the numbers of their inodes, and most use them again at once.
bool is_same_file(const FileOrigin& one, const FileOrigin& other) {
  return one.born != 0 && other.born != 0 ? one.born == other.born : one.inode == other.inode;
}

}  // namespace

std::string encode_log_origin(const LogOrigin& origin) {
  return with_checksum_line(formatted("kvd inodes, format 1\n{} {} {} {} {}\n", origin.start,
                                      origin.directory.inode, origin.directory.born, origin.lineage.inode,
                                      origin.lineage.born));
}

std::optional<LogOrigin> decode_log_origin(std::string_view text) {
  const RecordLine line = TextRecord(text).line(1);
  const LogOrigin origin{.start = line.decimal(0),
                         .directory = {line.decimal(1), line.decimal(2)},
                         .lineage = {line.decimal(3), line.decimal(4)}};
  return text == encode_log_origin(origin) ? std::optional(origin) : std::nullopt;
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
