// Finds a member by the name or the ID that is given on the command line.
#pragma once

#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// Returns the member with the name or the ID `text`. An ID can be hexadecimal, or decimal as in JSON output;
/// a decimal ID may have been rounded to a double, for example by jq. Fails with kExitNo if there is no such
/// member, and with kExitUsage if there are several. The text of the failure lists the members that come into
/// question.
Outcome<etcdserverpb::Member> find_member(const etcdserverpb::MemberListResponse& members,
                                          const std::string& text);

/// Reads the list of members with a linearizable request.
Result<etcdserverpb::MemberListResponse> current_members(Client& client);

}  // namespace tools::kvctl
