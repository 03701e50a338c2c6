// Finds the directory with the current state, or creates the first state
// (libkv/machine/FORMAT.md#which-directory-is-used-snapn).
#include <leveldb/env.h>

#include <algorithm>
#include <ranges>

#include "libkv/machine/state_machine.h"
#include "libkv/machine/states/partial_snapshot.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/machine/tables/replicated_state.h"
#include "libkv/mvcc/rows/recover.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

StoreOptions store_options(const KvStateMachineOptions& options, raft::Index installed_at) {
  return {.env = options.env,
          .path = state_path(options.path, installed_at),
          .value_cache_bytes = options.value_cache_bytes,
          .write_buffer_bytes = options.write_buffer_bytes,
          .initial_rows = {},
          .first = options.first,
          .use_saved_index = options.use_saved_index};
}

/// The configuration that the entry `first` created: all initial members that are not learners are voters.
raft::Configuration first_configuration(const KvStateMachineOptions& options) {
  raft::Configuration configuration{.index = options.first.index, .members = {}};
  for (const MemberInfo& member : options.members) {
    auto& ids = member.learner ? configuration.members.learners : configuration.members.voters;
    ids.push_back(member.id);
  }
  std::ranges::sort(configuration.members.voters);
  std::ranges::sort(configuration.members.learners);
  return configuration;
}

raft::Result<std::unique_ptr<Store>> make_state(const KvStateMachineOptions& options) {
  StoreOptions store = store_options(options, options.first.index);
  RETURN_IF_ERROR(remove_database(*options.env, store.path));
  options.env->CreateDir(
      options.path);  // fails if the directory exists; other errors are found when the database is opened
  for (const MemberInfo& member : options.members) store.initial_rows.push_back(member_row(member));
  if (options.first.index.value() > 0 && !options.members.empty()) {
    store.initial_rows.push_back(configuration_row(first_configuration(options)));
  }
  return Store::open(store);
}

/// Opens the state in one directory. Returns null if it is incomplete, or if the log does not continue from
/// it.
raft::Result<std::unique_ptr<Store>> try_state(const KvStateMachineOptions& options,
                                               raft::Index installed_at) {
  const StoreOptions store_at = store_options(options, installed_at);
  // A crash has interrupted the deletion in make_state(). Nothing is lost, because the log still contains
  // every entry.
  const bool whole_log = installed_at == options.first.index && options.log_base == options.first.index;
  if (whole_log && !options.env->FileExists(store_at.path + "/CURRENT")) return std::unique_ptr<Store>();
  ASSIGN_OR_RETURN(auto database, Database::open(options.env, store_at.path, store_at.write_buffer_bytes));
  ASSIGN_OR_RETURN(const auto format, database->get(kFormatKey));
  if (!format) return std::unique_ptr<Store>();
  ASSIGN_OR_RETURN(auto store, Store::open_in(std::move(database), store_at));
  if (store->applied().index < options.log_base) return std::unique_ptr<Store>();
  return store;
}

raft::Result<void> remove_all(const KvStateMachineOptions& options,
                              const std::vector<raft::Index>& directories) {
  for (const raft::Index number : directories) {
    RETURN_IF_ERROR(remove_database(*options.env, state_path(options.path, number)));
  }
  return {};
}

/// Opens the newest state at or before the entry where the log begins. Newer states were received but never
/// accepted by the log, and older ones are obsolete; both are deleted.
raft::Result<std::unique_ptr<Store>> choose_state(const KvStateMachineOptions& options) {
  ASSIGN_OR_RETURN(std::vector<raft::Index> directories, state_directories(*options.env, options.path));
  const auto received = std::ranges::upper_bound(directories, options.log_base);
  // A member keeps its state until the log has accepted the next one, so these are its only data.
  if (!directories.empty() && received == directories.begin()) {
    return raft::fail(raft::ErrorCode::kCorruption, state_path(options.path, directories.back()),
                      "is newer than the log, which must be an outdated copy");
  }
  RETURN_IF_ERROR(remove_all(options, {received, directories.end()}));
  directories.erase(received, directories.end());
  for (auto newest = directories.rbegin(); newest != directories.rend(); ++newest) {
    ASSIGN_OR_RETURN(auto store, try_state(options, *newest));
    if (store == nullptr) continue;
    directories.erase(std::next(newest).base());
    RETURN_IF_ERROR(remove_all(options, directories));
    return store;
  }
  if (options.log_base > options.first.index) {
    return raft::fail(raft::ErrorCode::kCorruption, options.path,
                      "contains no database that reaches entry " + std::to_string(options.log_base.value()) +
                          ", after which the log begins");
  }
  return make_state(options);
}

}  // namespace

raft::Result<std::unique_ptr<KvStateMachine>> KvStateMachine::open(const KvStateMachineOptions& options) {
  RAFT_CHECK(options.env != nullptr);
  if (options.first.index > options.log_base) {
    return raft::fail(raft::ErrorCode::kInvalidArgument, options.path,
                      "the first state is at entry " + std::to_string(options.first.index.value()) +
                          ", but the log begins behind entry " + std::to_string(options.log_base.value()));
  }
  ASSIGN_OR_RETURN(auto store, choose_state(options));
  auto state =
      std::make_unique<ReplicatedState>(std::move(store), options.sessions, options.supported_version);
  RETURN_IF_ERROR(state->abandoned.find(*options.env, options.path, state->store->applied().index));
  RETURN_IF_ERROR(state->load_tables(*state->store));
  return std::make_unique<KvStateMachine>(options, std::move(state));
}

}  // namespace kv
