#include "tools/kvd/etcd_exit.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/url.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/text.h"
#include "tools/common/process/descriptors.h"
#include "tools/kvd/options.h"

namespace tools::kvd {
namespace {

constexpr auto kCrashSignals = std::to_array<std::pair<int, std::string_view>>({
    {SIGABRT, "kvd: ended by SIGABRT\n"},
    {SIGBUS, "kvd: ended by SIGBUS\n"},
    {SIGFPE, "kvd: ended by SIGFPE\n"},
    {SIGILL, "kvd: ended by SIGILL\n"},
    {SIGQUIT, "kvd: ended by SIGQUIT\n"},
    {SIGSEGV, "kvd: ended by SIGSEGV\n"},
});

void exit_after_crash(int number) {
  for (const auto& [one, line] : kCrashSignals) {
    if (one == number && ::write(STDERR_FILENO, line.data(), line.size()) < 0) break;
  }
  std::_Exit(kEtcdExitAbort);
}

/// `value` is a result of with_plain_values().
bool has_type_of(const OptionSpec& option, const std::string& value) {
  if (option.support != Support::kSupported) return true;
  if (option.kind == ValueKind::kSwitch) return value == "true" || value == "false";
  if (option.kind == ValueKind::kCount || option.kind == ValueKind::kNumber)
    return parse_integer(value).has_value();
  if (option.kind == ValueKind::kDuration) return value == "0" || parse_duration_with_unit(value).has_value();
  return !option.name.ends_with("-urls") || value.empty() ||
         raft::parse_urls(value, raft::UrlUse::kClients).has_value();
}

}  // namespace

int etcd_exit_code(int code) {
  if (code <= kEtcdExitAbort) return code;
  return code == kExitUsage ? kEtcdExitAbort : kEtcdExitFailure;
}

bool has_malformed_option(const Settings& settings) {
  std::vector<std::string> reported_elsewhere;
  return std::ranges::any_of(with_plain_values(settings, reported_elsewhere), [](const auto& entry) {
    const auto& [name, setting] = entry;
    return setting.origin.starts_with("--") && !has_type_of(*option_tables().find(name), setting.value);
  });
}

void crash_as_etcd() {
  exit_on_lack_of_threads(kEtcdExitAbort);
  for (const auto& crash : kCrashSignals) {
    // The handler of a sanitizer stays, because it reports more.
    struct sigaction present{};
    if (::sigaction(crash.first, nullptr, &present) == 0 && (present.sa_flags & SA_SIGINFO) == 0)
      std::signal(crash.first, exit_after_crash);
  }
}

}  // namespace tools::kvd
