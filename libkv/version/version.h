// Which build of kvd this is.
#pragma once

#include "libkv/export.h"

namespace kv {

/// The version of the release, like "1.2.0".
KV_EXPORT const char* build_version();
/// The abbreviated commit from which this was built, or "unknown" if the sources do not tell.
KV_EXPORT const char* build_commit();

}  // namespace kv
