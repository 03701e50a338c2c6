// The commands of kvwal.
#pragma once

#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvwal {

Outcome<void> list(const ParsedOptions& parsed);
Outcome<void> dump(const ParsedOptions& parsed);
Outcome<void> grep(const ParsedOptions& parsed);
Outcome<void> stat(const ParsedOptions& parsed);
Outcome<void> verify(const ParsedOptions& parsed);
Outcome<void> repair(const ParsedOptions& parsed);
Outcome<void> archive(const ParsedOptions& parsed);

}  // namespace tools::kvwal
