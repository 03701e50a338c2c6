// The text form of the core's values, for log lines, traces and the messages of failed tests.
#pragma once

#include <string>
#include <string_view>

#include "libraft/base/log_event.h"
#include "libraft/core/membership.h"
#include "libraft/core/message.h"
#include "libraft/core/status.h"
#include "libraft/export.h"

namespace raft {

/// Returns a member ID as etcd prints it: in lower-case hexadecimal, without padding.
RAFT_EXPORT std::string describe(NodeId id);
RAFT_EXPORT std::string_view name(RoleName role);
/// Returns one line of `key=value` pairs. Of payloads it contains only the sizes.
RAFT_EXPORT std::string describe(const Message& message);
RAFT_EXPORT std::string describe(const CoreStatus& status);
RAFT_EXPORT std::string describe(const Membership& membership);
RAFT_EXPORT LogFields log_fields(const Membership& membership);

}  // namespace raft
