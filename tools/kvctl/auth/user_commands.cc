// The commands for authentication, users and their roles, with output in the formats of etcdctl.
#include <array>
#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "libraft/base/text.h"
#include "tools/common/cli/password.h"
#include "tools/common/output/hint.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/cluster/identity.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/etcdctl.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr const char* kRoot = "root";  // the user and the role

std::string permission_text(std::ostream& out, const authpb::Permission& permission) {
  const std::string& key = permission.key();
  const std::string& end = permission.range_end();
  if (end.empty()) return "\t" + name_for(out, key) + "\n";
  std::string text = "\t[" + name_for(out, key) + ", ";
  text += end == std::string(1, '\0') ? "<open ended>" : name_for(out, end) + ")";
  if (!key.empty() && prefix_range(key).range_end == end) text += " (prefix " + name_for(out, key) + ")";
  return text + "\n";
}

bool allows(const authpb::Permission& permission, authpb::Permission::Type type) {
  return permission.permtype() == type || permission.permtype() == authpb::Permission::READWRITE;
}

/// The permissions of a role in the simple format, to be written to `out`.
std::string role_text(std::ostream& out, const std::string& role,
                      const etcdserverpb::AuthRoleGetResponse& response) {
  std::string text = "Role " + name_for(out, role) + "\n";
  // The role root has all permissions, even if none were granted to it.
  const bool everything = role == kRoot && response.perm().empty();
  for (const auto& [title, type] : {std::pair("KV Read:\n", authpb::Permission::READ),
                                    std::pair("KV Write:\n", authpb::Permission::WRITE)}) {
    text += title;
    if (everything) text += "\t[, <open ended>\n";
    for (const auto& permission : response.perm()) {
      if (allows(permission, type)) text += permission_text(out, permission);
    }
  }
  return text;
}

/// Reads a role, and prints it after `separator`.
Outcome<ExitCode> show_role(Context& context, const std::string& role, std::string_view separator) {
  etcdserverpb::AuthRoleGetRequest request;
  request.set_role(role);
  TRY_ASSIGN(const auto response, context.client.call(request));
  context.io.out << separator;
  std::string fields;
  for (const auto& permission : response.perm()) {
    fields += "\"PermType\" :  " + authpb::Permission::Type_Name(permission.permtype()) +
              "\n\"Key\" : " + quote(permission.key()) + "\n\"RangeEnd\" : " + quote(permission.range_end()) +
              "\n";
  }
  show_response(context, response, role_text(context.io.out, role, response), fields);
  return kExitOk;
}

/// Returns a line of the format fields with all `names`.
std::string names_field(const std::string& name,
                        const google::protobuf::RepeatedPtrField<std::string>& names) {
  std::string text = "\"" + name + "\" :";
  for (const std::string& one : names) text += " " + quote(one);
  return text + "\n";
}

/// Prints a list of users or roles. In the simple format, each has its own line.
Outcome<ExitCode> show_names(Context& context, const auto& response, const std::string& field,
                             const google::protobuf::RepeatedPtrField<std::string>& names) {
  std::string text;
  for (const std::string& name : names) text += name_for(context.io.out, name) + "\n";
  show_response(context, response, text, names_field(field, names));
  return kExitOk;
}

constexpr std::array kPermissionOptions = {
    OptionSpec{.name = "prefix", .help = "all keys that start with KEY"},
    OptionSpec{.name = "from-key", .help = "all keys greater than or equal to KEY"},
};

constexpr auto kGrantOptions =
    concat(kPermissionOptions,
           std::array{OptionSpec{.name = "all", .help = "allow an empty KEY, which stands for all keys"}});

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
  return show_role(context, context.options.arguments()[0], "");
}

Outcome<ExitCode> run_role_list(Context& context) {
  TRY_ASSIGN(const auto response, context.client.call(etcdserverpb::AuthRoleListRequest()));
  return show_names(context, response, "Roles", response.roles());
}

Outcome<ExitCode> run_grant_permission(Context& context) {
  etcdserverpb::AuthRoleGrantPermissionRequest request;
  request.set_name(context.options.arguments()[0]);
  TRY_ASSIGN(const auto type, permission_type(context.options.arguments()[1]));
  TRY_ASSIGN(KeyRange range, permission_range(context.options, 2));
  if (range.key.ends_with('/') && range.range_end.empty())
    print_hint(context.io.err, "this permission is only for the key " + quote(range.key) +
                                   "; for the keys below it, add --prefix");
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

constexpr OptionSpec kInteractive{.name = "interactive",
                                  .help = "prompt for the password; =false reads it from standard input",
                                  .default_value = "true"};
constexpr std::array kUserAddOptions = {
    kInteractive,
    text_option("new-user-password", "TEXT", "the password"),
    OptionSpec{.name = "no-password",
               .help = "the user has no password and authenticates with a certificate"},
};
constexpr std::array kPasswdOptions = {kInteractive};
constexpr std::array kUserGetOptions = {
    OptionSpec{.name = "detail", .help = "also print the permissions of each role"}};

Outcome<std::string> prompt_twice(const AskSecret& prompt, const std::string& user) {
  constexpr const char* kNoTerminal =
      "cannot prompt for the password: there is no terminal; use --interactive=false to read it from "
      "standard input";
  if (!prompt) return refuse_usage(kNoTerminal);
  auto first = prompt("Password of " + user + ": ");
  if (!first && first.error().exit == kExitUsage) return refuse_usage(kNoTerminal);
  if (!first) return first;
  TRY_ASSIGN(const std::string again, prompt("Type password of " + user + " again for confirmation: "));
  if (*first != again) return refuse_usage("the passwords do not match");
  return first;
}

Outcome<std::string> new_password(Context& context, const std::string& user) {
  TRY_ASSIGN(std::string password, context.options.is_on("interactive")
                                       ? prompt_twice(context.io.ask_secret, user)
                                       : read_password_line(context.io.in));
  if (password.empty()) return refuse_usage("the password is empty");
  return password;
}

/// Returns the name and password of the new user. As with etcdctl, the argument is NAME[:PASSWORD], unless an
/// option sets the password.
Outcome<etcdserverpb::AuthUserAddRequest> new_user_request(Context& context) {
  etcdserverpb::AuthUserAddRequest request;
  const std::string& argument = context.options.arguments()[0];
  request.set_name(argument);
  request.mutable_options()->set_no_password(context.options.is_on("no-password"));
  if (request.options().no_password()) {
    if (context.options.is_set("new-user-password")) {
      return refuse_usage("--no-password and --new-user-password cannot be used together");
    }
    return request;
  }
  request.set_password(context.options.text("new-user-password"));
  if (!request.password().empty()) return request;
  if (argument.starts_with("spiffe://"))
    return refuse_usage("a SPIFFE ID would be read as NAME:PASSWORD; add --no-password");
  const auto colon = argument.find(':');
  request.set_name(argument.substr(0, colon));
  if (request.name().empty()) return refuse_usage("the name of the user is empty");
  if (colon != std::string::npos) {
    if (colon + 1 == argument.size()) return refuse_usage("the password is empty");
    request.set_password(argument.substr(colon + 1));
    return request;
  }
  TRY_ASSIGN(*request.mutable_password(), new_password(context, request.name()));
  return request;
}

/// Like call_and_show(), for a request with a new password.
Outcome<ExitCode> set_password(Context& context, const auto& request, const std::string& text) {
  const auto send = [&](Context& logged_in) { return call_and_show(logged_in, request, text); };
  return context.io.follows_etcd ? etcdctl::with_login(context, send) : send(context);
}

Outcome<ExitCode> run_user_add(Context& context) {
  TRY_ASSIGN(const auto request, new_user_request(context));
  return set_password(context, request, "User " + request.name() + " created\n");
}

Outcome<ExitCode> run_user_delete(Context& context) {
  etcdserverpb::AuthUserDeleteRequest request;
  request.set_name(context.options.arguments()[0]);
  return call_and_show(context, request, "User " + request.name() + " deleted\n");
}

Outcome<ExitCode> run_user_get(Context& context) {
  etcdserverpb::AuthUserGetRequest request;
  request.set_name(context.options.arguments()[0]);
  TRY_ASSIGN(const auto response, context.client.call(request));
  if (context.options.is_on("detail")) {
    // Like etcdctl, prints the name, and then each role after an empty line, whatever the output format.
    context.io.out << "User: " << name_for(context.io.out, request.name()) << '\n';
    for (const std::string& role : response.roles()) TRY(show_role(context, role, "\n"));
    return kExitOk;
  }
  std::string roles;
  for (const std::string& role : response.roles()) roles += " " + name_for(context.io.out, role);
  show_response(context, response, "User: " + request.name() + "\nRoles:" + roles + "\n",
                names_field("Roles", response.roles()));
  return kExitOk;
}

Outcome<ExitCode> run_user_list(Context& context) {
  TRY_ASSIGN(const auto response, context.client.call(etcdserverpb::AuthUserListRequest()));
  return show_names(context, response, "Users", response.users());
}

Outcome<ExitCode> run_user_passwd(Context& context) {
  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name(context.options.arguments()[0]);
  TRY_ASSIGN(*request.mutable_password(), new_password(context, request.name()));
  return set_password(context, request, "Password updated\n");
}

Outcome<ExitCode> run_grant_role(Context& context) {
  etcdserverpb::AuthUserGrantRoleRequest request;
  request.set_user(context.options.arguments()[0]);
  request.set_role(context.options.arguments()[1]);
  return call_and_show(context, request,
                       "Role " + request.role() + " is granted to user " + request.user() + "\n");
}

Outcome<ExitCode> run_revoke_role(Context& context) {
  etcdserverpb::AuthUserRevokeRoleRequest request;
  request.set_name(context.options.arguments()[0]);
  request.set_role(context.options.arguments()[1]);
  return call_and_show(context, request,
                       "Role " + request.role() + " is revoked from user " + request.name() + "\n");
}

/// Creates the role root if it does not exist, and grants it to the user root, as etcdctl does. These calls
/// are idempotent, so they can be retried.
Outcome<void> grant_root_role(Client& client) {
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name(kRoot);
  const auto added = client.call(role, {}, kv::Idempotency::kIdempotent);
  if (!added && added.error().reason != Reason::kRoleExists) return refuse(added.error());
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user(kRoot);
  grant.set_role(kRoot);
  TRY(client.call(grant, {}, kv::Idempotency::kIdempotent));
  return {};
}

Outcome<ExitCode> run_enable(Context& context) {
  const etcdserverpb::AuthEnableRequest request;
  auto enabled = context.client.call(request);
  if (!enabled && enabled.error().reason == Reason::kNoRootRole) {
    TRY(grant_root_role(context.client));
    enabled = context.client.call(request);
  }
  if (!enabled && enabled.error().reason == Reason::kNoRootUser) {
    enabled.error().text +=
        advice_message({"; add it first", {guarded_command({"user", "add"}, {"root"})}},
                       {context.cluster_options, cluster_id_of(context.client).value_or(0)});
  }
  if (!enabled) return refuse(enabled.error());
  context.io.out << "Authentication Enabled\n";
  if (!enabled->warning().empty()) context.io.err << "warning: " << printable(enabled->warning()) << '\n';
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

extern const CommandList kAuthCommands = {
    Command(run_enable, kAnyFormat,
            {.name = "auth enable",
             .summary = "Enable authentication",
             .details = "From then on, requests need a user, and users need permissions. The user root must\n"
                        "exist: create it with kvctl user add root. It is granted the role root, which has\n"
                        "all permissions, if it does not have it.",
             .examples = "kvctl user add root && kvctl auth enable"}),
    Command(run_disable, kAnyFormat,
            {.name = "auth disable",
             .summary = "Disable authentication",
             .details = "From then on, all clients have access to all data.",
             .examples = "kvctl auth disable --user root"}),
    Command(run_auth_status, kChangeFormats,
            {.name = "auth status",
             .summary = "Print whether authentication is enabled",
             .details = "Also prints the revision of the users and roles, which increases with every change.",
             .examples = "kvctl auth status"}),
    Command(run_user_add, kChangeFormats,
            {.name = "user add",
             .arguments = "NAME[:PASSWORD]",
             .summary = "Add a user",
             .details = "Prompts for the password, unless it is given. A new user has no permissions until\n"
                        "it is granted a role.",
             .options = kUserAddOptions,
             .examples = "kvctl user add alice\n"
                         "kvctl user add alice --interactive=false < password\n"
                         "kvctl user add machine --no-password"}),
    Command(run_user_delete, kChangeFormats,
            {.name = "user delete",
             .arguments = "NAME",
             .summary = "Delete a user",
             .examples = "kvctl user delete alice"}),
    Command(run_user_get, kChangeFormats,
            {.name = "user get",
             .arguments = "NAME",
             .summary = "Print the roles of a user",
             .options = kUserGetOptions,
             .examples = "kvctl user get alice --detail"}),
    Command(run_user_list, kChangeFormats,
            {.name = "user list", .summary = "List all users", .examples = "kvctl user list"}),
    Command(run_user_passwd, kChangeFormats,
            {.name = "user passwd",
             .arguments = "NAME",
             .summary = "Change the password of a user",
             .options = kPasswdOptions,
             .examples = "kvctl user passwd alice"}),
    Command(run_grant_role, kChangeFormats,
            {.name = "user grant-role",
             .arguments = "NAME ROLE",
             .summary = "Grant a role to a user",
             .examples = "kvctl user grant-role alice deploy"}),
    Command(run_revoke_role, kChangeFormats,
            {.name = "user revoke-role",
             .arguments = "NAME ROLE",
             .summary = "Revoke a role from a user",
             .examples = "kvctl user revoke-role alice deploy"}),
    Command(run_role_add, kChangeFormats,
            {.name = "role add",
             .arguments = "ROLE",
             .summary = "Add a role",
             .examples = "kvctl role add deploy"}),
    Command(run_role_delete, kChangeFormats,
            {.name = "role delete",
             .arguments = "ROLE",
             .summary = "Delete a role, and revoke it from all users",
             .examples = "kvctl role delete deploy"}),
    Command(run_role_get, kChangeFormats,
            {.name = "role get",
             .arguments = "ROLE",
             .summary = "Print the permissions of a role",
             .examples = "kvctl role get deploy"}),
    Command(run_role_list, kChangeFormats,
            {.name = "role list", .summary = "List all roles", .examples = "kvctl role list"}),
    Command(run_grant_permission, kChangeFormats,
            {.name = "role grant-permission",
             .arguments = "ROLE read|write|readwrite KEY [RANGE_END]",
             .summary = "Grant permission to a role to read or write keys",
             .details = "With RANGE_END, the permission covers the keys from KEY up to, but not including,\n"
                        "RANGE_END. It replaces an earlier permission for the same keys.",
             .options = kGrantOptions,
             .examples = "kvctl role grant-permission deploy readwrite app/ --prefix"}),
    Command(run_revoke_permission, kChangeFormats,
            {.name = "role revoke-permission",
             .arguments = "ROLE KEY [RANGE_END]",
             .summary = "Revoke a permission from a role",
             .details = "KEY, RANGE_END and options must be those of the permission that was granted.",
             .options = kPermissionOptions,
             .examples = "kvctl role revoke-permission deploy app/ --prefix"})};

}  // namespace tools::kvctl
