// The valid values of the numbers and durations in a configuration.
#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

#include "libkv/member/config.h"
#include "libkv/member/settings/report.h"

namespace kv::member {

/// Where etcd accepts a value that a member cannot use, the rule says which one takes its place.
struct KV_EXPORT NumberRule {
  /// Returns the value to use for `given`. `usual` is the default.
  [[nodiscard]] std::int64_t effective(std::int64_t given, std::int64_t usual) const;
  [[nodiscard]] bool allows(std::int64_t value) const { return value >= min && value <= max; }
  /// For example "must be a whole number from 1 to 100".
  [[nodiscard]] std::string requirement() const;

  std::int64_t min = 0;
  std::int64_t max = std::numeric_limits<std::int64_t>::max();
  bool zero_is_default = false;
  bool larger_is_max = false;
  bool invalid_is_default = false;  ///< except for negative numbers
};

/// Returns the rule of an option. A parser needs it for numbers that do not fit into their field.
KV_EXPORT NumberRule number_rule(std::string_view option);

void apply_number_rules(Config& config, ConfigReport& report);

}  // namespace kv::member
