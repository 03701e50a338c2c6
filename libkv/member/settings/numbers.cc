#include "libkv/member/settings/numbers.h"

#include <algorithm>
#include <chrono>
#include <type_traits>
#include <utility>

#include "libkv/server/authentication/passwords.h"
#include "libraft/core/membership.h"

namespace kv::member {
namespace {

/// The minimum of --watch-progress-notify-interval, as in etcd.
constexpr std::chrono::milliseconds kWatchProgressMin{100};

/// Calls `visit(option, field, rule)` for each number. Durations count in the unit of their field.
void for_each_number(const auto& visit) {
  using Rule = NumberRule;
  constexpr std::int64_t kUint32Max = std::numeric_limits<std::uint32_t>::max();
  visit("bootstrap-expect", &Config::bootstrap_expect, Rule{.max = raft::kMembersMax});
  visit("max-learners", &Config::max_learners, Rule{.max = raft::kMembersMax, .larger_is_max = true});
  visit("heartbeat-interval", &Config::heartbeat_interval, Rule{.min = 1, .max = 10000});
  visit("election-timeout", &Config::election_timeout, Rule{.min = 1, .max = 50000});
  visit("election-priority", &Config::election_priority, Rule{.max = 255});
  visit("snapshot-count", &Config::snapshot_count,
        Rule{.min = 1, .max = kUint32Max, .zero_is_default = true, .larger_is_max = true});
  visit("snapshot-catchup-entries", &Config::snapshot_catchup_entries,
        Rule{.max = kUint32Max, .zero_is_default = true, .larger_is_max = true});
  visit("quota-backend-bytes", &Config::quota_bytes,
        Rule{.min = std::numeric_limits<std::int64_t>::min(), .zero_is_default = true});
  visit("max-request-bytes", &Config::max_request_bytes,
        Rule{.min = 1, .max = 1U << 30U, .larger_is_max = true});
  visit("max-txn-ops", &Config::max_txn_ops, Rule{.max = 1U << 20U, .larger_is_max = true});
  visit("max-client-connections", &Config::max_client_connections, Rule{.min = 1, .max = 1U << 24U});
  visit("max-connections-per-address", &Config::max_connections_per_address, Rule{.max = 1U << 24U});
  visit("max-concurrent-streams", &Config::max_concurrent_streams,
        Rule{.min = 1, .max = kUint32Max, .zero_is_default = true});
  visit("io-threads", &Config::io_threads, Rule{.max = 256});
  visit("self-signed-cert-validity", &Config::self_signed_cert_validity,
        Rule{.min = 1, .max = 100, .zero_is_default = true, .larger_is_max = true});
  visit("auth-token-ttl", &Config::auth_token_ttl,
        Rule{.max = 31536000, .zero_is_default = true, .larger_is_max = true});
  visit("bcrypt-cost", &Config::bcrypt_cost,
        Rule{.min = kBcryptCostMin, .max = kBcryptCostMax, .invalid_is_default = true});
}

template <class Field>
std::int64_t number_in(Field field) {
  constexpr auto kLargest = std::numeric_limits<std::int64_t>::max();
  if constexpr (std::is_integral_v<Field>) {
    return std::cmp_greater(field, kLargest) ? kLargest : static_cast<std::int64_t>(field);
  } else {
    return field.count();
  }
}

/// As in etcd, a duration of 0 or less leaves the default in effect.
void apply_duration_rules(Config& config, const Config& usual, ConfigReport& report) {
  const auto or_default = [&](auto field) {
    if (config.*field < std::chrono::milliseconds(1)) config.*field = usual.*field;
  };
  or_default(&Config::keepalive_interval);
  or_default(&Config::grpc_keepalive_timeout);
  or_default(&Config::watch_progress_interval);
  or_default(&Config::warning_unary_request_duration);
  config.watch_progress_interval = std::max(kWatchProgressMin, config.watch_progress_interval);
  config.grpc_keepalive_min_time = std::max(std::chrono::milliseconds(0), config.grpc_keepalive_min_time);
  if (config.election_timeout / 5 < config.heartbeat_interval) {
    report.refuse("election-timeout", "must be at least 5 times --heartbeat-interval (" +
                                          std::to_string(config.heartbeat_interval.count()) + ")");
  }
  if (config.jwt && config.jwt->ttl < std::chrono::seconds(1))
    report.refuse("auth-token", "must have a ttl of at least 1s, such as 10m");
}

/// A retention of 0 keeps all history.
void apply_retention_rule(AutoCompactionOptions& options, ConfigReport& report) {
  using enum AutoCompactionOptions::Mode;
  const std::int64_t retention = options.mode == kRevision ? options.revisions : options.period.count();
  if (retention == 0) options = {};
  if (retention < 0 && options.mode != kOff)
    report.refuse("auto-compaction-retention", "must not be negative");
}

}  // namespace

std::int64_t NumberRule::effective(std::int64_t given, std::int64_t usual) const {
  if ((given == 0 && zero_is_default) || (given >= 0 && invalid_is_default && !allows(given))) return usual;
  return larger_is_max ? std::min(given, max) : given;
}

std::string NumberRule::requirement() const {
  return "must be a whole number from " + std::to_string(min) + " to " + std::to_string(max);
}

NumberRule number_rule(std::string_view option) {
  NumberRule found;
  for_each_number([&](std::string_view name, auto /*field*/, const NumberRule& rule) {
    if (name == option) found = rule;
  });
  return found;
}

void apply_number_rules(Config& config, ConfigReport& report) {
  const Config usual{};
  for_each_number([&]<class Field>(const std::string& option, Field Config::* field, const NumberRule& rule) {
    const std::int64_t given = number_in(config.*field);
    std::int64_t value = rule.effective(given, number_in(usual.*field));
    // A program may ask for "no limit" with a huge number, and for "none" with -1.
    if (!config.uses_etcd_defaults)
      value = std::clamp(value, rule.min == 0 ? 0 : std::min(value, rule.max), rule.max);
    if (!rule.allows(value)) return report.refuse(option, rule.requirement());
    if (value != given && (given != 0 || !rule.zero_is_default))
      report.warn("--" + option + " is '" + std::to_string(given) + "'; kvd uses " + std::to_string(value) +
                  " instead");
    config.*field = static_cast<Field>(value);
  });
  apply_duration_rules(config, usual, report);
  apply_retention_rule(config.auto_compaction, report);
}

}  // namespace kv::member
