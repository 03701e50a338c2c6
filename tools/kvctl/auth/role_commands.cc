// role add, delete, get, list, grant-permission and revoke-permission.
#include <array>

#include "libkv/api/proto/rpc.pb.h"
#include "libraft/base/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/auth_output.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kPermissionOptions = {
    OptionSpec{.name = "prefix", .help = "all keys that start with KEY"},
    OptionSpec{.name = "from-key", .help = "all keys greater than or equal to KEY"},
};

/// Returns the range for the arguments from index `first` on. As with etcdctl, an empty KEY with --prefix or
/// --from-key means all keys.
Outcome<KeyRange> permission_range(const ParsedOptions& options, std::ptrdiff_t first) {
  const std::vector<std::string>& arguments = options.arguments();
  TRY_ASSIGN(KeyRange range, key_range(options, {arguments.begin() + first, arguments.end()}));
  if (range.key.empty()) range.key = std::string(1, '\0');
  return range;
}

Outcome<authpb::Permission::Type> permission_type(const std::string& word) {
  authpb::Permission::Type type{};
  if (authpb::Permission::Type_Parse(raft::upper_case(word), &type)) return type;
  return refuse_usage("invalid permission type: " + word + "; it must be read, write or readwrite");
}

Outcome<ExitCode> run_role_add(Context& context) {
  etcdserverpb::AuthRoleAddRequest request;
  request.set_name(context.options.arguments()[0]);
  return call_and_show(context, request, "Role " + request.name() + " created\n");
}

Outcome<ExitCode> run_role_delete(Context& context) {
  etcdserverpb::AuthRoleDeleteRequest request;
  request.set_role(context.options.arguments()[0]);
  return call_and_show(context, request, "Role " + request.role() + " deleted\n");
}

Outcome<ExitCode> run_role_get(Context& context) {
  etcdserverpb::AuthRoleGetRequest request;
  request.set_role(context.options.arguments()[0]);
  TRY_ASSIGN(const auto response, context.client.call(request));
  show_role(context, request.role(), response);
  return kExitOk;
}

Outcome<ExitCode> run_role_list(Context& context) {
  TRY_ASSIGN(const auto response, context.client.call(etcdserverpb::AuthRoleListRequest()));
  show_response(context, response, names_text(context.io.out, response.roles()),
                names_field("Roles", response.roles()));
  return kExitOk;
}

Outcome<ExitCode> run_grant_permission(Context& context) {
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(context.options.arguments()[0]);
  TRY_ASSIGN(const auto type, permission_type(context.options.arguments()[1]));
  TRY_ASSIGN(KeyRange range, permission_range(context.options, 2));
  request.mutable_perm()->set_permtype(type);
  request.mutable_perm()->set_key(std::move(range.key));
  request.mutable_perm()->set_range_end(std::move(range.range_end));
  return call_and_show(context, request, "Role " + request.name() + " updated\n");
}

/// `key` is the argument as given. It is empty if the range starts with the first key.
std::string revoked_text(const std::string& key, const KeyRange& range) {
  if (range.range_end.empty()) return "key " + key;
  const bool open = range.range_end == std::string(1, '\0');
  return "range [" + key + ", " + (open ? "<open ended>" : range.range_end + ")");
}

Outcome<ExitCode> run_revoke_permission(Context& context) {
  etcdserverpb::AuthRoleRevokePermissionRequest request;
  request.set_role(context.options.arguments()[0]);
  TRY_ASSIGN(const KeyRange range, permission_range(context.options, 1));
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  return call_and_show(context, request,
                       "Permission of " + revoked_text(context.options.arguments()[1], range) +
                           " is revoked from role " + request.role() + "\n");
}

}  // namespace

Command role_add_command() {
  return {.spec = {.name = "role add",
                   .arguments = "ROLE",
                   .summary = "Add a role",
                   .examples = "kvctl role add deploy"},
          .run = run_role_add};
}

Command role_delete_command() {
  return {.spec = {.name = "role delete",
                   .arguments = "ROLE",
                   .summary = "Delete a role, and revoke it from all users",
                   .examples = "kvctl role delete deploy"},
          .run = run_role_delete};
}

Command role_get_command() {
  return {.spec = {.name = "role get",
                   .arguments = "ROLE",
                   .summary = "Print the permissions of a role",
                   .examples = "kvctl role get deploy"},
          .run = run_role_get};
}

Command role_list_command() {
  return {.spec = {.name = "role list", .summary = "List all roles", .examples = "kvctl role list"},
          .run = run_role_list};
}

Command role_grant_permission_command() {
  return {.spec = {.name = "role grant-permission",
                   .arguments = "ROLE read|write|readwrite KEY [RANGE_END]",
                   .summary = "Grant permission to a role to read or write keys",
                   .details =
                       "With RANGE_END, the permission covers the keys from KEY up to, but not including,\n"
                       "RANGE_END. It replaces an earlier permission for the same keys.",
                   .options = kPermissionOptions,
                   .examples = "kvctl role grant-permission deploy readwrite app/ --prefix"},
          .run = run_grant_permission};
}

Command role_revoke_permission_command() {
  return {.spec = {.name = "role revoke-permission",
                   .arguments = "ROLE KEY [RANGE_END]",
                   .summary = "Revoke a permission from a role",
                   .details = "KEY, RANGE_END and options must be those of the permission that was granted.",
                   .options = kPermissionOptions,
                   .examples = "kvctl role revoke-permission deploy app/ --prefix"},
          .run = run_revoke_permission};
}

}  // namespace tools::kvctl
