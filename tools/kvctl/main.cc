// kvctl: the command-line client for kvd and etcd.
//
// Loading libraries takes most of the time of a short command. So in a build with shared libraries, the
// program contains only commands that need no more than a client. It passes every other command line to
// KVCTL_LIBRARY, which is the same code with all commands.
#include "tools/kvctl/process.h"

#ifdef KVCTL_LIBRARY

#include <malloc.h>

#include <iostream>

#include "libraft/base/library.h"
#include "tools/common/files/leftovers.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

// The commands that only the library has.
extern const CommandList kApplyCommand{}, kBenchCommand{}, kCertCreateCommand{}, kCheckPerfCommand{},
    kDiffCommand{}, kExportCommand{}, kImportCommand{}, kMakeMirrorCommand{}, kRestoreKeysCommand{},
    kSnapshotCommands{};

}  // namespace tools::kvctl

int main(int argc, char** argv) {
  tools::enable_removal_on_signal({argv, argv + argc});  // even if an upgrade has removed the library
  if (tools::kvctl::needs_only_known_command({argv + 1, argv + argc})) {
    mallopt(M_ARENA_MAX, 1);  // the thread of the connection needs no heap of its own
    return kvctl_main(argc, argv);
  }
  const auto with_all_commands = raft::load_function<decltype(kvctl_main)>(KVCTL_LIBRARY, "kvctl_main");
  if (with_all_commands) return (*with_all_commands)(argc, argv);
  std::cerr << "Error: " << with_all_commands.error().text() << "; install kvctl with all its libraries\n";
  return tools::kExitOs;
}

#else

int main(int argc, char** argv) {
  return kvctl_main(argc, argv);
}

#endif
