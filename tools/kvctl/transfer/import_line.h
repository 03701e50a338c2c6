// One line in the format of export and import: {"key":…,"value":…}, or key_b64 and value_b64 in base64.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "tools/common/outcome.h"

namespace tools::kvctl {

struct ImportLine {
  std::string key;
  std::string value;
  bool had_lease = false;  ///< the key was attached to a lease; leases are not imported
  std::int64_t lease = 0;  ///< its ID, if it is a decimal string, as kvsnap dump writes it

  bool operator==(const ImportLine&) const = default;
};

/// Parses a line. Ignores the other members that get and export print, such as revisions. Fails with
/// kExitData; the text says what is wrong.
Outcome<ImportLine> parse_import_line(std::string_view line);

}  // namespace tools::kvctl
