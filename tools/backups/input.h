// The interface of all sources of snapshots.
#pragma once

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>

#include "libraft/base/error.h"
#include "libraft/node/snapshot.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/text.h"

namespace tools {

/// How many bytes to read at once.
inline constexpr std::size_t kReadBytes = 1U << 20U;

/// Thread: any.
inline void print_warning(const std::string& text) {
  std::fprintf(stderr, "%s: warning: %s\n", program_invocation_short_name, text.c_str());
}

/// The bytes of a snapshot, from beginning to end.
class Input {
 public:
  explicit Input(std::string name) : name_(std::move(name)) {}
  virtual ~Input() = default;

  /// Returns the next bytes, at most `bytes_max`, or an empty string at the end.
  [[nodiscard]] virtual Outcome<std::string> read(std::size_t bytes_max) = 0;
  /// Returns the total size for a progress line, or 0 if it is not known.
  [[nodiscard]] virtual std::uint64_t bytes_total() const { return 0; }
  /// Continues at the beginning, with the same bytes. Fails with kExitUsage if they can only be read once.
  [[nodiscard]] virtual Outcome<void> rewind() {
    return refuse_usage(name() + ": can only be read once, and this command reads it twice; specify a file");
  }
  /// Checks what read() does not read. Called after the end.
  [[nodiscard]] virtual Outcome<void> verify_rest() { return {}; }
  /// Returns the name of the input in messages.
  [[nodiscard]] const std::string& name() const { return name_; }

 private:
  const std::string name_;
};

/// Returns the failure for an error in the content of a snapshot. If it is damaged, the message says how to
/// save the rest.
inline Failure damage_in(const std::string& path, const raft::Error& error) {
  Failure failure = failure_of(error);
  if (error.code == raft::ErrorCode::kCorruption)
    failure.text += "; to save what is readable, run: kvsnap salvage " + shell_word(path) + " NEW-FILE";
  return failure;
}

/// Returns the failure for an error in the content of `input`, with its name.
inline Failure failure_in(const Input& input, const raft::Error& error) {
  Failure failure = damage_in(input.name(), error);
  failure.text = input.name() + ": " + failure.text;
  return failure;
}

}  // namespace tools
