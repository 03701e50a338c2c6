// Conditional writes: the --if options of put and del, and compare-and-swap.
#pragma once

#include <string>
#include <vector>

#include "libkv/client/txn.h"
#include "tools/common/cli/options.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// Returns one comparison for each --if option that was given. All of them must be true.
std::vector<etcdserverpb::Compare> conditions(const ParsedOptions& options, const std::string& key);

/// Runs `write` in a transaction if all `compares` are true. Otherwise fails with kExitConflict; the text
/// contains the version and the revisions of the key.
Outcome<etcdserverpb::TxnResponse> write_if(Client& client, const std::string& key,
                                            std::vector<etcdserverpb::Compare> compares,
                                            etcdserverpb::RequestOp write);

}  // namespace tools::kvctl
