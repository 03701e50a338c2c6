#include "tools/kvctl/keys/history.h"

#include <algorithm>

#include "libkv/api/proto/history.pb.h"
#include "libraft/base/format.h"
#include "libraft/base/units.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {
namespace {

/// The time without events after which the server is asked whether there are more. Older versions of etcd
/// answer ahead of their events, which they look for every 100 ms. kvd answers after its events, so it is
/// asked at once as well.
constexpr std::chrono::milliseconds kReplayPause{250};
/// A server may search a long history for this time, or for --timeout, without finding an event.
constexpr std::chrono::milliseconds kReplaySilenceMin{30'000};

/// Normal difference between the clocks of two machines, in milliseconds.
constexpr std::int64_t kNormalClockDifference = 10'000;

/// `advice` says how to select the state otherwise.
Outcome<PastState> find_state(Client& client, const std::string& text, bool serializable,
                              const std::string& advice) {
  const std::uint64_t now = raft::wall_clock_now();
  TRY_ASSIGN(const std::uint64_t time, parse_timestamp(text, now));
  kvd::RevisionAtRequest request;
  request.set_time(static_cast<std::int64_t>(time));
  request.set_serializable(serializable);
  auto found = client.call(request);
  if (!found && found.error().code == ErrorCode::kProtocol) {
    return refuse(kExitProtocol, "only kvd can find the state of a certain time; with this server, " +
                                     advice + " (" + found.error().text + ")");
  }
  if (!found) return refuse(found.error());
  const std::string wanted = "the state of " + format_timestamp(time);
  const std::string next = format_timestamp(static_cast<std::uint64_t>(found->next_time()));
  if (found->next_time() > static_cast<std::int64_t>(now) + kNormalClockDifference) {
    return refuse(kExitLimit, wanted + " cannot be found, because the next change is dated " + next +
                                  ": the clock of a server was wrong; " + advice);
  }
  if (found->revision() > 0) {
    return PastState{.revision = found->revision(), .time = static_cast<std::uint64_t>(found->time())};
  }
  if (found->next_time() > 0) {
    return refuse(kExitLimit, wanted + " is not available: the oldest one is that of " + next +
                                  "; for earlier ones, read a backup with kvsnap");
  }
  return refuse(kExitLimit,
                wanted + " cannot be found, because the times of the changes are not known; " + advice);
}

bool is_kvd(Client& client, SteadyTime deadline) {
  kvd::RevisionAtRequest request;
  request.set_serializable(true);
  request.add_revisions(0);
  return client.call(request, {deadline}).has_value();
}

}  // namespace

Outcome<std::int64_t> oldest_revision(Client& client, const std::string& key, std::int64_t latest) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_count_only(true);
  std::int64_t first = 1;
  while (first < latest) {
    request.set_revision(first == 1 ? 1 : first + (latest - first) / 2);
    const auto found = client.call(request);
    if (found) {
      latest = request.revision();
    } else if (found.error().code == ErrorCode::kCompacted) {
      first = request.revision() + 1;
    } else {
      return refuse(found.error());
    }
  }
  return latest;
}

Outcome<void> replay_history(Client& client, const WatchOptions& watch, std::int64_t last,
                             const std::function<void(const mvccpb::Event&)>& visit, SteadyTime deadline) {
  if (watch.revision > last) return {};
  WatchOptions options = watch;
  options.progress = true;  // a member that has answered below `last` reports its next revisions
  Watcher watcher(client, std::move(options));
  TRY(watcher.open({deadline}));
  if (is_kvd(client, deadline)) watcher.request_progress();
  const std::chrono::milliseconds silence_max = std::max(client.settings().timeout, kReplaySilenceMin);
  SteadyTime heard = SteadyTime::clock::now();
  while (watcher.next_revision() <= last && SteadyTime::clock::now() < deadline) {
    TRY_ASSIGN(const auto response, watcher.next({SteadyTime::clock::now() + kReplayPause}));
    if (!response && SteadyTime::clock::now() - heard > silence_max)
      return refuse(kExitTimeout,
                    "the server has sent nothing of the history for " + raft::format_duration(silence_max));
    if (!response) {
      watcher.request_progress();
      continue;
    }
    heard = SteadyTime::clock::now();
    for (const auto& event : response->events()) {
      if (event.kv().mod_revision() <= last) visit(event);
    }
  }
  return {};
}

std::vector<std::uint64_t> times_of_revisions(Client& client, std::span<const std::int64_t> revisions) {
  std::vector<std::uint64_t> times;
  while (times.size() < revisions.size()) {
    kvd::RevisionAtRequest request;
    for (const std::int64_t revision : revisions.subspan(times.size())) request.add_revisions(revision);
    const auto found = client.call(request);
    if (!found || found->times().empty()) break;
    for (const std::int64_t time : found->times()) times.push_back(static_cast<std::uint64_t>(time));
  }
  times.resize(revisions.size());
  return times;
}

Outcome<PastState> past_state(Client& client, const ParsedOptions& options, std::string_view revision,
                              std::string_view time) {
  if (!options.is_set(time)) return PastState{.revision = options.number(revision)};
  if (options.is_set(revision)) {
    return refuse_usage("--" + std::string(revision) + " and --" + std::string(time) +
                        " cannot be used together");
  }
  // Without quotes, the second word of a time becomes an argument, such as the end of a range.
  for (const std::string& argument : options.arguments()) {
    const std::string longer = raft::formatted("{} {}", options.text(time), argument);
    if (options.arguments().size() > 1 && !argument.empty() && parse_timestamp(longer))
      return refuse_usage(raft::formatted("a time with spaces needs quotes: --{} \"{}\"", time, longer));
  }
  return find_state(client, options.text(time), options.text("consistency") == "s",
                    "use --" + std::string(revision));
}

}  // namespace tools::kvctl
