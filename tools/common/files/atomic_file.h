// Writes a file atomically: it appears only when it is complete.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "tools/common/cli/outcome.h"
#include "tools/common/files/leftovers.h"

namespace tools {

/// Gives the open file `fd` the owner, mode and ACL of `path`, if that exists and is of the same type. Fails
/// with kExitCantCreate.
Outcome<void> copy_access(const std::string& path, int fd);

/// A regular file is written as `<path>.part`. finish() syncs it to disk and renames it; without finish(), it
/// is deleted, also if a signal ends the program. Only the user who runs the program can read the file, even
/// if it replaces one that others could read. If the path is a symbolic link, the link is kept and its target
/// is replaced.
///
/// Anything else is written to directly and never replaced: a pipe, a device, an open file that is given as
/// /dev/stdout or /dev/fd/N, and "-", which means standard output. Not thread-safe.
class AtomicFile {
 public:
  explicit AtomicFile(std::string path) : path_(std::move(path)) {}
  ~AtomicFile();
  AtomicFile(const AtomicFile&) = delete;
  AtomicFile& operator=(const AtomicFile&) = delete;

  /// Fails with kExitCantCreate, also for a terminal that would damage the data: one that translates line
  /// ends, or one that shows standard error too, unless the program `is_quiet` there.
  Outcome<void> open(bool is_quiet = false);
  /// write() and finish() fail with kExitIo.
  Outcome<void> write(std::string_view bytes);
  Outcome<void> finish();
  /// Called before finish(): the file gets the owner and mode of the one that it replaces.
  Outcome<void> keep_access() const { return is_stream() ? Outcome<void>() : copy_access(target_, fd_); }
  /// Makes finish() give a regular file another name in the same directory.
  void set_target(std::string path) { target_ = std::move(path); }

  /// Valid after open(). True if the data is written to something other than a regular file. This may be
  /// standard output, so nothing else should be printed there.
  [[nodiscard]] bool is_stream() const { return partial_.empty(); }

 private:
  Outcome<void> open_partial();

  const std::string path_;
  const std::string name_ = path_ == "-" ? "standard output" : path_;
  std::string target_;   // path_ after following symbolic links
  std::string partial_;  // empty if the data is written directly
  int fd_ = -1;
  UseLock lock_;  // owns the descriptor of a partial file
  std::optional<RemovedOnSignal> removal_;
};

}  // namespace tools
