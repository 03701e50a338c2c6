#include "libraft/node/node_run.h"

#include <algorithm>
#include <utility>

#include "libraft/base/thread.h"
#include "libraft/core/describe.h"
#include "libraft/core/effects.h"

namespace raft {
namespace {

/// Between the calls of Participant::maintain() while it has work under way, and between checks whether a
/// removal is safe.
constexpr std::chrono::milliseconds kMaintenanceInterval{100};

}  // namespace

Result<std::unique_ptr<NodeRun>> NodeRun::start(const NodeOptions& options, const ProgramState& state,
                                                const std::shared_ptr<Driver>& driver) {
  for (int repairs = 0;; ++repairs) {
    auto run = std::make_unique<NodeRun>(options, state, NodeEnvironment::of_this_machine(), driver);
    const auto begun = run->begin();
    if (begun) return run;
    if (repairs == kRepairsOfStartMax) return fail(begun.error());
    RETURN_IF_ERROR(run->order_repair_for(begun.error()));
  }
}

Result<void> NodeRun::begin() {
  set_wake([this] { maintenance_.wake(); });
  ASSIGN_OR_RETURN(const bool needs_others, prepare());
  const auto open_and_run = [this](const std::stop_token& stop) {
    Result<void> opened = open(stop);
    if (opened) descriptor_wait()->resume();
    return opened;
  };
  if (!needs_others) return open_and_run({});
  const auto join = [this, open_and_run](const std::stop_token& stop) {
    if (const auto opened = open_and_run(stop); !opened && !stop.stop_requested()) end(opened.error());
  };
  ASSIGN_OR_RETURN(joiner_, start_thread("raft-join", join));
  return {};
}

NodeRun::End NodeRun::maintain_until(const std::stop_token& stop) {
  const std::stop_callback on_stop(stop, [this] {
    descriptor_wait()->suspend();  // this thread may be saving the state
    wake();
  });
  Index applied;
  bool is_idle = false;
  // A failure is recorded and reported even if the program stops the node at once.
  while (!stop.stop_requested() || (is_open() && failure() != nullptr)) {
    check_held_requests();
    if (const auto maintained = is_open() ? maintain() : Result<void>(); !maintained) {
      const Error& error = maintained.error();
      // Entries that the cluster has lost must stay, even if the files around them are damaged.
      const bool may_repair = !stop.stop_requested() && !is_removed() && error.where != LostHistory::kPlace;
      return may_repair && order_repair_if_damaged(true, stop) ? end_for_repair() : end(error);
    }
    if (is_replaced()) {
      return end({ErrorCode::kMismatch, options().directory,
                  "has the data of a member that was replaced; start the node again, and it joins without "
                  "this data"});
    }
    if (is_check_due()) {
      if (order_repair_if_damaged(false, stop)) return end_for_repair();
      save_state_if_damaged();
    }
    if (retry_repair_if_due(stop)) return end_for_repair();
    // While it writes, a node must soon notice that its directory is gone.
    const Index before = std::exchange(applied, driver().applied());
    const bool was_woken = is_idle && !is_idle_;
    is_idle = !was_woken && before == applied && is_open() && !holds_requests() && is_settled();
    is_idle_ = is_idle;
    maintenance_.wait(is_idle ? Peers::kLookupInterval : kMaintenanceInterval);
  }
  joiner_ = {};
  if (const auto intact = is_open() ? check_directory() : Result<void>(); !intact) end(intact.error());
  return End::kFinal;
}

bool NodeRun::is_check_due() {
  const Clock::time_point now = Clock::now();
  if (!is_open() || (now < next_check_ && !is_check_requested())) return false;
  next_check_ =
      now + damage_check_interval(cluster_config().directory->files().bytes_in(options().directory));
  return true;
}

/// A removal is no failure: the program has asked for it.
NodeRun::End NodeRun::end(const Error& error) {
  const bool has_failed = failure() != nullptr || is_replaced() || !is_removed();
  log_event(log(), has_failed ? LogLevel::kError : LogLevel::kInfo, "node-stopped",
            {{"reason", error.text()}});
  has_left_ = !has_failed;
  close(error);
  if (has_failed && options().failed) options().failed(error);
  return End::kFinal;
}

NodeRun::End NodeRun::end_for_repair() {
  const auto leads = [this] { return failure() == nullptr && driver().status().role == RoleName::kLeader; };
  if (leads()) driver().transfer_leadership(std::nullopt);
  for (const auto limit = Clock::now() + cluster_config().election_timeout; leads() && Clock::now() < limit;)
    std::this_thread::sleep_for(options().replica.tick);
  ends_for_repair_ = true;
  close(
      {ErrorCode::kTimeout, "raft", "the node restarts to repair its files; a command may still be applied"});
  return End::kRepair;
}

void NodeRun::stop() {
  joiner_ = {};
  close({ErrorCode::kCancelled, "raft", "the node was stopped"});
}

Result<void> NodeRun::remove(NodeId id) {
  const Result<void> removed = propose_removal(id);
  return id == options().self && has_left_ ? Result<void>() : removed;
}

/// Connections may still be under way, so a refusal only counts after the request timeout.
Result<void> NodeRun::await_safe_removal(NodeId id) {
  const auto is_needed = [&](const MemberInfo& member) {
    return program_id(member) == id &&
           membership().check_change({MemberChange::Kind::kRemove, member}).has_value();
  };
  for (const auto deadline = Clock::now() + options().request_timeout;;
       std::this_thread::sleep_for(kMaintenanceInterval)) {
    RETURN_IF_ERROR(wait_for_result([this](Node::Done done) { request_read(std::move(done)); }));
    // The table refuses to remove the last member.
    if (const auto known = known_members(); known.size() == 1 || std::ranges::none_of(known, is_needed))
      return {};
    if (Clock::now() < deadline) continue;
    return fail(
        ErrorCode::kUnavailable, "member " + describe(id),
        "is needed, because no majority of the others is connected; start or remove those that are down");
  }
}

Result<void> NodeRun::propose_removal(NodeId id) {
  RETURN_IF_ERROR(await_safe_removal(id));
  RETURN_IF_ERROR(wait_for_result([&](Node::Done done) {
    propose_change({.kind = MemberCommand::Kind::kRemove, .member = {.id = id}}, std::move(done));
  }));
  RETURN_IF_ERROR(wait_for_result([this](const Node::Done& done) {
    membership().await_configuration(std::nullopt, [this, done](const Result<void>& configured) {
      if (configured) return done(std::string());
      done(fail(failure() != nullptr ? *failure() : configured.error()));
    });
  }));
  return {};
}

}  // namespace raft
