#include "tools/kvctl/keys/past_state.h"

#include "libkv/api/proto/history.pb.h"
#include "tools/common/output/timestamp.h"

namespace tools::kvctl {
namespace {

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
  if (!found) return refuse(std::move(found.error()));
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

}  // namespace

Outcome<PastState> past_state(Client& client, const ParsedOptions& options, std::string_view revision,
                              std::string_view time) {
  if (!options.is_set(time)) return PastState{.revision = options.number(revision)};
  if (options.is_set(revision)) {
    return refuse_usage("--" + std::string(revision) + " and --" + std::string(time) +
                        " cannot be used together");
  }
  return find_state(client, options.text(time), options.text("consistency") == "s",
                    "use --" + std::string(revision));
}

}  // namespace tools::kvctl
