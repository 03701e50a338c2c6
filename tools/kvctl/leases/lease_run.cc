// lease run: runs a command with a lease, which is revoked when the command ends.
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/leases/run_while_held.h"

namespace tools::kvctl {
namespace {

constexpr std::array kLeaseRunOptions = {
    text_option("ttl", "TIME", "expire the lease this long after kvctl dies (seconds, or 1m30s)", "10"),
};

Outcome<ExitCode> run_lease_run(Context& context) {
  if (context.command.empty())
    return refuse_usage("COMMAND is missing; usage: kvctl lease run -- COMMAND [ARG...]");
  TRY_ASSIGN(const auto ttl, read_ttl(context.options.text("ttl")));
  Lease lease(context.client);
  return run_with_lease(context, lease, [&](Notifier& notifier, SignalCatcher& signals) -> Outcome<ExitCode> {
    TRY(lease.grant(ttl, {.stop = signals.interrupted()}));
    return run_while_held(context, notifier, signals, {"lease", lease}, context.command,
                          {{"KV_LEASE", lease_text(lease.id())}});
  });
}

}  // namespace

Command lease_run_command() {
  return {
      .spec =
          {.name = "lease run",
           .arguments = "-- COMMAND [ARG...]",
           .summary = "Run a command with a lease of its own",
           .details =
               "Creates a lease, renews it while COMMAND runs, and revokes it at the end. COMMAND\n"
               "finds the ID of the lease in the environment variable KV_LEASE.\n"
               "\n"
               "If the lease is lost, COMMAND is terminated with SIGTERM, and later with SIGKILL, and\n"
               "kvctl exits with code 122. Otherwise the exit code is that of COMMAND.",
           .options = kLeaseRunOptions,
           .examples =
               "kvctl lease run -- sh -c 'kvctl put here \"$HOSTNAME\" --lease \"$KV_LEASE\"; exec ./serve'",
           .argument_count = ArgumentCount{.min = 0, .max = 0},
           .runs_command = true},
      .run = run_lease_run,
      .command_follows = true};
}

}  // namespace tools::kvctl
