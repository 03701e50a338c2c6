// The numbers, durations and sizes in options and in output.
#pragma once

#include "libraft/base/units.h"

namespace tools {

using raft::format_bytes;
using raft::format_duration;
using raft::format_fixed;
using raft::format_hex;
using raft::parse_duration;
using raft::parse_integer;
using raft::parse_number;

}  // namespace tools
