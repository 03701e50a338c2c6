// The path by which programs include SnapshotSource and SnapshotSink.
#pragma once

#include "libraft/core/snapshot.h"  // IWYU pragma: export
