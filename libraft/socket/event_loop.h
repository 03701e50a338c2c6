// Prepares an event loop of Asio for sockets and timers.
#pragma once

#include <boost/asio/io_context.hpp>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

/// Opens the file descriptors that `io` itself needs. Otherwise the constructor of its first socket or timer
/// does so, and throws if there are none. Fails with kUnavailable, and can then be called again.
RAFT_EXPORT Result<void> open_event_loop(boost::asio::io_context& io);

}  // namespace raft
