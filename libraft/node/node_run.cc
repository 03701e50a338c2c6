#include "libraft/node/node_run.h"

#include <algorithm>
#include <utility>

#include "libraft/base/thread.h"
#include "libraft/core/describe.h"

namespace raft {
namespace {

/// Between the calls of Participant::maintain() while it has work under way, and between checks whether a
/// removal is safe.
constexpr std::chrono::milliseconds kMaintenanceInterval{100};

}  // namespace

Result<std::unique_ptr<NodeRun>> NodeRun::start(const NodeOptions& options, const ProgramState& state,
                                                const std::shared_ptr<Driver>& driver) {
  std::unique_ptr<NodeRun> run;
  const auto renew = [&](Stage /*stage*/) -> Participant& {
    run.reset();  // first, because all runs share the driver
    run = std::make_unique<NodeRun>(options, state, NodeEnvironment::of_this_machine(), driver);
    run->set_wake([&waiter = run->maintenance_] { waiter.wake(); });
    return *run;
  };
  RETURN_IF_ERROR(Participant::start(renew, {}));
  RETURN_IF_ERROR(run->begin());
  return run;
}

/// A program may start all its nodes on one thread, so only a node that needs no others may keep it waiting.
bool NodeRun::defers_waiting() const {
  const ClusterConfig& config = cluster_config();
  return config.joins || config.initial_cluster.size() > 1 || !config.objection_to_bootstrap.empty();
}

Result<void> NodeRun::begin() {
  const auto finish = [this](const std::stop_token& stop) {
    Result<void> opened = open(stop);
    if (opened) descriptor_wait()->resume();
    return opened;
  };
  if (stage() == Stage::kRunning) return finish({});
  const auto body = [this, finish](const std::stop_token& stop) {
    if (const auto opened = finish(stop); !opened && !stop.stop_requested()) end(opened.error());
  };
  ASSIGN_OR_RETURN(joiner_, start_thread("raft-join", body));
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
    if (is_open()) {
      if (const auto maintained = maintain(stop); !maintained) return end(maintained.error());
      if (must_restart() && !is_removed()) return end_for_repair();
      if (must_restart()) {
        return end({ErrorCode::kMismatch, options().directory,
                    "has the data of a member that was replaced; start the node again, and it joins without "
                    "this data"});
      }
    }
    if (is_check_due()) {
      static_cast<void>(check_log());
      save_state_if_damaged();
    }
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
  const bool has_failed = failure() != nullptr || must_restart() || !is_removed();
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
