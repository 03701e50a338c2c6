// The log writer, the apply stage and the snapshot jobs of a member: what the threads of
// libraft/node/driver.cc do, in virtual time.
#include <algorithm>
#include <utility>

#include "libraft/node/log_writer.h"
#include "tests/sim/cluster/node.h"

namespace sim {
namespace {

constexpr Micros kBackgroundPause = 2 * kMillisecond;
constexpr Micros kStall = 2 * kSecond;

}  // namespace

/// Combines all waiting writes into one. The data reaches the disk at the beginning or at the end of the time
/// that the write takes.
void Node::begin_write() {
  if (writing_ || writes_.empty()) return;
  writing_ = true;
  Micros duration = random_.long_tailed(context_.options.write_typical);
  if (context_.queue.now() < stalled_until_) duration += kStall + stalled_until_ - context_.queue.now();
  auto persists = std::make_shared<std::vector<raft::Persist>>(std::exchange(writes_, {}));
  const std::uint64_t sequence = persists->back().sequence;
  const bool early = random_.percent(50);
  schedule(early ? 1 : duration, [this, persists, sequence, rest = early ? duration : 0] {
    if (!survives(write_log(*log_, *persists))) return;
    if (rest == 0) return end_write(sequence);
    schedule(rest, [this, sequence] { end_write(sequence); });
  });
}

void Node::end_write(std::uint64_t sequence) {
  writing_ = false;
  input_.persisted = sequence;
  schedule_step();
  begin_write();
}

raft::Result<void> Node::apply(std::span<const raft::Entry> entries) {
  if (entries.empty()) return {};
  machine_->collect(hub_->demand());
  ASSIGN_OR_RETURN(const std::vector<kv::AppliedCommand> applied, machine_->apply(entries));
  context_.kv.check_applied(self_, entries, applied);
  check_state_hashes();
  publish_changes();
  context_.trace.note(context_.queue.now(), "apply", self_.value(), entries.back().index.value(),
                      entries.size(), [&] { return "to " + std::to_string(entries.back().index.value()); });
  for (const kv::AppliedCommand& one : applied) {
    if (one.outcome.result && !one.is_retry) handle_lease_outcome(*one.outcome.result);
  }
  answer_writes(applied, entries.back().term);
  const bool members_changed =
      std::ranges::any_of(
          entries, [](const raft::Entry& entry) { return entry.type == raft::EntryType::kConfiguration; }) ||
      std::ranges::any_of(applied, [](const kv::AppliedCommand& one) {
        return one.outcome.result && std::holds_alternative<kv::MembersResult>(*one.outcome.result);
      });
  if (members_changed) update_peers();
  return {};
}

/// The same as Requests::on_applied() in libkv/server/requests/requests.cc.
void Node::answer_writes(std::span<const kv::AppliedCommand> applied, raft::Term term) {
  std::vector<const kv::AppliedCommand*> answers;
  for (const kv::AppliedCommand& one : applied) {
    if (one.outcome.result == std::unexpected(kv::KvError::kOtherTerm)) {
      context_.coverage.hit(CoverageEvent::kCommandOfEarlierTerm);
    } else if (one.origin == self_) {
      answers.push_back(&one);
    }
  }
  for (const kv::AppliedCommand* one : answers) proposed_.remove(one->sequence);
  for (raft::SharedBytes& lost : proposed_.applied_entry_of(term)) {
    context_.coverage.hit(CoverageEvent::kWriteRepeated);
    input_.proposals.push_back(std::move(lost));
  }
  for (const kv::AppliedCommand* one : answers) callbacks_.on_applied(self_, *one);
}

void Node::check_state_hashes() {
  context_.kv.check_state_hashes(self_, machine_->state_hashes());
  const kv::StateHash now = machine_->state_hash();
  context_.kv.check_state_hashes(self_, {&now, 1});
}

raft::Result<void> Node::sync() {
  disk_.run_background();
  return machine_->sync();
}

raft::Result<std::unique_ptr<raft::SnapshotSource>> Node::open_snapshot() {
  return machine_->open_snapshot();
}

raft::Result<std::unique_ptr<raft::SnapshotSink>> Node::receive_snapshot(
    const raft::IncomingSnapshot& snapshot) {
  return machine_->receive_snapshot(snapshot);
}

raft::Result<raft::BackgroundWork> Node::background_work() {
  ASSIGN_OR_RETURN(const bool more, machine_->compact_some());
  if (more) return raft::BackgroundWork::kMore;
  return machine_->compacting() ? raft::BackgroundWork::kBlocked : raft::BackgroundWork::kNone;
}

raft::Result<void> Node::install(std::unique_ptr<raft::SnapshotSink> received) {
  disk_.run_background();
  RETURN_IF_ERROR(machine_->install(std::move(received)));
  proposed_.forget_all();
  receiving_ = false;
  context_.coverage.hit(CoverageEvent::kSnapshotInstalled);
  context_.kv.check_state(self_, machine_->applied(), machine_->view());
  check_state_hashes();
  hub_->installed(machine_->view().revision(), machine_->view().compacted_revision());
  schedule_watches();
  update_peers();
  return {};
}

void Node::begin_apply() {
  if (applying_ || applies_.empty()) return;
  applying_ = true;
  schedule(random_.long_tailed(context_.options.apply_typical), [this] { end_apply(); });
}

void Node::end_apply() {
  std::vector<raft::ApplyItem> items = std::exchange(applies_, {});
  if (!survives(applier_->process(items))) return;
  applying_ = false;
  applier_->serve_reads();
  schedule_step();
  begin_apply();
  if (std::exchange(background_due_, true)) return;
  schedule(kBackgroundPause, [this] { compact_in_background(); });
}

void Node::compact_in_background() {
  background_due_ = false;
  if (applying_) return;
  const auto remaining = background_work();
  if (!remaining) {
    survives(raft::fail(remaining.error()));
    return;
  }
  if (!survives({}) || *remaining == raft::BackgroundWork::kNone) return;
  background_due_ = true;
  schedule(kBackgroundPause, [this] { compact_in_background(); });
}

void Node::begin_snapshot_jobs() {
  if (running_jobs_ || jobs_.empty()) return;
  running_jobs_ = true;
  schedule(random_.long_tailed(context_.options.apply_typical), [this] { end_snapshot_jobs(); });
}

void Node::end_snapshot_jobs() {
  for (raft::SnapshotJob& job : std::exchange(jobs_, {})) {
    const bool opens_sink = std::holds_alternative<raft::OpenSink>(job);
    auto result = snapshot_worker_->run(std::move(job));
    if (!survives({})) return;
    if (!result) continue;
    const auto* stored = std::get_if<raft::ChunksStored>(&*result);
    if (opens_sink && stored != nullptr && stored->next > 0)
      context_.coverage.hit(CoverageEvent::kSnapshotContinued);
    if (const auto* failed = std::get_if<raft::JobFailed>(&*result)) {
      const raft::ErrorCode code = failed->error.code;
      // The member's own disk has failed, so the member must stop.
      if (code == raft::ErrorCode::kIo || code == raft::ErrorCode::kNoSpace) {
        survives(raft::fail(failed->error));
        return;
      }
      if (!failed->sending) receiving_ = false;
      context_.trace.note(context_.queue.now(), "job", self_.value(), failed->transfer, failed->sending,
                          [&] { return failed->error.text(); });
    }
    input_.snapshots.push_back(std::move(*result));
  }
  running_jobs_ = false;
  schedule_step();
  begin_snapshot_jobs();
}

}  // namespace sim
