#include "libkv/machine/states/complete_state.h"

#include <algorithm>
#include <utility>

#include "libkv/machine/states/state_directory.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/snapshot/state_source.h"
#include "libraft/disk/database.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/log/recover.h"
#include "libraft/log/segment.h"

namespace kv {
namespace {

/// How much of the log is applied at once.
constexpr std::size_t kFlushBytes = 4U << 20U;

/// The state is read once, so there is little to gain from a large cache.
constexpr std::size_t kCacheBytes = 1U << 20U;

KvStateMachineOptions machine_options(const CompleteStateOptions& options, raft::Index log_base) {
  return {.env = options.env,
          .path = options.paths.states,
          .members = {},
          .value_cache_bytes = kCacheBytes,
          .use_saved_index = options.use_saved_index,
          .cluster_id = options.cluster_id,
          .log_base = log_base,
          .first = {},
          .sessions = options.sessions};
}

/// Without this check, a state machine would create a new state.
raft::Result<raft::Index> newest_directory(const CompleteStateOptions& options) {
  ASSIGN_OR_RETURN(const auto directories, state_directories(*options.env, options.paths.states));
  if (directories.empty())
    return raft::fail(raft::ErrorCode::kNotFound, options.paths.states, "contains no state");
  return directories.back();
}

/// With a single voter, an entry is committed as soon as it is in its log (Raft 5.3).
bool is_only_voter(raft::NodeId self, const raft::Configuration& applied, const raft::LogState& log) {
  const bool newer = !log.configurations.empty() && log.configurations.back().index > applied.index;
  const raft::Membership& members = newer ? log.configurations.back().members : applied.members;
  return members.voters == std::vector{self} && members.outgoing.empty();
}

raft::Error missing_entries(const StoredState& state, const raft::LogState& log) {
  const bool at_end = state.applied.index > log.last;
  const raft::Index missing = (at_end ? log.last : state.applied.index).next();
  const std::string text =
      at_end ? "is missing at the end of the log; the database has applied entry "
             : "is missing at the beginning of the log; the last one that the database has applied is entry ";
  return {raft::ErrorCode::kCorruption, "entry " + std::to_string(missing.value()),
          text + std::to_string(state.applied.index.value()) + " (" + state.path + ")"};
}

}  // namespace

void LogApplier::add(const raft::Entry& entry) {
  if (!status_ || entry.index != next_) return;
  next_ = next_.next();
  bytes_ += entry.bytes().size();
  batch_.push_back(entry);
  if (bytes_ >= kFlushBytes) status_ = flush();
}

raft::Result<void> LogApplier::flush() {
  if (!status_ || batch_.empty()) return status_;
  RETURN_IF_ERROR(machine_.apply(batch_));
  if (applied_) applied_(batch_.back().index);
  batch_.clear();
  bytes_ = 0;
  return {};
}

raft::Result<std::unique_ptr<KvStateMachine>> open_state_for_log(const CompleteStateOptions& options,
                                                                 raft::Index log_base) {
  KvStateMachineOptions machine = machine_options(options, log_base);
  if (log_base == kBootstrapEntry.index && !options.initial_members.empty()) {
    machine.members = options.initial_members;
    machine.first = kBootstrapEntry;
  } else {
    RETURN_IF_ERROR(newest_directory(options));
  }
  return KvStateMachine::open(machine);
}

raft::Result<CompleteState> open_complete_state(const CompleteStateOptions& options) {
  if (options.initial_members.empty()) RETURN_IF_ERROR(newest_directory(options));
  ASSIGN_OR_RETURN(raft::RecoveredLog found, raft::verify_log(*options.env, options.paths.log));
  CompleteState state;
  state.log = std::move(found.state);
  ASSIGN_OR_RETURN(state.machine, open_state_for_log(options, state.log.base.index));
  const raft::EntryId applied = state.machine->applied();
  if (applied.index > state.log.last) {
    return raft::fail(
        missing_entries({.path = options.paths.states, .installed_at = {}, .applied = applied}, state.log));
  }
  if (options.check_parts) RETURN_IF_ERROR(options.check_parts(applied, state.log));
  state.committed = is_only_voter(options.self, state.machine->configuration(), state.log)
                        ? state.log.last
                        : std::max(applied.index, state.log.commit);
  const raft::Index last = options.uncommitted ? state.log.last : state.committed;
  LogApplier applier(*state.machine, [&](raft::Index index) {
    if (options.progress) options.progress(index, last);
  });
  const auto visit = [&](const raft::Entry& entry) {
    if (entry.index > state.committed && entry.type == raft::EntryType::kCommand) ++state.uncertain;
    if (entry.index <= last) applier.add(entry);
  };
  if (applied.index < state.log.last)
    RETURN_IF_ERROR(raft::verify_log(*options.env, options.paths.log, visit, {.from = applied.index.next()}));
  RETURN_IF_ERROR(applier.flush());
  return state;
}

raft::Result<std::unique_ptr<KvStateMachine>> open_state_without_log(const CompleteStateOptions& options) {
  ASSIGN_OR_RETURN(const raft::Index newest, newest_directory(options));
  return KvStateMachine::open(machine_options(options, newest));
}

raft::Result<std::vector<StoredState>> stored_states(leveldb::Env& env, const std::string& states) {
  ASSIGN_OR_RETURN(const auto directories, state_directories(env, states));
  std::vector<StoredState> found;
  for (const raft::Index number : directories) {
    const std::string path = state_path(states, number);
    const auto database = Database::open(&env, path, Database::Access::kRead);
    if (!database) continue;
    if (const auto header = read_snapshot_header(*(*database)->snapshot(), 0))
      found.push_back({.path = path, .installed_at = number, .applied = header->last});
  }
  return found;
}

raft::Result<void> compare_with_log(const std::vector<StoredState>& states, const raft::LogState& log) {
  const StoredState* newest = nullptr;
  for (const StoredState& state : states) {
    // Others were received from another member, but the log has not accepted them.
    if (state.installed_at > log.base.index) continue;
    if (newest == nullptr || state.applied.index >= log.base.index) newest = &state;
  }
  const bool fits =
      newest == nullptr || (newest->applied.index >= log.base.index && newest->applied.index <= log.last);
  if (fits) return {};
  return raft::fail(missing_entries(*newest, log));
}

raft::Result<void> pin_member(raft::OverlayEnv& env, const MemberPaths& paths) {
  ASSIGN_OR_RETURN(const auto directories, state_directories(env, paths.states));
  // A member can remove a state at any time. Then another one has replaced it.
  for (const raft::Index number : directories)
    RETURN_IF_ERROR(pin_database(env, state_path(paths.states, number)));
  if (const leveldb::Status status = env.pin(paths.states); !status.IsNotFound())
    RETURN_IF_ERROR(raft::to_result(status, paths.states));
  return raft::pin_log(env, paths.log);
}

}  // namespace kv
