// Reads the state of a member as a snapshot.
#include <fcntl.h>
#include <leveldb/env.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/member_files.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/member/cluster_config.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/mvcc/table_row.h"
#include "libraft/base/descriptor.h"
#include "libraft/core/snapshot.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/disk/read_only.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "tools/backups/input.h"
#include "tools/backups/summary.h"
#include "tools/common/cli/outcome.h"

namespace tools {
namespace {

/// A running member can delete entries from its log between the moments at which its state and its log are
/// pinned. This is so rare that a second attempt succeeds.
constexpr int kAttempts = 3;

/// The files of a member and its complete state. The fields are in the order of creation, as each needs those
/// before it.
struct DirectoryInput final : Input {
  DirectoryInput(const std::string& root, const std::string& log, const kv::Identity& owner)
      : Input(root), directory(find_directory(root, log)), identity(owner) {}

  Outcome<std::string> next() override { return outcome_of(source->read(kReadBytes)); }
  [[nodiscard]] Outcome<void> check_whole(Use use) const override {
    if (log_fault) {
      const bool is_elsewhere = log_fault->code == raft::ErrorCode::kNotFound || foreign_log;
      return refuse(is_elsewhere ? kExitData : failure_of(*log_fault).exit,
                    name() + ": may lack changes of keys and users after entry " +
                        std::to_string(machine->applied().index.value()) +
                        ", because the log cannot be used: " + log_fault->text() +
                        (is_elsewhere ? "; if the log is elsewhere, name it with --wal-dir, or for a restore "
                                        "with --source-wal-dir"
                                      : "") +
                        "; to save what is readable, run: " + salvage_command(name()),
                    log_fault->cause);
    }
    // A running member always has writes under way. Those of a stopped one may have been acknowledged.
    if (use == Use::kLook || uncertain == 0 || is_log_locked(paths.log)) return {};
    return refuse(
        kExitData,
        name() +
            ": the last commands in its log may have been acknowledged; to save the state with them, run: " +
            salvage_command(name(), directory.has_separate_log() ? paths.log : ""));
  }
  Outcome<void> verify_rest() override {
    if (foreign_log) return refuse(kExitData, foreign_log->error().text());
    TRY(check_whole(Use::kLook));
    if (const auto log = verify_files(paths.log); !log) return refuse(damage_in(name(), log.error()));
    if (const auto own = kv::MemberFiles(directory).check_log(identity, std::nullopt); !own)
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
    auto survey = kv::MemberFiles(directory).survey(identity);
    if (!survey) return raft::fail(survey.error());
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
  std::unique_ptr<kv::KvStateMachine> machine;
  std::unique_ptr<raft::SnapshotSource> source;  // opened by rewind()
  std::uint64_t uncertain = 0;                   // commands in the log that are not known to be committed
  raft::Index log_end;
  std::optional<raft::Error> log_fault;  // why the log could not be applied
  std::optional<kv::Refusal> foreign_log;
};

raft::Result<void> open_machine(DirectoryInput& state, bool use_saved_index = false) {
  RETURN_IF_ERROR(kv::pin_member(state.files, state.paths));
  const auto check_parts = [&state](raft::EntryId applied, const raft::LogState& log) {
    return state.check_log_is_own(raft::OpenedParts::of(applied, log));
  };
  const kv::CompleteStateOptions options{.env = &state.applied,
                                         .paths = state.paths,
                                         .cluster_id = state.identity.cluster,
                                         .self = raft::NodeId(state.identity.member),
                                         .initial_members = state.initial_members,
                                         .check_parts = check_parts,
                                         .use_saved_index = use_saved_index};
  // The log also chooses among the databases, so a foreign one must not even be opened.
  const auto own = state.check_log_is_own(std::nullopt);
  auto complete = own ? kv::open_complete_state(options) : raft::fail(own.error());
  if (complete) {
    state.machine = std::move(complete->machine);
    state.uncertain = complete->uncertain;
    state.log_end = complete->log.last;
    return {};
  }
  // The state may still be readable without the log.
  auto machine = kv::open_state_without_log(options);
  if (!machine) return raft::fail(std::move(complete.error()));
  state.machine = std::move(*machine);
  state.log_fault = std::move(complete.error());
  return {};
}

raft::Result<std::unique_ptr<DirectoryInput>> open_state(const std::string& directory, const std::string& log,
                                                         const kv::Identity& identity) {
  for (int attempt = 1;; ++attempt) {
    auto state = std::make_unique<DirectoryInput>(directory, log, identity);
    const auto opened = open_machine(*state);
    const auto fault = opened ? state->log_fault : std::optional(opened.error());
    if (fault && fault->code == raft::ErrorCode::kCorruption && attempt < kAttempts) continue;
    if (!opened) return raft::fail(opened.error());
    return state;
  }
}

void warn_of_uncertain_commands(const DirectoryInput& state) {
  if (state.uncertain != 0) {
    print_warning(state.name() + ": the log has " + std::to_string(state.uncertain) +
                  " more commands, up to entry " + std::to_string(state.log_end.value()) +
                  ", which are not known to be committed and are left out; if all other members are lost, "
                  "kvd recover includes them");
  }
}

/// Passes on the rows of a snapshot that describe `found`: its lease, and the records of its revision.
raft::Result<void> read_rows_of(const kv::KeyValue& found, kv::DatabaseSnapshot& rows,
                                const SnapshotKeys::TakeRow& take) {
  const std::string lease = kv::numbered_key(kv::kLeasePrefix, static_cast<std::uint64_t>(found.lease));
  ASSIGN_OR_RETURN(const auto granted, rows.get(lease));
  if (granted) RETURN_IF_ERROR(take(lease, *granted));
  const std::string end = kv::record_key({.main = found.mod_revision, .sub = UINT32_MAX});
  for (rows.seek(kv::record_key({.main = found.mod_revision, .sub = 0})); rows.valid() && rows.key() <= end;
       rows.next())
    RETURN_IF_ERROR(take(rows.key(), rows.value()));
  return rows.status();
}

}  // namespace

std::optional<SnapshotKeys> look_up_in_directory(const std::string& directory, const std::string& log,
                                                 const std::string& key, std::int64_t revision) {
  const auto identity = kv::DataDirectory(directory).identity();
  if (!identity) return std::nullopt;
  DirectoryInput state(directory, log, *identity);
  if (!open_machine(state, /*use_saved_index=*/true) || state.log_fault) return std::nullopt;
  const auto found = state.machine->view().range({.key = key, .range_end = {}, .revision = revision});
  if (!found) return std::nullopt;
  auto keys = SnapshotKeys::collect({.prefix = key, .exact = true}, [&](const SnapshotKeys::TakeRow& take) {
    if (found->kvs.empty()) return Outcome<void>();
    return outcome_of(read_rows_of(found->kvs.front(), *state.machine->open_rows(), take));
  });
  if (!keys || keys->index().size() != found->kvs.size()) return std::nullopt;
  warn_of_uncertain_commands(state);
  return std::move(*keys);
}

bool is_log_locked(const std::string& log) {
  const raft::Descriptor file(::open((log + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC));
  struct flock whole{};
  whole.l_type = F_WRLCK;
  return file && ::fcntl(*file, F_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;
}

kv::DataDirectory find_directory(const std::string& root, const std::string& log) {
  kv::DataDirectory found = kv::DataDirectory::find(root);
  return log.empty() ? std::move(found) : kv::DataDirectory(found.root(), log);
}

Outcome<std::unique_ptr<Input>> open_directory(const std::string& directory, const std::string& log) {
  TRY(check_readable(directory));
  const auto identity = kv::DataDirectory(directory).identity();
  if (!identity) return refuse(damage_in(directory, identity.error()));
  auto state = open_state(directory, log, *identity);
  if (!state) return refuse(damage_in(directory, state.error()));
  if (!log.empty() && (*state)->foreign_log) return refuse(kExitData, (*state)->foreign_log->fault.text());
  if (!log.empty() && (*state)->log_fault) return refuse(failure_of(*(*state)->log_fault));
  TRY((*state)->rewind());
  warn_of_uncertain_commands(**state);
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

}  // namespace tools
