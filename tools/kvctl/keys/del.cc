#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/conditions.h"
#include "tools/kvctl/keys/request_options.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::TxnResponse;

constexpr auto kDelOptions = concat(kDeleteRequestOptions, kConditionOptions);

Outcome<DeleteRangeResponse> delete_if(Context& context, DeleteRangeRequest request,
                                       std::vector<etcdserverpb::Compare> compares) {
  const std::string key = request.key();
  etcdserverpb::RequestOp write;
  *write.mutable_request_delete_range() = std::move(request);
  TRY_ASSIGN(TxnResponse transaction, write_if(context.client, key, std::move(compares), std::move(write)));
  DeleteRangeResponse response =
      std::move(*transaction.mutable_responses(0)->mutable_response_delete_range());
  *response.mutable_header() = std::move(*transaction.mutable_header());
  return response;
}

Outcome<ExitCode> run_del(Context& context) {
  TRY_ASSIGN(DeleteRangeRequest request, delete_request(context.options));
  const KeyRange range{request.key(), request.range_end()};
  auto compares = conditions(context.options, range.key);
  if (!compares.empty() && !range.range_end.empty())
    return refuse_usage("the --if options can only be used with a single key");
  DeleteRangeResponse response;
  if (compares.empty()) {
    TRY_ASSIGN(response, context.client.call(request));
  } else {
    TRY_ASSIGN(response, delete_if(context, std::move(request), std::move(compares)));
  }
  print(context.io.out, style_of(context.settings), response);
  return kExitOk;
}

}  // namespace

Command del_command() {
  return {.spec = {.name = "del",
                   .arguments = "KEY [RANGE_END]",
                   .summary = "Delete a key, or the keys in a range",
                   .details =
                       "Prints the number of deleted keys. It is not an error if that number is 0.\n"
                       "With RANGE_END, all keys from KEY up to, but not including, RANGE_END are deleted.\n"
                       "\n"
                       "With one of the --if options, the command is an atomic compare-and-swap: if a\n"
                       "condition does not hold, nothing is deleted, the key's current version and\n"
                       "revisions are printed to standard error, and the exit code is 2.",
                   .options = kDelOptions,
                   .examples = "kvctl del cfg/x\n"
                               "kvctl del app/ --prefix\n"
                               "kvctl del lock/a --if-value \"$me\""},
          .run = run_del};
}

}  // namespace tools::kvctl
