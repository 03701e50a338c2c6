// Shell completion for kvctl, including keys and member names from the cluster.
#pragma once

#include <string>
#include <vector>

#include "tools/common/cli/completion.h"

namespace tools::kvctl {

/// `words` is the command line to complete. Its options and the environment say how to connect to the
/// cluster.
CompletionTables completion_tables(std::vector<std::string> words, const Environment& environment);

}  // namespace tools::kvctl
