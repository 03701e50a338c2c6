// Records the first failure of a simulation.
#pragma once

#include <optional>
#include <string>
#include <utility>

namespace sim {

class Verdict {
 public:
  /// For the checks that assume a single history. They are suspended during a fork.
  void fail(std::string what) {
    if (!is_forked_) fail_in_any_case(std::move(what));
  }
  void fail_in_any_case(std::string what) {
    if (!failure_) failure_ = std::move(what);
  }
  /// An old copy or a clone of a member has broken a promise of that member, so there may be two histories.
  void fork() { is_forked_ = true; }
  void end_fork() { is_forked_ = false; }
  [[nodiscard]] bool is_forked() const { return is_forked_; }
  [[nodiscard]] bool failed() const { return failure_.has_value(); }
  [[nodiscard]] const std::string& failure() const { return *failure_; }

 private:
  std::optional<std::string> failure_;
  bool is_forked_ = false;
};

}  // namespace sim
