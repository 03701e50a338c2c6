// Output of the commands for users, roles and authentication, in etcdctl's formats.
#pragma once

#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/terminal.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Prints a response in the format of --write-out: json and jsonl print it as one object, the format fields
/// prints its header followed by `fields`, and all other formats print `text`.
template <class Response>
void show_response(Context& context, const Response& response, const std::string& text,
                   const std::string& fields = {});

/// The permissions of a role in the simple format, to be written to `out`.
std::string role_text(std::ostream& out, const std::string& role,
                      const etcdserverpb::AuthRoleGetResponse& response);
void show_role(Context& context, const std::string& role, const etcdserverpb::AuthRoleGetResponse& response);

/// Lists of names: one per line for the simple format, and on one line after `name` for the format fields.
std::string names_text(std::ostream& out, const google::protobuf::RepeatedPtrField<std::string>& names);
std::string names_field(const std::string& name,
                        const google::protobuf::RepeatedPtrField<std::string>& names);

// Used by the template below.
void show_json(Context& context, const google::protobuf::Message& response);
void show_fields(Context& context, const etcdserverpb::ResponseHeader& header, const std::string& fields);

template <class Response>
void show_response(Context& context, const Response& response, const std::string& text,
                   const std::string& fields) {
  switch (context.settings.format) {
    case Format::kJson:
    case Format::kJsonl:
      return show_json(context, response);
    case Format::kFields:
      return show_fields(context, response.header(), fields);
    default:
      context.io.out << value_for(context.io.out, text);
  }
}

}  // namespace tools::kvctl
