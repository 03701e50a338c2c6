// A pause that can be cancelled.
#pragma once

#include <condition_variable>
#include <mutex>

#include "libkv/client/settings.h"

namespace kv::client {

/// Sleeps for `time`, or as long as `until` permits.
inline void pause_for(SteadyTime::duration time, const Until& until) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  const SteadyTime end = std::min(until.deadline, std::chrono::steady_clock::now() + time);
  std::condition_variable_any().wait_until(lock, until.stop, end, [] { return false; });
}

/// For connections that Client does not make. Call it when no endpoint could be reached since `began`, with
/// the reasons in `faults`. Returns whether to try again (see Settings::waits_for_servers), and then pauses
/// first.
KV_EXPORT bool await_restart(const Settings& settings, SteadyTime began, std::string_view faults,
                             const Until& until = {});

}  // namespace kv::client
