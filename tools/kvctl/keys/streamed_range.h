// Reads the response to a Range in parts, for commands that print it as if it were one.
#pragma once

#include <functional>

#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/glob.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {

/// Passes all parts but the last to `print`, and returns the last one, which may be the only one. `request`
/// must be for keys in ascending order, without filters. With `glob`, the result is as if only matching keys
/// existed. Stops with kExitIo if the output cannot be written.
///
/// Nothing is printed until all parts have been read. Otherwise, a slow reader would delay the next request
/// until its revision is compacted, and a failure would leave it with a list that looks complete.
Outcome<RangePart> stream_range(const Context& context, const etcdserverpb::RangeRequest& request,
                                const std::optional<Glob>& glob, const std::function<void(RangePart)>& print);

}  // namespace tools::kvctl
