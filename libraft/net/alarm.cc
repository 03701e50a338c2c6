#include "libraft/net/alarm.h"

#include <sys/timerfd.h>

#include <algorithm>
#include <boost/system/system_error.hpp>
#include <cerrno>

#include "libraft/base/check.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/system_error.h"

namespace raft {

Result<std::unique_ptr<Alarm>> Alarm::open(boost::asio::io_context& io) {
  auto alarm = std::make_unique<Alarm>(io);
  Descriptor timer(::timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC));
  if (!timer) return fail(socket_error("event loop", {errno, std::generic_category()}));
  try {
    alarm->timer_.assign(*timer);
  } catch (const boost::system::system_error& error) {
    return fail(socket_error("event loop", error.code()));
  }
  alarm->descriptor_ = timer.release();
  alarm->await_expiry();
  return alarm;
}

void Alarm::set(std::chrono::steady_clock::time_point when) const {
  // Relative, because programs such as faketime shift the clock. Zero would stop the timer.
  const auto delay = std::max<std::chrono::nanoseconds>(when - std::chrono::steady_clock::now(),
                                                        std::chrono::nanoseconds(1));
  const auto seconds = std::chrono::floor<std::chrono::seconds>(delay);
  const itimerspec once{.it_interval = {},
                        .it_value = {.tv_sec = seconds.count(), .tv_nsec = (delay - seconds).count()}};
  RAFT_CHECK(::timerfd_settime(descriptor_, 0, &once, nullptr) == 0);
}

void Alarm::await_expiry() {
  timer_.async_read_some(boost::asio::buffer(&expiries_, sizeof expiries_),
                         [this](const boost::system::error_code& error, std::size_t /*count*/) {
                           if (!error) await_expiry();
                         });
}

}  // namespace raft
