// Writes in sessions. Clients identify such a write by the call's metadata:
//
//   kvd-session       the session that kvd.Sessions/Open returned
//   kvd-sequence      the number of the write in the session, from 1 on; a retry has the same number
//   kvd-acknowledged  optional, less than kvd-sequence: no write up to this number will be sent again
//
// Put, DeleteRange, Txn, Compact, LeaseGrant and LeaseRevoke support sessions. Requests with the same number
// are the same write, whatever their content is. A retry returns the first response, including the revision
// in its header, even if it is sent to another member.
#pragma once

#include <expected>
#include <optional>
#include <string>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/service_context.h"
#include "libkv/session/session.h"

namespace kv::api {

/// Encodes a cluster ID and a session as the value of kvd-session.
std::string session_text(std::uint64_t cluster, const SessionId& session);

/// Reads the session from a call's metadata; nothing if there is none. Errors: InvalidArgument for malformed
/// metadata; "session expired" for a session of another cluster.
std::expected<std::optional<SessionTag>, rpc::Status> session_of(const rpc::Metadata& metadata,
                                                                 std::uint64_t cluster);

/// Proposes a client's write with the session that the call names and with the caller's permissions. The
/// outcome may have Outcome::unread. For `has_keys`, see with_caller().
void write(WriteContext context, const rpc::CallPtr& call, Operation operation, WriteDone done,
           const HasKeys& has_keys = {});

}  // namespace kv::api
