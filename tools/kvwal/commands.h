// The commands of kvwal.
#pragma once

#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/format.h"

namespace tools::kvwal {

/// Reads --write-out. The format table is the same as simple.
inline Format format_of(const ParsedOptions& parsed) {
  const Format format = parse_format(parsed.text("write-out"));
  return format == Format::kTable ? Format::kSimple : format;
}

Outcome<void> list(const ParsedOptions& parsed);
Outcome<void> dump(const ParsedOptions& parsed);
Outcome<void> grep(const ParsedOptions& parsed);
Outcome<void> stat(const ParsedOptions& parsed);
Outcome<void> verify(const ParsedOptions& parsed);
Outcome<void> archive(const ParsedOptions& parsed);

}  // namespace tools::kvwal
