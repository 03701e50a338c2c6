// What is wrong with a configuration, in terms of the options of kvd(8).
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kv::member {

struct ConfigError {
  std::string option;        ///< without dashes
  std::string what;          ///< completes a sentence that begins with the option: "must be ..."
  bool is_complete = false;  ///< the value of the option would add nothing to `what`
};

struct ConfigReport {
  void refuse(std::string_view option, std::string what) {
    errors.push_back({std::string(option), std::move(what)});
  }
  void refuse_first_start(std::string_view option, std::string what) {
    first_start_errors.push_back({std::string(option), std::move(what)});
  }
  void warn(std::string warning) { warnings.push_back(std::move(warning)); }

  std::vector<ConfigError> errors;
  /// Errors in options that only the first start uses; see is_first_start().
  std::vector<ConfigError> first_start_errors;
  std::vector<std::string> warnings;
};

}  // namespace kv::member
