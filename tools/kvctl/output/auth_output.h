// Output of the commands for users, roles and authentication, in etcdctl's formats.
#pragma once

#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/output/terminal.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {

/// The permissions of a role in the simple format, to be written to `out`.
std::string role_text(std::ostream& out, const std::string& role,
                      const etcdserverpb::AuthRoleGetResponse& response);
void show_role(Context& context, const std::string& role, const etcdserverpb::AuthRoleGetResponse& response);

/// Lists of names: one per line for the simple format, and on one line after `name` for the format fields.
std::string names_text(std::ostream& out, const google::protobuf::RepeatedPtrField<std::string>& names);
std::string names_field(const std::string& name,
                        const google::protobuf::RepeatedPtrField<std::string>& names);

}  // namespace tools::kvctl
