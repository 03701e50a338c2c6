// The settings of mimalloc, which kvd uses unless it is built with a sanitizer.
#pragma once

#include <cstdlib>

#ifndef KVD_SANITIZED
#include <mimalloc.h>
#endif

namespace tools::kvd {

/// Free memory goes back to the kernel after a second instead of a few milliseconds. LevelDB frees a write
/// buffer as a whole and fills the next one at once, which would otherwise cause a fault for each page.
inline void tune_allocator() {
#ifndef KVD_SANITIZED
  if (std::getenv("MIMALLOC_PURGE_DELAY") != nullptr || std::getenv("MIMALLOC_DECOMMIT_DELAY") != nullptr)
    return;
#if MI_MALLOC_VERSION >= 212
  mi_option_set(mi_option_purge_delay, 1000);
  mi_option_set(mi_option_arena_purge_mult, 1);
#else
  mi_option_set(mi_option_decommit_delay, 1000);
#endif
#endif
}

}  // namespace tools::kvd
