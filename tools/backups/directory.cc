// Reads the state of a member as a snapshot.
#include <leveldb/env.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/member_files.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/member/cluster_config.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/salvage/member_salvager.h"
#include "libraft/cluster/founding_file.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/disk/read_only.h"
#include "libraft/log/inspect.h"
#include "libraft/node/snapshot.h"
#include "tools/backups/input.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/scratch_directory.h"

namespace tools {
namespace {

/// A running member can delete entries from its log between the moments at which its state and its log are
/// pinned. This is so rare that a second attempt succeeds.
constexpr int kAttempts = 3;

/// The files of a member and its complete state. The fields are in the order of creation, as each needs those
/// before it.
struct DirectoryInput final : Input {
  DirectoryInput(const std::string& root, const kv::Identity& owner)
      : Input(root), directory(kv::DataDirectory::find(root)), identity(owner) {}

  Outcome<std::string> next() override { return outcome_of(source->read(kReadBytes)); }
  Outcome<void> verify_rest() override {
    const raft::Result<void> log = log_fault ? raft::fail(*log_fault) : verify_files(paths.log);
    // The log can be elsewhere (--wal-dir of kvd). The warning says that it was not found.
    if (!log && log.error().code != raft::ErrorCode::kNotFound) return refuse(damage_in(name(), log.error()));
    if (const auto own = log ? directory.check_log(identity) : raft::Result<void>(); !own)
      return refuse(kExitData, own.error().text());
    TRY_ASSIGN(const auto states, kv::stored_states(files, paths.states));
    for (const kv::StoredState& one : states) {
      const auto whole = verify_files(one.path);
      if (whole) continue;
      Failure failure = failure_of(whole.error());
      failure.text += "; nothing is missing, because the log has the entries, but check the disk";
      return refuse(std::move(failure));
    }
    return {};
  }
  Outcome<void> rewind() override {
    TRY_ASSIGN(source, machine->open_snapshot());
    return {};
  }

  raft::Result<void> verify_files(const std::string& path) {
    ASSIGN_OR_RETURN(const auto state, kv::Database::open(&files, path, kv::Database::Access::kRead));
    for (const std::string& part : state->directories()) {
      ASSIGN_OR_RETURN(const auto database,
                       raft::ReadOnlyDatabase::open(files, part, raft::LogRecoveryMode::kPointInTime));
      RETURN_IF_ERROR(database->verify());
    }
    return {};
  }

  kv::DataDirectory directory;
  kv::Identity identity;
  kv::MemberPaths paths{.states = directory.states(), .log = directory.log()};
  std::vector<kv::MemberInfo> initial_members =
      raft::members_of_first_state(kv::MemberFiles(directory), identity);
  std::unique_ptr<leveldb::Env> disk = raft::make_posix_env({});
  raft::OverlayEnv files{disk.get(), raft::OverlayWork::kRun};  // as they were at one moment
  raft::OverlayEnv applied{&files, raft::OverlayWork::kRun};    // with the entries of the log
  ScratchDirectory work;                                        // for a state that is built again
  std::unique_ptr<leveldb::Env> work_disk = raft::make_disk_env({});
  std::unique_ptr<kv::KvStateMachine> machine;
  std::unique_ptr<raft::SnapshotSource> source;  // opened by rewind()
  std::string warning;
  std::optional<raft::Error> log_fault;  // why the log could not be applied
};

std::string describe_rest(const kv::CompleteState& state) {
  if (state.uncertain == 0) return "";
  return "the log has " + std::to_string(state.uncertain) + " more commands, up to entry " +
         std::to_string(state.log.last.value()) + ", which are not known to be committed and are left out; " +
         "if all other members are lost, kvd recover includes them";
}

raft::Result<void> open_machine(DirectoryInput& state) {
  RETURN_IF_ERROR(kv::pin_member(state.files, state.paths));
  const kv::CompleteStateOptions options{.env = &state.applied,
                                         .paths = state.paths,
                                         .cluster_id = state.identity.cluster,
                                         .self = raft::NodeId(state.identity.member),
                                         .initial_members = state.initial_members};
  auto complete = kv::open_complete_state(options);
  if (complete) {
    state.machine = std::move(complete->machine);
    state.warning = describe_rest(*complete);
    return {};
  }
  // The state may still be readable without the log.
  auto machine = kv::open_state_without_log(options);
  if (!machine) return raft::fail(std::move(complete.error()));
  state.machine = std::move(*machine);
  state.log_fault = std::move(complete.error());
  state.warning = "only the entries up to " + std::to_string(state.machine->applied().index.value()) +
                  " are included, because the log cannot be used: " + state.log_fault->text() +
                  "; later changes of keys, users, roles and authentication are missing";
  if (state.log_fault->code == raft::ErrorCode::kCorruption) state.warning += "; kvwal repair may save them";
  return {};
}

raft::Result<std::unique_ptr<DirectoryInput>> open_state(const std::string& directory,
                                                         const kv::Identity& identity) {
  for (int attempt = 1;; ++attempt) {
    auto state = std::make_unique<DirectoryInput>(directory, identity);
    const auto opened = open_machine(*state);
    const auto fault = opened ? state->log_fault : std::optional(opened.error());
    if (fault && fault->code == raft::ErrorCode::kCorruption && attempt < kAttempts) continue;
    if (!opened) return raft::fail(opened.error());
    return state;
  }
}

/// Says what is lost of a log whose entries up to `applied` are in the saved state.
std::string describe_log_loss(DirectoryInput& state, raft::Index applied) {
  const auto log = raft::inspect_log(state.files, state.paths.log);
  if (log && log->end_is_known && log->log.state.last == applied) return "";
  return "the log is included up to entry " + std::to_string(applied.value()) +
         (log && log->log.state.last > applied
              ? "; the writes in later entries, at least up to entry " +
                    std::to_string(log->log.state.last.value()) + ", are lost"
              : "; an unknown number of later writes may be lost");
}

/// Builds a new state in `state.work`.
Outcome<void> rebuild(DirectoryInput& state, SalvagedDirectory& salvaged) {
  TRY(kv::pin_member(state.files, state.paths));
  auto rebuilt = kv::rebuild_state(state.files, state.paths, state.identity.cluster, *state.work_disk,
                                   state.work.path());
  if (rebuilt) {
    state.machine = std::move(rebuilt->machine);
    salvaged.rebuilt = std::move(rebuilt->content);
    return {};
  }
  if (state.initial_members.empty()) return refuse(failure_of(rebuilt.error()));
  // The log may still begin with the first entry of the cluster.
  TRY_ASSIGN(state.machine, kv::open_state_for_log({.env = state.work_disk.get(),
                                                    .paths = {.states = state.work.path() + "/first"},
                                                    .cluster_id = state.identity.cluster,
                                                    .initial_members = state.initial_members},
                                                   kv::kBootstrapEntry.index));
  TRY(kv::apply_damaged_log(*state.machine, state.files, state.paths.log));
  if (state.machine->applied() == kv::kBootstrapEntry) return refuse(failure_of(rebuilt.error()));
  return {};
}

/// Whether the files of the databases are intact, so that no row was lost or replaced by an older one.
bool has_intact_files(DirectoryInput& state) {
  const auto numbers = kv::state_directories(state.files, state.paths.states);
  return numbers && std::ranges::all_of(*numbers, [&](raft::Index number) {
           return state.verify_files(kv::state_path(state.paths.states, number)).has_value();
         });
}

/// `stored` is the last entry that the database had.
std::vector<std::string> auth_doubts_of(DirectoryInput& state, const SalvagedDirectory& salvaged,
                                        raft::Index stored) {
  std::vector<std::string> doubts;
  const raft::Index last = state.machine->applied().index;
  const auto& rebuilt = salvaged.rebuilt;
  if (rebuilt && (rebuilt->has_auth || !rebuilt->missing.empty() || !has_intact_files(state))) {
    doubts.emplace_back("it is not certain whether authentication was enabled");
    doubts.emplace_back(
        "users and roles may be missing, and deleted users, old passwords and revoked permissions may be "
        "back");
    if (last > stored) {
      doubts.push_back(
          "the log entries " + std::to_string(stored.next().value()) + " to " + std::to_string(last.value()) +
          " were applied with these, so denied writes may be included, and permitted ones left out");
    }
  }
  if (!salvaged.log_loss.empty()) {
    doubts.push_back(
        "after entry " + std::to_string(last.value()) +
        ", authentication may have been enabled, users deleted, passwords changed or permissions revoked");
  }
  return doubts;
}

}  // namespace

Outcome<std::unique_ptr<Input>> open_directory(const std::string& directory) {
  TRY(check_readable(directory));
  const auto identity = kv::DataDirectory(directory).identity();
  if (!identity) return refuse(damage_in(directory, identity.error()));
  auto state = open_state(directory, *identity);
  if (!state) return refuse(damage_in(directory, state.error()));
  TRY((*state)->rewind());
  if (const std::string& warning = (*state)->warning; !warning.empty())
    print_warning(directory + ": " + warning);
  return std::move(*state);
}

Outcome<SalvagedDirectory> open_damaged_directory(const std::string& directory, const std::string& work) {
  TRY(check_readable(directory));
  SalvagedDirectory salvaged;
  const auto identity = kv::DataDirectory(directory).identity();
  if (!identity) salvaged.damage.push_back(identity.error().text());
  const kv::Identity known = identity ? *identity : kv::Identity();
  auto state = open_state(directory, known);
  if (!state) {
    salvaged.damage.push_back(state.error().text());
    state = std::make_unique<DirectoryInput>(directory, known);
    TRY((*state)->work.create_in(work, "salvage"));
    TRY(rebuild(**state, salvaged));
  } else if ((*state)->log_fault) {
    salvaged.damage.push_back((*state)->log_fault->text());
  }
  DirectoryInput& open = **state;
  const raft::Index before = open.machine->applied().index;
  if (!salvaged.damage.empty() && before.value() > 0)
    TRY(kv::apply_damaged_log(*open.machine, open.files, open.paths.log));
  salvaged.log_loss =
      salvaged.damage.empty() ? open.warning : describe_log_loss(open, open.machine->applied().index);
  salvaged.auth_doubts = auth_doubts_of(open, salvaged, before);
  TRY(open.rewind());
  salvaged.input = std::move(*state);
  return salvaged;
}

}  // namespace tools
