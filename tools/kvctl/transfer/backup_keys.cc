#include "tools/kvctl/transfer/backup_keys.h"

#include <memory>

#include "tools/backups/input.h"
#include "tools/backups/summary.h"
#include "tools/common/files/scratch_directory.h"

namespace tools::kvctl {

Outcome<SnapshotKeys> backup_keys(const ParsedOptions& options, const kv::backup::Target& target,
                                  const std::string& prefix) {
  const std::string source = options.text("snapshot");
  const bool has_backups = names_backups(source);
  const bool is_rebuilt = has_backups || !target.archive.empty() || target.time;
  ScratchDirectory scratch;
  if (is_rebuilt) TRY(scratch.create("kvctl-restore"));
  std::unique_ptr<Input> input;
  if (has_backups) {
    TRY_ASSIGN(input, open_from_backups(source, options, target, scratch.path()));
  } else {
    TRY_ASSIGN(input, open_input(source, options));
    if (!target.time && !target.revision) TRY(input->check_whole(Use::kCopy));
    if (is_rebuilt) {
      TRY_ASSIGN(input, open_target(*input, target, scratch.path()));
    }
  }
  return read_keys_at(*input, target.revision.value_or(0), {.prefix = prefix});
}

}  // namespace tools::kvctl
