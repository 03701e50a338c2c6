// wait quorum, leader, member and key: wait for a condition, or until --timeout has passed.
#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <thread>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/wait_limit.h"

namespace tools::kvctl {
namespace {

using std::chrono::milliseconds;

/// Succeeds if the condition is met. A failure ends the wait, unless it is temporary.
using ConditionCheck = std::function<Outcome<void>(Client& client)>;

std::unexpected<Failure> not_yet(std::string reason) {
  return refuse(kExitTemporary, std::move(reason));
}

/// The option --timeout of commands that wait. By default, they have no time limit.
constexpr OptionSpec kWaitTimeout =
    duration_option("timeout", "exit with code 124 after this time; 0: never", "0s");

using Clock = std::chrono::steady_clock;

constexpr milliseconds kCheckInterval{200};
/// Time limit for one check, so that the user learns why it fails. A large value can take much longer.
constexpr milliseconds kCheckTimeout{5000};
constexpr milliseconds kKeyCheckTimeout{60000};
/// Time after which the user learns what the command is waiting for.
constexpr milliseconds kNoticeDelay{5000};

/// Repeats the check until the condition is met, for at most --timeout (0: no limit). Fails with
/// kExitTimeout; the text says why the condition is not met. After some seconds, a notice says the same, and
/// again when the reason changes.
Outcome<ExitCode> wait_until(Context& context, const ConditionCheck& check,
                             milliseconds check_timeout = kCheckTimeout) {
  const milliseconds limit = wait_limit(context.options).value_or(milliseconds(0));
  const auto began = Clock::now();
  std::string reason;
  std::string notice;
  for (;;) {
    const auto waited = std::chrono::duration_cast<milliseconds>(Clock::now() - began);
    Settings settings = context.settings;
    // Each endpoint that is down may use up the time for connecting.
    settings.timeout = check_timeout + settings.dial_timeout * (std::ssize(settings.endpoints) - 1);
    if (limit.count() != 0) settings.timeout = std::clamp(limit - waited, milliseconds(1), settings.timeout);
    settings.waits_for_servers = false;
    Client client(context.client, settings);
    const auto met = check(client);
    if (met) return kExitOk;
    const ExitCode exit = met.error().exit;
    if (exit != kExitUnavailable && exit != kExitTemporary && exit != kExitTimeout)
      return refuse(met.error());
    // A check that the time limit has cut short says less than the one before it.
    if (reason.empty() || limit.count() == 0 || Clock::now() - began < limit) reason = met.error().text;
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

constexpr std::array kTimeoutOption = {kWaitTimeout};

/// A linearizable request succeeds only if there is a quorum.
Outcome<ExitCode> run_quorum(Context& context) {
  return wait_until(context, [](Client& client) -> Outcome<void> {
    TRY(current_members(client));
    return {};
  });
}

Outcome<ExitCode> run_leader(Context& context) {
  return wait_until(context, [](Client& client) -> Outcome<void> {
    TRY_ASSIGN(const auto answer, client.call(etcdserverpb::StatusRequest()));
    if (answer.leader() == 0) return not_yet("the cluster has no leader");
    return {};
  });
}

/// Asks at the member's first client URL. If it does not respond there, its other URLs and the given
/// endpoints may still lead to it.
Outcome<etcdserverpb::StatusResponse> status_of_member(const Client& client,
                                                       const etcdserverpb::Member& member) {
  using Status = Result<etcdserverpb::StatusResponse>;
  if (member.clienturls().empty()) return not_yet("the member has not started");
  TRY_ASSIGN(const Endpoint first, parse_endpoint(member.clienturls(0)));
  const Status status = client.at(first).call(etcdserverpb::StatusRequest());
  if (status && status->header().member_id() == member.id()) return *status;
  std::vector<Endpoint> others = client.settings().endpoints;
  for (int i = 1; i < member.clienturls_size(); ++i) {
    if (const auto endpoint = parse_endpoint(member.clienturls(i))) others.push_back(*endpoint);
  }
  const auto ask = [](Client& one, const Endpoint&) { return one.call(etcdserverpb::StatusRequest()); };
  for (const Status& other : query_all<Status>(without_waiting(client), others, ask)) {
    if (other && other->header().member_id() == member.id()) return *other;
  }
  if (status) return not_yet(first.text + ": " + wrong_member(member, status->header().member_id()).text);
  Failure failure = refuse(status.error()).error();
  failure.text += "; if the member runs at another address, add that to --endpoints";
  return refuse(std::move(failure));
}

/// Checks whether the member has applied all entries that were committed when the check started.
Outcome<void> check_synced(Client& client, const etcdserverpb::Member& member) {
  TRY_ASSIGN(const auto cluster_status, client.call(etcdserverpb::StatusRequest()));
  TRY_ASSIGN(const auto member_status, status_of_member(client, member));
  if (member_status.leader() == 0) return not_yet("the member has no leader");
  if (member_status.raftappliedindex() < cluster_status.raftindex()) {
    return not_yet("the member has applied " + std::to_string(member_status.raftappliedindex()) + " of " +
                   std::to_string(cluster_status.raftindex()) + " entries");
  }
  return {};
}

/// A member publishes its name when it starts. Until then, the name may be that of a member that was added
/// but has not started.
bool may_be_named_later(const etcdserverpb::MemberListResponse& members) {
  return std::ranges::any_of(members.members(), [](const auto& member) { return member.name().empty(); });
}

/// If a member is being replaced by one of the same name, the name means the new one.
void omit_replaced_namesake(etcdserverpb::MemberListResponse& all, const std::string& name) {
  auto& members = *all.mutable_members();
  const auto successor = std::ranges::find_if(
      members, [&name](const auto& member) { return member.name() == name && member.replaces() != 0; });
  if (successor == members.end()) return;
  const auto replaced = std::ranges::find(members, successor->replaces(), &etcdserverpb::Member::id);
  if (replaced != members.end()) members.erase(replaced);
}

/// `wanted` is a name or an ID, as for find_member. For a member that is to go, it is replaced with the ID,
/// because another member may have the same name later.
Outcome<void> check_member(Client& client, std::string& wanted, const std::string& condition) {
  TRY_ASSIGN(auto all, current_members(client));
  if (condition != "gone") omit_replaced_namesake(all, wanted);
  const auto found = find_member(all, wanted);
  if (!found) {
    const bool missing = found.error().exit == kExitNo;
    if (missing && condition == "gone") return {};
    if (missing && may_be_named_later(all)) return not_yet(found.error().text);
    return refuse(found.error());
  }
  if (condition == "gone") {
    wanted = id_text(found->id());
    return not_yet("the member has not been removed");
  }
  // Until its successor has started, nobody knows whether that has the same name.
  const auto successor = std::ranges::find(all.members(), found->id(), &etcdserverpb::Member::replaces);
  if (found->id() != 0 && successor != all.members().end())
    return not_yet("the member is being replaced by " + id_text(successor->id()));
  if (condition == "synced") return check_synced(client, *found);
  if (found->islearner()) return not_yet("the member is a learner");
  if (found->name().empty()) return not_yet("the member has not started");
  // The list also has voters that are down, or that have lost their disk and are about to be replaced.
  TRY(status_of_member(client, *found));
  return {};
}

Outcome<ExitCode> run_member(Context& context) {
  const auto& arguments = context.options.arguments();
  if (arguments[0].empty()) return refuse_usage("MEMBER is empty");
  const std::string condition = arguments.size() > 1 ? arguments[1] : "synced";
  if (condition != "synced" && condition != "voter" && condition != "gone") {
    return refuse_usage("invalid condition \"" + condition + "\": must be synced, voter or gone");
  }
  return wait_until(context, [&condition, wanted = arguments[0]](Client& client) mutable {
    return check_member(client, wanted, condition);
  });
}

constexpr std::array kConditionsOfKey = {
    text_option("value", "VALUE", "wait until the key has this value"),
    OptionSpec{.name = "absent", .help = "wait until the key does not exist"},
    kWaitTimeout,
};
constexpr auto kWaitKeyOptions = concat(kConditionsOfKey, kKeyOptions);

Outcome<ExitCode> run_wait_key(Context& context) {
  TRY_ASSIGN(const std::string key, read_key(context.options, context.options.arguments()[0]));
  const bool absent = context.options.is_on("absent");
  const bool by_value = context.options.is_set("value");
  if (absent && by_value) return refuse_usage("--value and --absent cannot be used together");
  etcdserverpb::RangeResponse found;
  const auto check_key = [&](Client& client) -> Outcome<void> {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    TRY_ASSIGN(found, client.call(request));
    if (absent) return found.kvs().empty() ? Outcome<void>() : not_yet("the key exists");
    if (found.kvs().empty()) return not_yet("the key does not exist");
    if (by_value && found.kvs(0).value() != context.options.text("value")) {
      return not_yet("the key has a different value");
    }
    return {};
  };
  TRY(wait_until(context, check_key, kKeyCheckTimeout));
  if (!absent) print(context.io.out, style_of(context.settings), found);
  return kExitOk;
}

}  // namespace

extern const CommandList kWaitKeyCommand = {
    Command(run_wait_key, kKeyFormats,
            {.name = "wait key",
             .arguments = "KEY",
             .summary = "Wait until a key exists, or has a given value",
             .details = "Prints the key and its value.",
             .options = kWaitKeyOptions,
             .examples = "kvctl wait key ready --timeout 60s\n"
                         "kvctl wait key job/7/state --value done\n"
                         "kvctl wait key lock/a --absent"})};

extern const CommandList kWaitCommands = {
    Command(run_quorum, kAnyFormat,
            {.name = "wait quorum",
             .summary = "Wait until the cluster has a quorum",
             .options = kTimeoutOption,
             .examples = "kvctl wait quorum --timeout 60s"}),
    Command(run_leader, kAnyFormat,
            {.name = "wait leader",
             .summary = "Wait until the cluster has a leader",
             .options = kTimeoutOption,
             .examples = "kvctl wait leader --timeout 60s"}),
    Command(run_member, kAnyFormat,
            {.name = "wait member",
             .arguments = "MEMBER [synced|voter|gone]",
             .summary = "Wait until a member has caught up, votes, or is removed",
             .details = "MEMBER is the name or the ID of a member, as printed by kvctl member list.\n"
                        "\n"
                        "  synced   wait until it has applied all committed entries (default)\n"
                        "  voter    wait until it is a voting member, and responds\n"
                        "  gone     wait until it is no longer a member\n"
                        "\n"
                        "A new member gets its name when it starts, and the command waits for that too.\n"
                        "If all members have names and none matches, the exit code is 1, or 0 with gone.",
             .options = kTimeoutOption,
             .examples = "kvctl wait member n4 synced --timeout 10m"})};

}  // namespace tools::kvctl
