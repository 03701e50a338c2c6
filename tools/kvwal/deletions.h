// Finds the entries that delete keys without naming them: transactions, ranges, and leases that end.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/kvwal/revisions.h"
#include "tools/kvwal/selection.h"

namespace tools::kvwal {

/// What the database does not know, such as the effect of an archived entry, is concluded from the earlier
/// entries. Both branches of a transaction count then.
class DeletionFinder {
 public:
  explicit DeletionFinder(const Selection& selection) : selection_(selection) {}

  /// Returns the selected keys that an entry deletes. Has to be called for every entry, in order.
  std::vector<std::string> find(const LogEntry& entry, const Effect& effect);

 private:
  struct Visitor;

  void forget(const std::string& key);

  const Selection& selection_;
  std::map<std::string, std::int64_t, std::less<>>
      keys_;  // the selected ones that were written, with their leases
  std::set<std::pair<std::int64_t, std::string>> leased_;  // those that have a lease
};

}  // namespace tools::kvwal
