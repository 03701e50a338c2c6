// auth enable, disable and status.
#include "libkv/api/proto/rpc.pb.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

// These calls are idempotent, so they can be retried.

constexpr const char* kRoot = "root";

/// Creates the role root if it does not exist, and grants it to the user root, as etcdctl does.
Outcome<void> grant_root_role(Client& client) {
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name(kRoot);
  const auto added = client.call(role, {}, kv::Idempotency::kIdempotent);
  if (!added && added.error().text != "etcdserver: role name already exists") return refuse(added.error());
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user(kRoot);
  grant.set_role(kRoot);
  TRY(client.call(grant, {}, kv::Idempotency::kIdempotent));
  return {};
}

Outcome<ExitCode> run_enable(Context& context) {
  const etcdserverpb::AuthEnableRequest request;
  auto enabled = context.client.call(request);
  if (!enabled && enabled.error().text == "etcdserver: root user does not have root role") {
    TRY(grant_root_role(context.client));
    enabled = context.client.call(request);
  }
  if (!enabled && enabled.error().text == "etcdserver: root user does not exist") {
    enabled.error().text += "; add it first: kvctl user add root";
  }
  if (!enabled) return refuse(enabled.error());
  context.io.out << "Authentication Enabled\n";
  return kExitOk;
}

Outcome<ExitCode> run_disable(Context& context) {
  TRY(context.client.call(etcdserverpb::AuthDisableRequest()));
  context.io.out << "Authentication Disabled\n";
  return kExitOk;
}

Outcome<ExitCode> run_auth_status(Context& context) {
  TRY_ASSIGN(const auto status, context.client.call(etcdserverpb::AuthStatusRequest()));
  const std::string enabled = status.enabled() ? "true" : "false";
  const std::string revision = std::to_string(status.authrevision());
  show_response(context, status, "Authentication Status: " + enabled + "\nAuthRevision: " + revision + "\n",
                "\"Enabled\" : " + enabled + "\n\"AuthRevision\" : " + revision + "\n");
  return kExitOk;
}

}  // namespace

extern const Command kAuthEnableCommand = {
    .spec = {.name = "auth enable",
             .summary = "Enable authentication",
             .details = "From then on, requests need a user, and users need permissions. The user root must\n"
                        "exist: create it with kvctl user add root. It is granted the role root, which has\n"
                        "all permissions, if it does not have it.",
             .examples = "kvctl user add root && kvctl auth enable"},
    .run = run_enable};

extern const Command kAuthDisableCommand = {
    .spec = {.name = "auth disable",
             .summary = "Disable authentication",
             .details = "From then on, all clients have access to all data.",
             .examples = "kvctl auth disable --user root"},
    .run = run_disable};

extern const Command kAuthStatusCommand = {
    .spec = {.name = "auth status",
             .summary = "Print whether authentication is enabled",
             .details = "Also prints the revision of the users and roles, which increases with every change.",
             .examples = "kvctl auth status"},
    .run = run_auth_status};

}  // namespace tools::kvctl
