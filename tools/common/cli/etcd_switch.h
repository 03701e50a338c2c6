// The one switch that chooses etcd's behaviour where a released habit of ours contradicts it.
#pragma once

#include <string>

#include "libraft/base/text.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools {

inline constexpr const char* kEtcdSwitch = "KVD_AS_ETCD";

/// Returns whether the switch is on. Fails with kExitUsage if its value is neither true nor false.
inline Outcome<bool> read_etcd_switch(const Environment& environment) {
  const std::string value = raft::lower_case(environment(kEtcdSwitch).value_or(""));
  if (value == "true" || value == "t" || value == "1") return true;
  if (value.empty() || value == "false" || value == "f" || value == "0") return false;
  return refuse(kExitUsage, "environment variable " + std::string(kEtcdSwitch) + " must be true or false");
}

}  // namespace tools
