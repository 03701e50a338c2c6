// For commands that go on while the cluster is unavailable.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "libkv/client/error_class.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Paces the attempts of a command, and tells the user why they fail. Used by one thread.
class Retries {
 public:
  /// `command` begins each notice.
  Retries(const Context& context, std::string command) : context_(context), command_(std::move(command)) {}

  /// Call it after a failed attempt. Prints a notice unless the last one was about the same kind of error.
  void pause(const Error& error, const Until& until = {}) {
    if (until.is_over()) return;
    if (std::exchange(reported_, error.code) != error.code)
      context_.notify(command_ + ": trying again: " + printable_text(error.text));
    pause_for(error.is_temporary() ? kPause : kPauseAfterRefusal, until);
  }

  /// Repeats `request` until it succeeds, fails for good, or `until` is over.
  auto persist(const auto& request, const Until& until = {}) {
    for (;;) {
      auto result = request();
      if (result) reported_.reset();
      if (result || !is_outage(result.error()) || until.is_over()) return result;
      pause(result.error(), until);
    }
  }

 private:
  static constexpr std::chrono::milliseconds kPause{200};
  static constexpr std::chrono::milliseconds kPauseAfterRefusal{2000};

  const Context& context_;
  const std::string command_;
  std::optional<ErrorCode> reported_;
};

}  // namespace tools::kvctl
