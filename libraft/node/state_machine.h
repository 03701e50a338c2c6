// The path by which programs include StateMachine.
#pragma once

#include "libraft/replica/state_machine.h"  // IWYU pragma: export
