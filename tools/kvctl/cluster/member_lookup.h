// Finds a member by the name or the ID that is given on the command line.
#pragma once

#include <string>
#include <string_view>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// Help text for commands that take a member as an argument.
inline constexpr std::string_view kMemberHelp =
    "MEMBER is the name or the ID of a member, as printed by kvctl member list.";

/// Returns the member with the name or the ID `text`. An ID can be hexadecimal, or decimal as in JSON output;
/// a decimal ID may have been rounded to a double, for example by jq. Fails with kExitNo if there is no such
/// member, and with kExitUsage if there are several. The text of the failure lists the members that come into
/// question.
Outcome<etcdserverpb::Member> find_member(const etcdserverpb::MemberListResponse& members,
                                          const std::string& text);

/// Searches the current members of the cluster.
Outcome<etcdserverpb::Member> find_member(Client& client, const std::string& text);

}  // namespace tools::kvctl
