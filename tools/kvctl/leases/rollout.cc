// rollout run, status and release: run a command on a few machines at a time, and stop if it fails there.
//
// A slot is the key NAME/slots/MACHINE. It has no lease, so it outlasts its machine, and its value says
// whether the command has failed. While kvctl runs on a machine, it holds the lock NAME/machines/MACHINE.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/client/watcher.h"
#include "libraft/base/text.h"
#include "tools/common/output/format.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/leases/holding.h"
#include "tools/kvctl/retries.h"
#include "tools/kvctl/wait_limit.h"

namespace tools::kvctl {
namespace {

constexpr const char* kSlotTaken = "started";
/// How often a waiting machine looks for failures of others.
constexpr std::chrono::seconds kRolloutReportInterval{5};
constexpr std::chrono::milliseconds kPresenceInterval{250};

struct RolloutMachine {
  std::int64_t slot_revision = 0;  ///< when its slot was last written; 0: it has none
  std::string failure;
  bool is_alive = false;

  [[nodiscard]] bool has_slot() const { return slot_revision != 0; }
  [[nodiscard]] bool is_stuck() const { return !failure.empty() || !is_alive; }
  [[nodiscard]] std::string state() const {
    if (!has_slot()) return "waiting";
    if (!failure.empty()) return "failed";
    return is_alive ? "running" : "lost";
  }
  [[nodiscard]] std::string description() const {
    if (!is_stuck()) return state();
    return state() + ": " + (failure.empty() ? "kvctl has died or is disconnected" : failure);
  }
};

struct RolloutState {
  std::int64_t revision = 0;
  std::map<std::string, RolloutMachine> machines;
  std::set<std::string> lock_keys;

  [[nodiscard]] bool has_stuck_machine() const {
    return std::ranges::any_of(machines, [](const auto& one) { return one.second.is_stuck(); });
  }
  [[nodiscard]] std::vector<std::string> holders() const {
    std::vector<std::string> all;
    for (const auto& [name, machine] : machines) {
      if (machine.has_slot()) all.push_back(printable(name + " (" + machine.description() + ")"));
    }
    return all;
  }
};

std::string slots_prefix(const Context& context) {
  return context.options.arguments()[0] + "/slots/";
}

std::string machines_prefix(const Context& context) {
  return context.options.arguments()[0] + "/machines/";
}

Result<RolloutState> read_rollout(const Context& context, const Until& until) {
  const std::string slots = slots_prefix(context);
  const std::string locks = machines_prefix(context);
  Txn txn;
  txn.then(get_op(prefix_range(slots))).then(get_op(prefix_range(locks)));
  ASSIGN_OR_RETURN(const auto found, context.client.call(txn.request, until, kv::Idempotency::kIdempotent));
  if (found.responses_size() != 2) return fail(ErrorCode::kProtocol, kInvalidResponse);
  RolloutState state{.revision = found.header().revision()};
  for (const auto& kv : found.responses(0).response_range().kvs()) {
    state.machines[kv.key().substr(slots.size())] = {.slot_revision = kv.mod_revision(),
                                                     .failure = kv.value() == kSlotTaken ? "" : kv.value()};
  }
  for (const auto& kv : found.responses(1).response_range().kvs()) {
    const std::string rest = kv.key().substr(locks.size());
    state.machines[rest.substr(0, rest.find('/'))].is_alive = true;
    state.lock_keys.insert(kv.key());
  }
  return state;
}

/// The part of one machine in a rollout. All its writes are conditional, so they can be repeated.
class RolloutStep {
 public:
  RolloutStep(const Context& context, const std::string& machine, const Lock& lock, HeldResource& held)
      : context_(context),
        machine_(machine),
        key_(slots_prefix(context) + machine),
        lock_(lock),
        held_(held),
        retries_(context, "rollout") {}

  Outcome<ExitCode> run(SteadyTime deadline) {
    TRY_ASSIGN(const std::int64_t taken, take_slot({deadline, held_.signals.interrupted()}));
    const std::jthread presence([this](const std::stop_token& stop) { stay_present(stop); });
    auto outcome = run_to_end(context_, held_.notifier, held_.signals, /*must_complete=*/true);
    const int exit = outcome ? *outcome : outcome.error().exit;
    Txn txn;
    txn.when(mod_revision_of(key_) == taken);
    txn.then(exit == 0 ? remove_op({key_}) : put_op(key_, "exit code " + std::to_string(exit)));
    const std::stop_token interrupted = held_.signals.interrupted();
    const Until until = interrupted.stop_requested() ? Until{SteadyTime::clock::now() + kCleanUpTimeout}
                                                     : Until{.stop = interrupted};
    const auto noted = commit(txn, until);
    if (!noted || (exit != 0 && noted->succeeded())) {
      const Advice advice{
          "run this again, or free the slot",
          {guarded_command({"rollout", "release"}, {context_.options.arguments()[0], machine_})}};
      context_.notify("rollout: " + printable(machine_) + " keeps its slot; " +
                      advice_message(advice, {context_.cluster_options, cluster_}));
    }
    if (!noted && exit == 0) return refuse(noted.error());
    return outcome;
  }

 private:
  /// Takes the lock of the machine again whenever it is lost, unless the cluster refuses the user.
  void stay_present(const std::stop_token& stop) const {
    const auto await_loss = [&stop](const Lease& lease) {
      while (!stop.stop_requested() && !lease.lost().stop_requested())
        pause_for(kPresenceInterval, {.stop = stop});
    };
    for (await_loss(held_.lease); !stop.stop_requested(); pause_for(kPresenceInterval, {.stop = stop})) {
      Lock lock(context_.client, {.name = machines_prefix(context_) + machine_, .value = own_identity()});
      const Acquired found = lock.acquire({.stop = stop});
      if (!found && found.error().code == ErrorCode::kNoPermission) return;
      if (!found) continue;
      lock.lease().tolerate_outages();
      await_loss(lock.lease());
    }
  }

  Result<etcdserverpb::TxnResponse> commit(const Txn& txn, const Until& until) {
    return retries_.persist(
        [&] { return context_.client.call(txn.request, until, kv::Idempotency::kIdempotent); }, until);
  }

  /// Returns the revision at which the slot was taken. A slot from an earlier run is taken over.
  Outcome<std::int64_t> take_slot(const Until& until) {
    const Until interrupted{.stop = until.stop};
    const KeyRange slots = prefix_range(slots_prefix(context_));
    bool has_tried = false;
    for (std::string reported;;) {
      TRY_ASSIGN(const RolloutState state,
                 retries_.persist([&] { return read_rollout(context_, interrupted); }, until));
      if (!state.lock_keys.contains(lock_.key())) {
        held_.queues_again = held_.may_have_expired();
        return refuse(kExitLost,
                      "no slot was taken: the key " + quote(lock_.key()) + " has expired or was deleted");
      }
      const auto own = state.machines.find(machine_);
      const std::int64_t written = own == state.machines.end() ? 0 : own->second.slot_revision;
      // Otherwise machines with the same name would pass a slot on, from one failure to the next.
      if (written > lock_.fencing_token() && !has_tried)
        return refuse(kExitConflict, "another run on " + quote(machine_) +
                                         " has just failed; every machine needs its own --machine");
      const auto holders = state.holders();
      if (written != 0 || std::ssize(holders) < context_.options.number("slots")) {
        auto none_was_taken = mod_revision_of(slots.key) < state.revision + 1;
        none_was_taken.set_range_end(slots.range_end);
        Txn txn;
        txn.when(create_revision_of(lock_.key()) == lock_.fencing_token());
        txn.when(none_was_taken).when(mod_revision_of(key_) == written).then(put_op(key_, kSlotTaken));
        const SteadyTime limit = std::max(until.deadline, SteadyTime::clock::now() + kCleanUpTimeout);
        TRY_ASSIGN(const auto response, commit(txn, {limit, until.stop}));
        cluster_ = response.header().cluster_id();
        if (response.succeeded()) return response.header().revision();
        has_tried = true;
        continue;
      }
      const std::string text = raft::joined(holders, ", ");
      if (until.is_over()) return refuse(kExitTimeout, "no slot became free in time; held by " + text);
      if ((state.has_stuck_machine() || context_.progress() != nullptr) &&
          std::exchange(reported, text) != text)
        context_.notify("rollout: waiting for " + text);
      Watcher watcher(context_.client, {.range = slots,
                                        .revision = state.revision + 1,
                                        .filters = {etcdserverpb::WatchCreateRequest::NOPUT}});
      const auto freed = watcher.next(
          {std::min(until.deadline, SteadyTime::clock::now() + kRolloutReportInterval), until.stop});
      if (!freed) retries_.pause(freed.error(), until);
    }
  }

  const Context& context_;
  const std::string machine_;
  const std::string key_;
  const Lock& lock_;
  HeldResource& held_;
  Retries retries_;
  std::uint64_t cluster_ = 0;  // in which the slot was taken
};

constexpr std::array kRolloutOptions = {
    count_option("slots", "N", "let N machines run COMMAND at the same time", "1"),
    text_option("machine", "NAME", "the unique name of this machine (default: its host name)"),
    duration_option("wait", "exit with code 124 if no slot is free in time"),
};

Outcome<void> check_rollout_name(const Context& context) {
  if (context.options.arguments()[0].empty()) return refuse_usage("NAME is empty");
  return {};
}

Outcome<ExitCode> run_rollout(Context& context) {
  const ParsedOptions& options = context.options;
  TRY(check_rollout_name(context));
  if (context.command.empty())
    return refuse_usage("COMMAND is missing; usage: kvctl rollout run NAME -- COMMAND [ARG...]");
  if (options.number("slots") < 1) return refuse_usage("--slots must be at least 1");
  const std::string machine = options.is_set("machine") ? options.text("machine") : own_host_name();
  if (machine.empty() || machine.contains('/'))
    return refuse_usage("--machine must not be empty or contain a slash");
  const SteadyTime deadline = wait_deadline(options);
  const auto on_wait = [&](const mvccpb::KeyValue& kv) {
    context.notify("rollout: waiting for another run on " + quote(machine) + ": " + printable(kv.value()));
  };
  const auto take_part = [&](Lock& lock, HeldResource& held, const Acquired& found) -> Outcome<ExitCode> {
    if (!found && found.error().code == ErrorCode::kConflict)
      return refuse(kExitTimeout, "another run on " + quote(machine) + " has not ended in time");
    if (!found) return refuse(found.error());
    lock.lease().tolerate_outages();
    return RolloutStep(context, machine, lock, held).run(deadline);
  };
  return run_with_lock(
      context, "rollout",
      {.name = machines_prefix(context) + machine, .value = own_identity(), .on_wait = on_wait}, deadline,
      take_part);
}

Outcome<ExitCode> run_rollout_status(Context& context) {
  TRY(check_rollout_name(context));
  TRY_ASSIGN(const RolloutState state, read_rollout(context, {}));
  std::vector<ListItem> items;
  for (const bool with_slot : {true, false}) {
    for (const auto& [name, machine] : state.machines) {
      if (machine.has_slot() != with_slot) continue;
      JsonWriter json(JsonEscapes::kPlain);
      json.begin_object().key("machine").string(printable(name)).key("state").string(machine.state());
      if (!machine.failure.empty()) json.key("failure").string(printable(machine.failure));
      items.push_back(
          {.cells = {printable(name), printable(machine.description())}, .json = json.end_object().take()});
    }
  }
  print_list(context.io.out, context.settings.format, {"machine", "state"}, items);
  if (items.empty() && context.progress() != nullptr)
    context.notify("no machine holds a slot or waits for one");
  return state.has_stuck_machine() ? kExitNo : kExitOk;
}

Outcome<ExitCode> run_rollout_release(Context& context) {
  TRY(check_rollout_name(context));
  const std::string& machine = context.options.arguments()[1];
  if (machine.empty()) return refuse_usage("MACHINE is empty");
  TRY_ASSIGN(const std::int64_t removed, context.client.remove({slots_prefix(context) + machine}));
  if (removed == 0) return refuse(kExitNo, quote(machine) + " holds no slot");
  context.notify("released the slot of " + printable(machine));
  return kExitOk;
}

}  // namespace

extern const CommandList kRolloutCommands = {
    Command(
        run_rollout, kAnyFormat,
        {.name = "rollout run",
         .arguments = "NAME -- COMMAND [ARG...]",
         .summary = "Run a command on a few machines at a time",
         .details = "Waits for a free slot, runs COMMAND, and frees the slot if COMMAND succeeds. If it\n"
                    "fails or the machine dies, the slot stays taken, so N failures stop the rollout. To\n"
                    "resume it, run this again on such a machine, or use kvctl rollout release.\n"
                    "\n"
                    "COMMAND goes on while the cluster is unavailable. The exit code is that of COMMAND.",
         .options = kRolloutOptions,
         .examples = "kvctl rollout run restart --slots 3 -- systemctl restart app",
         .argument_count = ArgumentCount{.min = 1, .max = 1},
         .runs_command = true,
         .command_follows = true}),
    Command(
        run_rollout_status, kTableFormats,
        {.name = "rollout status",
         .arguments = "NAME",
         .summary = "List the machines that hold or wait for a slot",
         .details = "A machine is running, waiting, failed or lost. It is lost if it has not reached the\n"
                    "cluster for 10 seconds. Exits with code 1 if a machine has failed or is lost.",
         .examples = "kvctl rollout status restart"}),
    Command(run_rollout_release, kAnyFormat,
            {.name = "rollout release",
             .arguments = "NAME MACHINE",
             .summary = "Free the slot of a machine",
             .details = "The rollout goes on without that machine, whose command is not terminated. Exits\n"
                        "with code 1 if it holds no slot.",
             .examples = "kvctl rollout release restart web3"})};

}  // namespace tools::kvctl
