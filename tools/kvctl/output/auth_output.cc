#include "tools/kvctl/output/auth_output.h"

#include "tools/common/output/escape.h"
#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {
namespace {

constexpr std::string_view kRootRole = "root";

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

}  // namespace

std::string role_text(std::ostream& out, const std::string& role,
                      const etcdserverpb::AuthRoleGetResponse& response) {
  std::string text = "Role " + name_for(out, role) + "\n";
  // The role root has all permissions, even if none were granted to it.
  const bool everything = role == kRootRole && response.perm().empty();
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

void show_role(Context& context, const std::string& role, const etcdserverpb::AuthRoleGetResponse& response) {
  std::string fields;
  for (const auto& permission : response.perm()) {
    fields += "\"PermType\" :  " + authpb::Permission::Type_Name(permission.permtype()) +
              "\n\"Key\" : " + quote(permission.key()) + "\n\"RangeEnd\" : " + quote(permission.range_end()) +
              "\n";
  }
  show_response(context, response, role_text(context.io.out, role, response), fields);
}

std::string names_text(std::ostream& out, const google::protobuf::RepeatedPtrField<std::string>& names) {
  std::string text;
  for (const std::string& name : names) text += name_for(out, name) + "\n";
  return text;
}

std::string names_field(const std::string& name,
                        const google::protobuf::RepeatedPtrField<std::string>& names) {
  std::string text = "\"" + name + "\" :";
  for (const std::string& one : names) text += " " + quote(one);
  return text + "\n";
}

}  // namespace tools::kvctl
