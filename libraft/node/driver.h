// The path by which programs include Driver.
#pragma once

#include "libraft/replica/driver.h"  // IWYU pragma: export
