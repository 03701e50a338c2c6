// Prints members, and the results of membership changes.
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {

void print_members(const Context& context, const etcdserverpb::MemberListResponse& response);

/// Returns "Member … `what` … cluster …", where `what` is for example "removed from".
std::string change_text(const etcdserverpb::ResponseHeader& header, std::uint64_t member,
                        const std::string& what);

/// Returns the settings for starting the new member, as lines for a shell or an environment file. `peer_urls`
/// is the value that the user gave.
std::string start_settings(const etcdserverpb::MemberAddResponse& response, const std::string& name,
                           const std::string& peer_urls);

/// Returns the kvd join command for the new member, as a comment that can follow these lines.
std::string join_command(const etcdserverpb::MemberAddResponse& response, const std::string& name);

}  // namespace tools::kvctl
