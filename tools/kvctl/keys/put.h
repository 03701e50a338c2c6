// Prints the results of put and cas.
#pragma once

#include "libkv/api/proto/rpc.pb.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Returns the response to a put that was the only operation of a transaction, with the header of the
/// transaction.
etcdserverpb::PutResponse put_response_of(etcdserverpb::TxnResponse transaction);

/// Prints only the revision with --print-rev, and otherwise the response in the selected format.
Outcome<ExitCode> print_put(Context& context, const etcdserverpb::PutResponse& response);

}  // namespace tools::kvctl
