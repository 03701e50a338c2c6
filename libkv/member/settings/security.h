// What follows from the options for TLS and for web pages, and which combinations are refused.
#pragma once

#include "libkv/member/config.h"
#include "libkv/member/settings/report.h"

namespace kv::member {

inline constexpr const char* kNoSuitesForTls13 =
    "must not be set with --tls-min-version=TLS1.3: the cipher suites of TLS 1.3 cannot be configured";

/// Requires that the data directory and the URLs have their final values.
void apply_security_rules(Config& config, ConfigReport& report);

}  // namespace kv::member
