// Loads shared libraries that a process needs only for some of its work.
#pragma once

#include <dlfcn.h>

#include <string>

#include "libraft/base/result.h"

namespace raft {

/// Returns the C function `name` of `library`, which is searched like the dependencies of the caller, and
/// stays loaded. Errors: kUnavailable, with the message of the dynamic linker.
template <typename Function>
Result<Function*> load_function(const char* library, const char* name) {
  void* const handle =
      ::dlopen(library, RTLD_LAZY);  // as at the start: each library decides when it is bound
  void* const function = handle == nullptr ? nullptr : ::dlsym(handle, name);
  if (function != nullptr) return reinterpret_cast<Function*>(function);
  const char* const reason = ::dlerror();
  return fail(ErrorCode::kUnavailable, "",
              std::string("cannot load a library of kvd: ") + (reason == nullptr ? library : reason));
}

}  // namespace raft
