#include "libraft/socket/event_loop.h"

#include <boost/asio/steady_timer.hpp>
#include <boost/system/system_error.hpp>

namespace raft {

Result<void> open_event_loop(boost::asio::io_context& io) try {
  const boost::asio::steady_timer first(io);
  return {};
} catch (const boost::system::system_error& error) {
  return fail(ErrorCode::kUnavailable, "event loop", error.code().message());
}

}  // namespace raft
