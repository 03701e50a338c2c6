// downgrade cancel: confirms an upgrade of the cluster.
#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/output/escape.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/auth_output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::DowngradeRequest;

Outcome<ExitCode> run_downgrade_cancel(Context& context) {
  DowngradeRequest request;
  request.set_action(DowngradeRequest::CANCEL);
  TRY_ASSIGN(const auto response, context.client.call(request));
  show_response(context, response, "Downgrade cancel success, cluster version " + response.version() + "\n",
                "\"Version\" : " + quote(response.version()) + "\n");
  return kExitOk;
}

}  // namespace

Command downgrade_cancel_command() {
  return {
      .spec = {.name = "downgrade cancel",
               .summary = "Confirm an upgrade of the cluster: its members cannot be downgraded any more",
               .details =
                   "kvctl endpoint status shows whether members can still be downgraded. If nobody confirms\n"
                   "the upgrade, it is confirmed automatically after 24 hours.",
               .examples = "kvctl downgrade cancel"},
      .run = run_downgrade_cancel};
}

}  // namespace tools::kvctl
