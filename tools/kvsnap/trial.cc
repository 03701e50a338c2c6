// The restore that kvsnap test makes.
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "tools/backups/backups.h"
#include "tools/backups/place.h"
#include "tools/backups/summary.h"
#include "tools/common/files/scratch_directory.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {

Outcome<void> test_backups(const std::string& location, const std::string& history,
                           const std::string& identity, std::optional<kv::backup::KeyId> key) {
  const bool is_local = !is_remote(location);
  if (is_local && !identity.empty())
    return refuse_usage(location +
                        ": is not encrypted, so it cannot test --identity; specify the remote instead");
  ScratchDirectory work;
  TRY(is_local ? work.create_in(location, "test") : work.create("test", "/var/tmp"));
  std::vector<std::string> words = {"--data-dir=" + work.path() + "/data"};
  if (!history.empty()) words.push_back("--history=" + history);
  if (!identity.empty()) words.push_back("--identity=" + identity);
  words.insert(words.end(), {"--", location});
  TRY_ASSIGN(const ParsedOptions options, parse_options({kRestoreOptions, {}}, words));
  TRY(restore_with(options, Trial{.key = key}, std::cout));
  TRY_ASSIGN(const SnapshotSummary found, verify_path(work.path() + "/data"));
  std::cout << Remote(location).place() << ": OK, " << found.mark.live_keys
            << " keys were restored and verified\n";
  return {};
}

}  // namespace tools::kvsnap
