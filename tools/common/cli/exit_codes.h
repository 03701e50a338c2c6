// Exit codes of all programs of this project (EXIT STATUS in kvctl(1)). Codes from 64 to 78 are those of
// sysexits.h.
#pragma once

namespace tools {

enum ExitCode : int {
  kExitOk = 0,
  kExitNo = 1,            ///< the answer is no: nothing found, not healthy, or different
  kExitConflict = 2,      ///< a condition of a write was not met
  kExitUnknown = 3,       ///< a write was sent, and it is not known whether it was applied
  kExitUsage = 64,        ///< invalid options or arguments
  kExitData = 65,         ///< malformed input, or a damaged log or database
  kExitNoInput = 66,      ///< a file or directory does not exist
  kExitUnavailable = 69,  ///< no server could be reached; for a server: its address is in use
  kExitSoftware = 70,     ///< an internal error of this program
  kExitOs = 71,
  kExitCantCreate = 73,
  kExitIo = 74,
  kExitTemporary = 75,  ///< a temporary failure; a write was certainly not applied
  kExitProtocol = 76,   ///< the server does not support the API
  kExitNoPermission = 77,
  kExitConfig = 78,  ///< an invalid setting
  kExitLimit = 79,   ///< too large, out of space, or a compacted or future revision
  kExitLost = 122,   ///< a lock or a lease was lost, and the command that ran under it was killed
  kExitTimeout = 124,
  kExitCannotRun = 126,  ///< a command exists, but cannot be run
  kExitNotFound = 127,   ///< a command does not exist
};

}  // namespace tools
