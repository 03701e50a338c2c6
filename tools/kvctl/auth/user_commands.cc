// user add, delete, get, list, passwd, grant-role and revoke-role.
#include <array>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/cli/password.h"
#include "tools/common/files/line_reader.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/auth_output.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr OptionSpec kInteractive{.name = "interactive",
                                  .help = "prompt for the password; =false reads it from standard input",
                                  .default_value = "true"};
constexpr std::array kUserAddOptions = {
    kInteractive,
    text_option("new-user-password", "TEXT",
                "the password (other local users can see it in the process list)"),
    OptionSpec{.name = "no-password",
               .help = "the user has no password and authenticates with a certificate"},
};
constexpr std::array kPasswdOptions = {kInteractive};
constexpr std::array kUserGetOptions = {
    OptionSpec{.name = "detail", .help = "also print the permissions of each role"}};

Outcome<std::string> read_password_line(std::istream& in) {
  LineReader reader(in, kPasswordBytesMax, LineReader::Content::kBytes);
  std::string line;
  switch (reader.next(line)) {
    case LineReader::Next::kLine:
      return line;
    case LineReader::Next::kEnd:
      return refuse_usage("there is no password on standard input");
    case LineReader::Next::kTooLong:
      return refuse_usage("the password is longer than " + std::to_string(kPasswordBytesMax) + " bytes");
    case LineReader::Next::kFailed:
      break;
  }
  return refuse(kExitIo, "standard input cannot be read");
}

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
  if (context.options.is_on("no-password")) {
    if (context.options.is_set("new-user-password")) {
      return refuse_usage("--no-password and --new-user-password cannot be used together");
    }
    request.set_name(argument);
    request.mutable_options()->set_no_password(true);
    return request;
  }
  request.mutable_options();
  if (const std::string given = context.options.text("new-user-password"); !given.empty()) {
    request.set_name(argument);
    request.set_password(given);
    return request;
  }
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

Outcome<ExitCode> run_user_add(Context& context) {
  TRY_ASSIGN(const auto request, new_user_request(context));
  return call_and_show(context, request, "User " + request.name() + " created\n");
}

Outcome<ExitCode> run_user_delete(Context& context) {
  etcdserverpb::AuthUserDeleteRequest request;
  request.set_name(context.options.arguments()[0]);
  return call_and_show(context, request, "User " + request.name() + " deleted\n");
}

/// Like etcdctl, prints the name, and then each role after an empty line, whatever the output format.
Outcome<ExitCode> show_details(Context& context, const std::string& user,
                               const etcdserverpb::AuthUserGetResponse& response) {
  context.io.out << "User: " << name_for(context.io.out, user) << '\n';
  for (const std::string& role : response.roles()) {
    etcdserverpb::AuthRoleGetRequest request;
    request.set_role(role);
    TRY_ASSIGN(const auto details, context.client.call(request));
    context.io.out << '\n';
    show_role(context, role, details);
  }
  return kExitOk;
}

Outcome<ExitCode> run_user_get(Context& context) {
  etcdserverpb::AuthUserGetRequest request;
  request.set_name(context.options.arguments()[0]);
  TRY_ASSIGN(const auto response, context.client.call(request));
  if (context.options.is_on("detail")) return show_details(context, request.name(), response);
  std::string roles;
  for (const std::string& role : response.roles()) roles += " " + name_for(context.io.out, role);
  show_response(context, response, "User: " + request.name() + "\nRoles:" + roles + "\n",
                names_field("Roles", response.roles()));
  return kExitOk;
}

Outcome<ExitCode> run_user_list(Context& context) {
  TRY_ASSIGN(const auto response, context.client.call(etcdserverpb::AuthUserListRequest()));
  show_response(context, response, names_text(context.io.out, response.users()),
                names_field("Users", response.users()));
  return kExitOk;
}

Outcome<ExitCode> run_user_passwd(Context& context) {
  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name(context.options.arguments()[0]);
  TRY_ASSIGN(*request.mutable_password(), new_password(context, request.name()));
  return call_and_show(context, request, "Password updated\n");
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

}  // namespace

Command user_add_command() {
  return {.spec = {.name = "user add",
                   .arguments = "NAME[:PASSWORD]",
                   .summary = "Add a user",
                   .details =
                       "Prompts for the password, unless it is given. A new user has no permissions until\n"
                       "it is granted a role.",
                   .options = kUserAddOptions,
                   .examples = "kvctl user add alice\n"
                               "kvctl user add alice --interactive=false < password\n"
                               "kvctl user add machine --no-password"},
          .run = run_user_add};
}

Command user_delete_command() {
  return {.spec = {.name = "user delete",
                   .arguments = "NAME",
                   .summary = "Delete a user",
                   .examples = "kvctl user delete alice"},
          .run = run_user_delete};
}

Command user_get_command() {
  return {.spec = {.name = "user get",
                   .arguments = "NAME",
                   .summary = "Print the roles of a user",
                   .options = kUserGetOptions,
                   .examples = "kvctl user get alice --detail"},
          .run = run_user_get};
}

Command user_list_command() {
  return {.spec = {.name = "user list", .summary = "List all users", .examples = "kvctl user list"},
          .run = run_user_list};
}

Command user_passwd_command() {
  return {.spec = {.name = "user passwd",
                   .arguments = "NAME",
                   .summary = "Change the password of a user",
                   .options = kPasswdOptions,
                   .examples = "kvctl user passwd alice"},
          .run = run_user_passwd};
}

Command user_grant_role_command() {
  return {.spec = {.name = "user grant-role",
                   .arguments = "NAME ROLE",
                   .summary = "Grant a role to a user",
                   .examples = "kvctl user grant-role alice deploy"},
          .run = run_grant_role};
}

Command user_revoke_role_command() {
  return {.spec = {.name = "user revoke-role",
                   .arguments = "NAME ROLE",
                   .summary = "Revoke a role from a user",
                   .examples = "kvctl user revoke-role alice deploy"},
          .run = run_revoke_role};
}

}  // namespace tools::kvctl
