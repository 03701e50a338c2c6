// Lets nghttp2 allocate memory from the block cache. Needs nghttp2's header.
#pragma once

#include <nghttp2/nghttp2.h>

namespace kv::rpc {

/// The allocator to pass to nghttp2_session_*_new3. Valid until the process ends.
nghttp2_mem* h2_memory();

}  // namespace kv::rpc
