#include "libraft/socket/event_loop.h"

#include <boost/asio/steady_timer.hpp>
#include <boost/system/system_error.hpp>

#include "libraft/base/system_error.h"

namespace raft {

Result<void> open_event_loop(boost::asio::io_context& io) try {
  const boost::asio::steady_timer first(io);
  return {};
} catch (const boost::system::system_error& error) {
  return fail(socket_error("event loop", error.code()));
}

}  // namespace raft
