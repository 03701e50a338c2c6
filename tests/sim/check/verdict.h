// Records the first failure of a simulation.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

namespace sim {

class Verdict {
 public:
  void fail(std::string what) {
    if (observe_) return observe_(what);
    if (!failure_) failure_ = std::move(what);
  }
  /// From now on, failures are only passed to `observer`. For losses that Raft cannot prevent.
  void only_observe(std::function<void(const std::string&)> observer) { observe_ = std::move(observer); }
  [[nodiscard]] bool failed() const { return failure_.has_value(); }
  [[nodiscard]] const std::string& failure() const { return *failure_; }

 private:
  std::optional<std::string> failure_;
  std::function<void(const std::string&)> observe_;
};

}  // namespace sim
