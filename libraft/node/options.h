// The path by which programs include ReplicaOptions.
#pragma once

#include "libraft/replica/options.h"  // IWYU pragma: export
