// Reads the files of a directory as keys.
#pragma once

#include <cstddef>
#include <set>
#include <string>

#include "tools/common/keys/key_diff.h"

namespace tools::kvctl {

/// The most that apply reads from one file, and writes in all. Servers accept far less by default.
inline constexpr std::size_t kApplyBytesMax = 256U << 20U;

struct DirectoryOptions {
  bool hidden = false;        ///< also read names that begin with a dot
  bool follow_links = false;  ///< also follow links that lead out of the directory, or into .git
};

/// What apply is to write.
struct SourceKeys {
  KeySequence keys;  ///< without a prefix
  bool is_empty = true;
  std::set<std::string> skipped;  ///< files, directories and keys that the source has, but leaves out
};

/// Lists the files, which are read as the sequence advances. Fails with kExitNoInput if something cannot be
/// read, or a link must not be followed. The sequence also fails with kExitLimit for a file that is too
/// large, and at its end with kExitTemporary if the directory has got a new version meanwhile (layout.h).
Outcome<SourceKeys> read_key_directory(const std::string& directory, DirectoryOptions options);

}  // namespace tools::kvctl
