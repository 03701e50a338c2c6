#include "tests/crash/state_machine_under_test.h"

#include <algorithm>

#include "libkv/auth/auth_table.h"
#include "libkv/snapshot/copy/copy_format.h"
#include "libraft/base/checksum.h"
#include "libraft/disk/fail_stop_env.h"

namespace crash {
namespace {

constexpr raft::EntryId kFirst{raft::Index(1), raft::Term(1)};
constexpr std::uint64_t kContinuedEntries = 5;
constexpr std::int64_t kComparedRevisions = 3;
const std::string kFromZero(1, '\0');

/// After an error, the FailStopEnv must have reported it, and nothing more may be accepted. Returns what is
/// wrong; empty if nothing is.
std::string check_state_machine_fails(const raft::FailStopEnv& env, kv::KvStateMachine* machine,
                                      const raft::Entry& entry) {
  if (!env.failed()) return "an error was not remembered";
  if (machine == nullptr) return {};
  if (machine->sync()) return "a sync after an error succeeded";
  return machine->apply({&entry, 1}) ? "an entry after an error was applied" : "";
}

std::vector<std::string> read_all(std::unique_ptr<raft::SnapshotSource> source) {
  std::vector<std::string> all;
  for (;;) {
    const auto bytes = source->read(1U << 20U);
    if (!bytes || bytes->empty()) return all;
    all.push_back(*bytes);
  }
}

void append_range(const kv::KvStateMachine& machine, std::int64_t revision, std::string& text) {
  const auto found = machine.view().range({.key = kFromZero, .range_end = kFromZero, .revision = revision});
  text += "\nrevision " + std::to_string(revision) + (found ? "" : " cannot be read");
  if (!found) return;
  for (const kv::KeyValue& row : found->kvs) {
    text += "\n" + row.key + " " + std::to_string(row.create_revision) + " " +
            std::to_string(row.mod_revision) + " " + std::to_string(row.version) + " " +
            std::to_string(row.lease) + " " + std::to_string(raft::checksum(row.value));
  }
}

/// Compares the current keys with the expected ones. Returns an empty string if they are equal.
std::string keys_differ(const kv::KvStateMachine& machine, const Keys& keys) {
  const auto found = machine.view().range({.key = kFromZero, .range_end = kFromZero});
  if (!found) return "the keys cannot be read";
  Keys there;
  for (const kv::KeyValue& row : found->kvs) there[row.key] = row.value;
  return there == keys ? ""
                       : "at entry " + std::to_string(machine.applied().index.value()) +
                             " the keys differ from the model's";
}

}  // namespace

kv::KvStateMachineOptions state_options(leveldb::Env& env, raft::Index log_base) {
  return {.env = &env,
          .path = "/snap",
          .members = {{.id = raft::NodeId(1), .peer_urls = {"http://one:1"}}},
          .value_cache_bytes = 1U << 16U,
          .write_buffer_bytes = 16U << 10U,  // for the generations; LevelDB's minimum is 64 KiB
          .cluster_id = 7,
          .log_base = log_base,
          .first = kFirst};
}

std::string dump_content(const kv::KvStateMachine& machine) {
  const kv::ReadView view = machine.view();
  std::string text = "compacted " + std::to_string(view.compacted_revision());
  const std::int64_t last = view.revision();
  for (std::int64_t at = std::max({std::int64_t{1}, view.compacted_revision(), last - kComparedRevisions});
       at <= last; ++at) {
    append_range(machine, at, text);
  }
  for (const kv::MemberInfo& member : machine.members()) {
    text += "\nmember " + std::to_string(member.id.value()) + member.name;
    for (const std::string& url : member.client_urls) text += " " + url;
  }
  machine.leases().read([&](const kv::LeaseTable& leases) {
    for (const kv::LeaseInfo& lease : leases.list()) {
      text += "\nlease " + std::to_string(lease.id) + " " + std::to_string(lease.ttl);
      for (const std::string& key : leases.keys_of(lease.id)) text += " " + key;
    }
  });
  const auto auth = machine.auth();
  for (const std::string& user : auth->users())
    text += "\nuser " + kv::user_row(*auth->find_user(user)).second;
  for (const std::string& role : auth->roles())
    text += "\nrole " + kv::role_row(*auth->find_role(role)).second;
  return text + "\nauth " + std::to_string(auth->revision()) + "\nconfiguration " +
         std::to_string(machine.configuration().index.value()) + " applied " +
         std::to_string(machine.applied().index.value()) + "/" +
         std::to_string(machine.applied().term.value());
}

StateMachineUnderTest::StateMachineUnderTest(std::uint64_t seed, int steps, std::size_t value_bytes_max,
                                             StateLayout layout)
    : script_(make_state_script(seed, steps, value_bytes_max, layout)) {
  FaultEnv disk;
  raft::FailStopEnv env(&disk);
  auto machine = kv::KvStateMachine::open(state_options(env, kFirst.index));
  if (!machine) {
    model_difference_ = machine.error().text();
    return;
  }
  record_expected_state(**machine);
  for (const raft::Entry& entry : script_.entries) {
    if (const auto applied = (*machine)->apply({&entry, 1}); !applied)
      model_difference_ = applied.error().text();
    record_expected_state(**machine);
    // The first snapshot is portable. Then the history leaves the root, so that the second one is a copy.
    if (!snapshots_.empty() && !(*machine)->collect_garbage([] { return true; }))
      model_difference_ = "garbage collection has failed";
  }
  if (snapshots_.rbegin()->second.front().starts_with(kv::kCopyPrelude) !=
      (layout == StateLayout::kGenerations))
    model_difference_ = "the last snapshot has the wrong format";
  if (((*machine)->directories().size() > 1) != (layout == StateLayout::kGenerations))
    model_difference_ = "the state has the wrong layout";
}

void StateMachineUnderTest::record_expected_state(const kv::KvStateMachine& machine) {
  const raft::Index applied = machine.applied().index;
  states_[applied.value()] = raft::checksum(dump_content(machine));
  if (std::string differs = keys_differ(machine, script_.keys[applied]); !differs.empty())
    model_difference_ = differs;
  const bool installed = std::ranges::any_of(script_.steps, [&](const StateStep& step) {
    const auto* install = std::get_if<Install>(&step);
    return install != nullptr && install->last == applied;
  });
  if (installed) {
    if (auto source = machine.open_snapshot_for_member()) snapshots_[applied] = read_all(std::move(*source));
  }
}

raft::Result<void> StateMachineUnderTest::install(kv::KvStateMachine& machine, raft::Index last,
                                                  Progress& progress, ProgressLog& progress_log) const {
  ASSIGN_OR_RETURN(auto sink, machine.receive_snapshot(
                                  {.from = raft::NodeId(2), .transfer = 1, .last = {last, raft::Term(1)}}));
  // After a crash, the sink may already contain what was received before.
  for (const std::string& chunk : std::span(snapshots_.at(last)).subspan(sink->kept_chunks()))
    RETURN_IF_ERROR(sink->write(chunk));
  if (auto finished = sink->finish(); !finished) return raft::fail(std::move(finished.error()));
  // At this point, a member writes the new base to its raft log.
  progress = {.durable = last.value(), .requested = last.value(), .log_base = last.value()};
  progress_log.record(progress);
  return machine.install(std::move(sink));
}

raft::Result<void> StateMachineUnderTest::take(kv::KvStateMachine& machine, const StateStep& step,
                                               Progress& progress, ProgressLog& progress_log) const {
  if (const auto* last = std::get_if<Install>(&step))
    return install(machine, last->last, progress, progress_log);
  if (std::holds_alternative<CompactSome>(step)) {
    auto more = machine.compact_some();
    return more ? raft::Result<void>() : raft::fail(std::move(more.error()));
  }
  if (const auto* entries = std::get_if<Apply>(&step)) {
    progress.requested = entries->back().index.value();
    progress_log.record(progress);
    auto applied = machine.apply(*entries);
    return applied ? raft::Result<void>() : raft::fail(std::move(applied.error()));
  }
  if (std::holds_alternative<Defragment>(step)) return machine.defragment([] { return true; });
  if (std::holds_alternative<CollectGarbage>(step)) {
    RETURN_IF_ERROR(machine.collect_garbage([] { return true; }));
    return {};
  }
  RETURN_IF_ERROR(machine.sync());
  progress.durable = machine.applied().index.value();
  // Entries that are durable in the state machine may be removed from the raft log.
  progress.log_base = progress.durable;
  progress_log.record(progress);
  return {};
}

std::string StateMachineUnderTest::run(FaultEnv& disk, ProgressLog& progress_log) {
  raft::FailStopEnv env(&disk);
  Progress progress{.durable = 1, .requested = 1, .log_base = 1};
  progress_log.record(progress);
  auto machine = kv::KvStateMachine::open(state_options(env, kFirst.index));
  disk.run_background();
  if (!machine) return check_state_machine_fails(env, nullptr, script_.entries.front());
  for (const StateStep& step : script_.steps) {
    const auto done = take(**machine, step, progress, progress_log);
    disk.run_background();
    if (!done) {
      const std::uint64_t next = (*machine)->applied().index.value() - 1;
      return check_state_machine_fails(env, machine->get(),
                                       script_.entries[std::min(next, script_.entries.size() - 1)]);
    }
  }
  return {};
}

std::string StateMachineUnderTest::compare(const kv::KvStateMachine& machine, std::uint64_t state) const {
  const auto expected = states_.find(state);
  if (expected == states_.end()) return "unexpected state " + std::to_string(state);
  if (raft::checksum(dump_content(machine)) == expected->second) return {};
  return "state " + std::to_string(state) + " differs: " + dump_content(machine).substr(0, 300);
}

std::string StateMachineUnderTest::continue_workload(kv::KvStateMachine& machine, std::uint64_t from) const {
  const std::uint64_t end = std::min<std::uint64_t>(script_.entries.size() + 1, from + kContinuedEntries);
  for (std::uint64_t index = from + 1; index <= end; ++index) {
    const auto applied = machine.apply({&script_.entries[index - 2], 1});
    if (!applied) return "continuing the workload: " + applied.error().text();
  }
  if (const auto synced = machine.sync(); !synced) return "continuing the workload: " + synced.error().text();
  auto verified = machine.collect_garbage([] { return true; });
  if (const auto read = machine.verify([] { return true; }); !read) verified = raft::fail(read.error());
  if (!verified) return "after continuing the workload: " + verified.error().text();
  const std::string differs = compare(machine, end);
  return differs.empty() ? "" : "after continuing the workload: " + differs;
}

RecoveryResult StateMachineUnderTest::recover(FaultEnv& disk, const Progress& progress, Depth depth) {
  raft::FailStopEnv env(&disk);
  auto machine = kv::KvStateMachine::open(state_options(env, raft::Index(progress.log_base)));
  disk.run_background();
  if (!machine) return {.fault = machine.error().text(), .refused = true};
  const std::uint64_t state = (*machine)->applied().index.value();
  if (state < progress.durable || state > progress.requested) {
    return {.fault = "entry " + std::to_string(state) + " is applied, not " +
                     std::to_string(progress.durable) + " to " + std::to_string(progress.requested)};
  }
  std::string fault = compare(**machine, state);
  if (fault.empty() && depth == Depth::kContinueWorkload) fault = continue_workload(**machine, state);
  return {.fault = std::move(fault), .state = state};
}

}  // namespace crash
