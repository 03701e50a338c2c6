// The defaults, derived values and checks of a configuration. Member::start() applies them, for kvd and for
// every other program.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/member/config.h"
#include "libkv/member/settings/report.h"

namespace kv::member {

/// See Config::uses_etcd_defaults.
inline constexpr std::string_view kEtcdClientUrl = "http://localhost:2379";
inline constexpr std::string_view kEtcdPeerUrl = "http://localhost:2380";

/// Returns the IP addresses of the host of a URL; none if they cannot be looked up.
using LookUp = std::function<std::vector<std::string>(const Url& url)>;
KV_EXPORT std::vector<std::string> look_up_host(const Url& url);

/// Completes `config`, which must be as its user wrote it, and returns all that is wrong with it. Changes no
/// file. `look_up` is only called before the first start, if this member has other URLs in --initial-cluster
/// than it advertises; without it, these are an error.
KV_EXPORT ConfigReport apply_rules(Config& config, const LookUp& look_up);

/// Returns whether ConfigReport::first_start_errors prevent the start.
KV_EXPORT bool is_first_start(const Config& config);

/// Returns the first error that prevents the start, as kInvalidArgument with the name of the field.
raft::Result<void> first_error_of(const ConfigReport& report, const Config& config);

/// The part of apply_rules() that a bootstrap relies on. It is repeated after old data has been moved away,
/// which turns a restart into a first start.
raft::Result<void> complete_config(Config& config);

}  // namespace kv::member
