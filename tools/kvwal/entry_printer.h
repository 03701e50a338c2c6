// Prints entries, one per line. Keys and values are escaped, so that they are safe for a terminal.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/common/cli/options.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/kvwal/selection.h"

namespace tools::kvwal {

inline constexpr std::array kPrinterOptions = {OptionSpec{.name = "values",
                                                          .kind = ValueKind::kChoice,
                                                          .placeholder = "HOW",
                                                          .help = "how to print values: none, escaped or hex",
                                                          .default_value = "escaped",
                                                          .choices = "none|escaped|hex"},
                                               kDecodeOption[0]};

/// What a command has done, as far as it is known.
struct Effect {
  std::optional<std::int64_t> revision;  ///< that it has created
  bool nothing = false;                  ///< it has changed no key
  std::optional<bool> succeeded;         ///< of a transaction: whether its comparisons succeeded
  std::vector<std::string> deleted;      ///< the keys that it has deleted in `revision`
};

class EntryPrinter {
 public:
  enum class Values { kNone, kEscaped, kDecoded, kHex };

  /// Reads kPrinterOptions and --write-out.
  explicit EntryPrinter(const ParsedOptions& parsed);

  void print(const LogEntry& entry, const Effect& effect) const;

 private:
  const bool json_;
  const Values values_;
};

}  // namespace tools::kvwal
