// Prints members, and the results of membership changes.
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/outcome.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {

void print_members(std::ostream& out, const Style& style, const etcdserverpb::MemberListResponse& response);

/// The result of a membership change. In the simple format it is printed as "Member … `what` … cluster …".
struct MemberChange {
  const google::protobuf::Message& response;
  const etcdserverpb::ResponseHeader& header;
  std::uint64_t member = 0;
  std::string_view what;  ///< such as "removed from"
};
void print(std::ostream& out, const Style& style, const MemberChange& change);

/// Returns the settings for starting the new member, as lines for a shell or an environment file. `peer_urls`
/// is the value that the user gave.
std::string start_settings(const etcdserverpb::MemberAddResponse& response, const std::string& name,
                           const std::string& peer_urls);

/// Returns the kvd join command for the new member, as a comment that can follow these lines.
std::string join_command(const etcdserverpb::MemberAddResponse& response, const std::string& name);

}  // namespace tools::kvctl
