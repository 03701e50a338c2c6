// What this process does when it has no free file descriptor. Thread-safe.
#pragma once

#include <string_view>

#include "libraft/export.h"

namespace raft {

/// By default, databases and clients wait for a descriptor, as a server gets some back when connections end.
/// A tool would wait in vain for those that it holds itself.
RAFT_EXPORT void set_waits_for_descriptors(bool waits);
RAFT_EXPORT bool waits_for_descriptors();

/// Records that a file of a database could not be opened for lack of descriptors.
void note_lack_of_descriptors();
RAFT_EXPORT bool has_lacked_descriptors();

/// Whether the text of an error contains that of EMFILE or ENFILE.
inline bool names_lack_of_descriptors(std::string_view error) {
  return error.contains("Too many open files");
}

/// Whether an error is a lack of descriptors that this process does not wait out.
inline bool is_final_lack_of_descriptors(std::string_view error) {
  return !waits_for_descriptors() && names_lack_of_descriptors(error);
}

}  // namespace raft
