#include "tools/kvctl/cluster/wait_loop.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "tools/common/output/units.h"

namespace tools::kvctl {
namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

constexpr milliseconds kCheckInterval{200};
/// Time limit for one check, so that the next check can use another endpoint.
constexpr milliseconds kCheckTimeout{2000};
/// Time after which the user learns what the command is waiting for.
constexpr milliseconds kNoticeDelay{5000};

}  // namespace

Outcome<ExitCode> wait_until(Context& context, const ConditionCheck& check) {
  const milliseconds limit = context.settings.timeout;
  const auto began = Clock::now();
  std::string notice;
  for (;;) {
    const auto waited = std::chrono::duration_cast<milliseconds>(Clock::now() - began);
    Settings settings = context.settings;
    settings.timeout =
        limit.count() == 0 ? kCheckTimeout : std::clamp(limit - waited, milliseconds(1), kCheckTimeout);
    Client client(context.client, settings);
    auto missing = check(client);
    const ExitCode exit = missing ? kExitTemporary : missing.error().exit;
    if (exit != kExitUnavailable && exit != kExitTemporary && exit != kExitTimeout)
      return refuse(std::move(missing.error()));
    if (missing && !*missing) return kExitOk;
    const std::string& reason = missing ? **missing : missing.error().text;
    if (limit.count() != 0 && Clock::now() - began + kCheckInterval >= limit) {
      return refuse(kExitTimeout, "timed out after " + format_duration(limit) + ": " + reason);
    }
    if (Clock::now() - began >= kNoticeDelay && notice != reason) {
      context.notify("waiting: " + reason);
      notice = reason;
    }
    std::this_thread::sleep_for(kCheckInterval);
  }
}

}  // namespace tools::kvctl
