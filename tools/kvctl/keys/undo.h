// Prints the commands that undo a write.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/kvctl/advice.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// What one request has changed.
struct ChangedKeys {
  std::vector<KeyRange> ranges;
  std::int64_t deleted = 0;       ///< the number of keys
  std::vector<std::string> puts;  ///< those of the single keys that were written, and may be new

  /// Both do nothing for a request that has changed no key.
  void add(const etcdserverpb::PutRequest& request);
  void add(const KeyRange& range, const etcdserverpb::DeleteRangeResponse& response);
};

/// Returns the commands that restore exactly these keys as of `revision`.
std::vector<AdvisedCommand> undo_commands(const ChangedKeys& changed, std::int64_t revision);

/// Whether the user is told how to undo a change: after warn_of_slip(), and at a terminal if several keys
/// were deleted.
bool offers_undo(const Context& context, std::int64_t deleted);

/// Prints `commands` on standard error, after the result. `caveat` is a clause about what else they do.
void print_undo(const Context& context, std::uint64_t cluster, std::vector<AdvisedCommand> commands,
                const std::string& caveat = "");

/// Prints the commands that undo a request, if offers_undo(). `header` is that of its response.
void offer_undo(const Context& context, const ChangedKeys& changed,
                const etcdserverpb::ResponseHeader& header);

/// The same for a request that has written one key.
void offer_undo_of_put(const Context& context, const std::string& key,
                       const etcdserverpb::ResponseHeader& header);

/// The same for a lease that was revoked. `lease` was read with its keys just before.
void offer_undo(const Context& context, const etcdserverpb::LeaseTimeToLiveResponse& lease,
                const etcdserverpb::ResponseHeader& header);

}  // namespace tools::kvctl
