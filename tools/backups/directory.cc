// Reads the state of a member as a snapshot.
#include <leveldb/env.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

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

kv::DataDirectory find_directory(const std::string& root, const std::string& log) {
  kv::DataDirectory found = kv::DataDirectory::find(root);
  return log.empty() ? std::move(found) : kv::DataDirectory(found.root(), log);
}

/// The files of a member and its complete state. The fields are in the order of creation, as each needs those
/// before it.
struct DirectoryInput final : Input {
  DirectoryInput(const std::string& root, const std::string& log, const kv::Identity& owner)
      : Input(root), directory(find_directory(root, log)), identity(owner) {}

  Outcome<std::string> next() override { return outcome_of(source->read(kReadBytes)); }
  Outcome<void> verify_rest() override {
    if (foreign_log) return refuse(kExitData, foreign_log->error().text());
    const raft::Result<void> log = log_fault ? raft::fail(*log_fault) : verify_files(paths.log);
    // The log can be elsewhere (--wal-dir of kvd). The warning says that it was not found.
    if (!log && log.error().code != raft::ErrorCode::kNotFound) return refuse(damage_in(name(), log.error()));
    if (const auto own =
            log ? kv::MemberFiles(directory).check_log(identity, std::nullopt) : raft::Result<void>();
        !own)
      return refuse(kExitData, own.error().text());
    TRY(verify_proof());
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

  [[nodiscard]] Outcome<void> verify_proof() const {
    const kv::MemberFiles member(directory);
    TRY_ASSIGN(const kv::Survey survey, member.survey(identity));
    for (const auto& [content, file] :
         {std::pair(survey.parts.owner.content, kv::MemberFiles::owner_file(paths.log)),
          std::pair(survey.parts.log_lineage.content, member.log_lineage_file()),
          std::pair(survey.parts.state_lineage.content, member.state_lineage_file())}) {
      if (content == raft::Content::kDamaged)
        return refuse(
            kExitData,
            file +
                ": is damaged; nothing is missing, and the next start writes it again, but check the disk");
    }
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

  /// Fails, and sets `foreign_log`, if the entries of the log must not be applied.
  raft::Result<void> check_log_is_own(const std::optional<raft::OpenedParts>& opened) {
    const bool is_known = identity != kv::Identity();
    auto survey = kv::MemberFiles(directory).survey(is_known ? std::optional(identity) : std::nullopt);
    if (!survey) return is_damaged ? raft::Result<void>() : raft::fail(survey.error());
    survey->parts.opened = opened;
    const auto fault = raft::find_foreign_log(survey->parts);
    if (!fault) return {};
    foreign_log = kv::explain(*fault, *survey);
    return raft::fail(foreign_log->fault);
  }

  kv::DataDirectory directory;
  kv::Identity identity;
  kv::MemberPaths paths{.states = directory.states(), .log = directory.log()};
  std::vector<kv::MemberInfo> initial_members =
      raft::members_of_first_state(kv::MemberFiles(directory), identity)
          .value_or(std::vector<kv::MemberInfo>());
  std::unique_ptr<leveldb::Env> disk = raft::make_posix_env({});
  raft::OverlayEnv files{disk.get(), raft::OverlayWork::kRun};  // as they were at one moment
  raft::OverlayEnv applied{&files, raft::OverlayWork::kRun};    // with the entries of the log
  ScratchDirectory work;                                        // for a state that is built again
  std::unique_ptr<leveldb::Env> work_disk = raft::make_disk_env({});
  std::unique_ptr<kv::KvStateMachine> machine;
  std::unique_ptr<raft::SnapshotSource> source;  // opened by rewind()
  std::string warning;
  std::optional<raft::Error> log_fault;  // why the log could not be applied
  std::optional<kv::Refusal> foreign_log;
  bool is_damaged = false;  // so a small file that cannot be read must not cost the log
};

std::string describe_rest(const kv::CompleteState& state) {
  if (state.uncertain == 0) return "";
  return "the log has " + std::to_string(state.uncertain) + " more commands, up to entry " +
         std::to_string(state.log.last.value()) + ", which are not known to be committed and are left out; " +
         "if all other members are lost, kvd recover includes them";
}

raft::Result<void> open_machine(DirectoryInput& state) {
  RETURN_IF_ERROR(kv::pin_member(state.files, state.paths));
  const auto check_parts = [&state](raft::EntryId applied, const raft::LogState& log) {
    return state.check_log_is_own(raft::OpenedParts::of(applied, log));
  };
  const kv::CompleteStateOptions options{.env = &state.applied,
                                         .paths = state.paths,
                                         .cluster_id = state.identity.cluster,
                                         .self = raft::NodeId(state.identity.member),
                                         .initial_members = state.initial_members,
                                         .check_parts = check_parts};
  // The log also chooses among the databases, so a foreign one must not even be opened.
  const auto own = state.check_log_is_own(std::nullopt);
  auto complete = own ? kv::open_complete_state(options) : raft::fail(own.error());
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
                  "; if there were later changes of keys, users, roles and authentication, they are missing";
  if (state.log_fault->code == raft::ErrorCode::kCorruption && !state.foreign_log)
    state.warning += "; kvwal repair may save them";
  if (state.log_fault->code == raft::ErrorCode::kNotFound || state.foreign_log)
    state.warning +=
        "; if the log is elsewhere, name it with --wal-dir, or for a restore with --source-wal-dir";
  return {};
}

raft::Result<std::unique_ptr<DirectoryInput>> open_state(const std::string& directory, const std::string& log,
                                                         const kv::Identity& identity, bool is_damaged) {
  for (int attempt = 1;; ++attempt) {
    auto state = std::make_unique<DirectoryInput>(directory, log, identity);
    state->is_damaged = is_damaged;
    const auto opened = open_machine(*state);
    const auto fault = opened ? state->log_fault : std::optional(opened.error());
    if (fault && fault->code == raft::ErrorCode::kCorruption && attempt < kAttempts) continue;
    if (!opened) return raft::fail(opened.error());
    return state;
  }
}

/// Says what is lost of a log whose entries up to `applied` are in the saved state.
std::string describe_log_loss(DirectoryInput& state, raft::Index applied) {
  if (state.foreign_log)
    return "the log is left out, so an unknown number of writes after entry " +
           std::to_string(applied.value()) + " may be lost";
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
  const kv::MemberPaths paths{.states = state.paths.states, .log = state.foreign_log ? "" : state.paths.log};
  auto rebuilt =
      kv::rebuild_state(state.files, paths, state.identity.cluster, *state.work_disk, state.work.path());
  if (rebuilt) {
    state.machine = std::move(rebuilt->machine);
    salvaged.rebuilt = std::move(rebuilt->content);
    return {};
  }
  if (state.initial_members.empty() || state.foreign_log) return refuse(failure_of(rebuilt.error()));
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

Outcome<std::unique_ptr<Input>> open_directory(const std::string& directory, const std::string& log) {
  TRY(check_readable(directory));
  const auto identity = kv::DataDirectory(directory).identity();
  if (!identity) return refuse(damage_in(directory, identity.error()));
  auto state = open_state(directory, log, *identity, false);
  if (!state) return refuse(damage_in(directory, state.error()));
  if (!log.empty() && (*state)->foreign_log) return refuse(kExitData, (*state)->foreign_log->fault.text());
  if (!log.empty() && (*state)->log_fault) return refuse(failure_of(*(*state)->log_fault));
  TRY((*state)->rewind());
  if (const std::string& warning = (*state)->warning; !warning.empty())
    print_warning(directory + ": " + warning);
  return std::move(*state);
}

Outcome<void> with_verdict_of_start(Outcome<void> verified, const std::string& path, const std::string& log) {
  const kv::DataDirectory directory = find_directory(path, log);
  if (!directory.files().exists(directory.member()) && !directory.identity()) return verified;
  const auto survey = kv::MemberFiles(directory).survey();
  if (!survey || survey->is_of_etcd) return verified;
  const kv::Verdict verdict = kv::judge(*survey);
  const auto* const refusal = std::get_if<kv::Refusal>(&verdict);
  if (refusal != nullptr && (verified || verified.error().text != refusal->error().text()))
    print_warning("kvd would not start here: " + refusal->error().text());
  return verified;
}

Outcome<SalvagedDirectory> open_damaged_directory(const std::string& directory, const std::string& log,
                                                  const std::string& work) {
  TRY(check_readable(directory));
  SalvagedDirectory salvaged;
  const auto identity = kv::DataDirectory(directory).identity();
  if (!identity) salvaged.damage.push_back(identity.error().text());
  const kv::Identity known = identity ? *identity : kv::Identity();
  auto state = open_state(directory, log, known, true);
  if (!state) {
    salvaged.damage.push_back(state.error().text());
    state = std::make_unique<DirectoryInput>(directory, log, known);
    (*state)->is_damaged = true;
    if (const auto own = (*state)->check_log_is_own(std::nullopt);
        !own && own.error().text() != salvaged.damage.back())
      salvaged.damage.push_back(own.error().text());
    TRY((*state)->work.create_in(work, "salvage"));
    TRY(rebuild(**state, salvaged));
  } else if ((*state)->log_fault) {
    salvaged.damage.push_back((*state)->log_fault->text());
  }
  DirectoryInput& open = **state;
  const raft::Index before = open.machine->applied().index;
  if ((open.log_fault || salvaged.rebuilt) && !open.foreign_log) {
    // A log that is damaged was not compared with the state before.
    if (const auto own = open.check_log_is_own(raft::OpenedParts{.applied = open.machine->applied()}); !own)
      salvaged.damage.push_back(own.error().text());
  }
  if (!salvaged.damage.empty() && before.value() > 0 && !open.foreign_log)
    TRY(kv::apply_damaged_log(*open.machine, open.files, open.paths.log));
  salvaged.log_loss =
      salvaged.damage.empty() ? open.warning : describe_log_loss(open, open.machine->applied().index);
  salvaged.auth_doubts = auth_doubts_of(open, salvaged, before);
  TRY(open.rewind());
  salvaged.input = std::move(*state);
  return salvaged;
}

}  // namespace tools
