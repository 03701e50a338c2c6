// Runs one scenario with one shortage, and prints the number of calls that needed the resource, and
// whether the scenario has run to its end during the shortage.
#include "tests/shortage/trial.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <filesystem>
#include <iostream>
#include <iterator>
#include <map>
#include <thread>

#include "libraft/base/check.h"
#include "libraft/base/descriptors.h"
#include "libraft/base/system_error.h"
#include "libraft/base/thread.h"
#include "tests/shortage/refusals.h"

namespace shortage {
namespace {

constexpr std::chrono::milliseconds kPauseMin{5};
constexpr std::chrono::milliseconds kPauseMax{100};

const std::map<std::string, Scenario (*)(const Trial&)> kScenarios{{"log", log_scenario},
                                                                   {"transport", transport_scenario},
                                                                   {"node", node_scenario},
                                                                   {"bootstrap", bootstrap_scenario},
                                                                   {"growth", growth_scenario},
                                                                   {"client", client_scenario},
                                                                   {"embed", embed_scenario},
                                                                   {"restart", restart_scenario},
                                                                   {"recovery", recovery_scenario},
                                                                   {"member", member_scenario},
                                                                   {"driver", driver_scenario},
                                                                   {"transfer", transfer_scenario},
                                                                   {"lost_disk", lost_disk_scenario},
                                                                   {"server", server_scenario},
                                                                   {"login", login_scenario},
                                                                   {"join", join_scenario}};
const std::map<std::string, Resource> kResources{
    {"descriptors", Resource::kDescriptors}, {"threads", Resource::kThreads}, {"space", Resource::kSpace}};

long entries_in(const char* directory) {
  return std::distance(std::filesystem::directory_iterator(directory), {});
}

/// Returns the previous limit.
rlim_t set_limit(int resource, rlim_t value) {
  rlimit limit{};
  RAFT_CHECK(::getrlimit(resource, &limit) == 0);
  const rlimit changed{.rlim_cur = value, .rlim_max = limit.rlim_max};
  RAFT_CHECK(::setrlimit(resource, &changed) == 0);
  return limit.rlim_cur;
}

/// Returns the function that ends the shortage.
std::function<void()> begin_shortage(Resource resource, const std::string& mode, long number) {
  if (mode != "limit") {
    refuse(resource, number, mode == "once" ? number : LONG_MAX);
    return [] { refuse(Resource::kNone, 0, 0); };
  }
  if (resource == Resource::kThreads) {
    const auto limit = static_cast<rlim_t>(entries_in("/proc/self/task") + number - 1);
    return [before = set_limit(RLIMIT_NPROC, limit)] { set_limit(RLIMIT_NPROC, before); };
  }
  set_limit(RLIMIT_NOFILE, 1024);
  std::vector<int> files;
  for (int file = 0; (file = ::open("/dev/null", O_RDONLY)) >= 0;) files.push_back(file);
  for (long spare = 1; spare < number; ++spare) {
    ::close(files.front());
    files.erase(files.begin());
  }
  return [files] {
    for (const int file : files) ::close(file);
  };
}

/// Other codes would make an operator repair data or change settings.
bool is_honest(raft::ErrorCode code) {
  using enum raft::ErrorCode;
  return code == kUnavailable || code == kTimeout || code == kIo || code == kNoSpace;
}

/// Programs decide by the cause, so no error may lose it while it keeps the words for it.
bool has_its_cause(const raft::Error& error) {
  const bool names_one = error.what.contains(raft::kNoThread) || error.what.contains(raft::kNoDescriptorText);
  return !names_one || raft::is_shortage(error.cause);
}

bool report(const char* when, const raft::Result<void>& result) {
  if (!result)
    std::cerr << when << ": " << name(result.error().code) << ": " << result.error().text() << '\n';
  return result.has_value();
}

bool run(Trial trial, const std::string& name, Resource resource, const std::string& mode, long number) {
  raft::set_descriptor_wait(std::chrono::milliseconds(mode == "waiting" ? 3600000 : 30));
  const long descriptors = entries_in("/proc/self/fd");
  Scenario scenario = kScenarios.at(name)(trial);
  trial.is_short = number > 0;
  trial.refuses_once = mode == "once";
  const auto end_shortage = begin_shortage(resource, mode, number);
  const auto during = scenario();
  std::cout << counted_calls() << ' ' << during.has_value() << std::endl;
  end_shortage();
  trial.is_short = false;
  if (!report("during the shortage", during) &&
      (number == 0 || !is_honest(during.error().code) || !has_its_cause(during.error())))
    return false;
  if (!report("afterwards", scenario())) return false;
  scenario = nullptr;
  return report("descriptors have leaked",
                await(trial, [&] { return entries_in("/proc/self/fd") <= descriptors; }));
}

}  // namespace

raft::Result<void> await(const Trial& trial, const std::function<bool()>& condition) {
  const auto began = std::chrono::steady_clock::now();
  auto limit = began + trial.timeout();
  while (!condition()) {
    std::this_thread::sleep_for(std::clamp<std::chrono::nanoseconds>(
        (std::chrono::steady_clock::now() - began) / 2, kPauseMin, kPauseMax));
    const auto now = std::chrono::steady_clock::now();
    if (is_refusal_ahead() && now < began + Trial().timeout()) limit = now + trial.timeout();
    if (now > limit) return raft::fail(raft::ErrorCode::kTimeout, "", "timed out");
  }
  return {};
}

raft::Result<void> repeatable(const Trial& trial, const Scenario& step) {
  const auto is_refused = [](const raft::Result<void>& result) {
    return !result && is_honest(result.error().code) && raft::is_shortage(result.error().cause);
  };
  auto result = step();
  if (!trial.refuses_once || !is_refused(result)) return result;
  result = step();
  RAFT_CHECK(!is_refused(result));
  return result;
}

}  // namespace shortage

int main(int argc, char** argv) {
  if (argc != 12) {
    std::cerr << "usage: shortage_trial SCENARIO RESOURCE MODE NUMBER DIRECTORY CERTIFICATES SERVER "
                 "TIMEOUT_MS PORT "
                 "PORT PORT\n";
    return 2;
  }
  shortage::Trial trial{.directory = argv[5],
                        .certificates = argv[6],
                        .server = argv[7],
                        .short_timeout = std::chrono::milliseconds(std::stol(argv[8]))};
  for (int i = 9; i < argc; ++i) trial.ports.push_back(static_cast<std::uint16_t>(std::stoi(argv[i])));
  return shortage::run(trial, argv[1], shortage::kResources.at(argv[2]), argv[3], std::stol(argv[4])) ? 0 : 1;
}
