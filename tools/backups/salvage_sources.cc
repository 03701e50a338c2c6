#include "tools/backups/salvage_sources.h"

#include <leveldb/env.h>

#include <algorithm>
#include <filesystem>
#include <ranges>
#include <utility>

#include "libkv/backup/backup_directory.h"
#include "libkv/backup/service_record.h"
#include "libkv/backup/settings.h"
#include "libkv/directory/member_files.h"
#include "libkv/machine/states/state_directory.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "libraft/lifecycle/bootstrap_file.h"
#include "tools/backups/input.h"

namespace tools {
namespace {

using kv::backup::Mark;
using Kind = kv::SourceState::Kind;

}  // namespace

MemberSources::MemberSources(const std::string& root, const std::string& log, std::string work)
    : directory_(find_directory(root, log)), work_parent_(std::move(work)) {}

Outcome<void> MemberSources::open() {
  is_running_ = is_log_locked(paths_.log);
  find_identities();
  // These come before the member's files, so that they are not ahead of the log of a running member.
  confirmed_ = kv::read_confirmation(directory_.home() + kv::kConfirmationFile);
  if (confirmed_ && confirmed_->cluster != cluster()) confirmed_.reset();
  find_backups();
  TRY(kv::pin_member(files_, paths_));
  TRY(find_database());
  return find_log();
}

void MemberSources::add_state(const kv::SourceState& facts, State state) {
  facts_.states.push_back(facts);
  states_.push_back(std::move(state));
}

Outcome<void> MemberSources::note(const raft::Error& error) {
  if (error.cause != raft::Cause::kOther) return refuse(error);
  damage_.push_back(error.text());
  return {};
}

void MemberSources::find_identities() {
  const kv::MemberFiles member(directory_);
  const auto identity = directory_.identity();
  if (!identity) damage_.push_back(identity.error().text());
  if (identity) identities_.push_back(*identity);
  if (const auto survey = member.survey();
      survey && survey->parts.owner.is_valid() && !raft::find_foreign_log(survey->parts))
    identities_.push_back(survey->parts.owner.value);
  for (const kv::Identity& one : identities_) {
    if (initial_members_.empty())
      initial_members_ = raft::members_of_first_state(member, one).value_or(std::vector<kv::MemberInfo>());
  }
  if (!initial_members_.empty())
    add_state({.kind = Kind::kFirst, .end = {.last = kv::kBootstrapEntry}}, {.name = "the empty state"});
}

void MemberSources::find_backups() {
  const auto settings = kv::backup::read_settings(kv::backup::settings_path());
  if (!settings || settings->backup_dir == kv::backup::kSettingOff) return;
  kv::backup::BackupDirectory backups(settings->backup_dir);
  if (std::error_code ignored;
      !std::filesystem::equivalent(kv::DataDirectory(settings->data_dir).top(), directory_.top(), ignored)) {
    if (cluster() != 0 && !kv::backup::part_of(backups.read_backups(), cluster()).backups.empty()) {
      print_warning("the backups in " + settings->backup_dir + " are not used, because they belong to " +
                    settings->data_dir + "; they may have more, so salvage the data at that path");
    }
    return;
  }
  backup_dir_ = settings->backup_dir;
  auto all = backups.read();
  // Every installation has the settings, but not everybody has backups. An empty directory may be a mount
  // point.
  const bool has_service = kv::backup::read_service_record(directory_.home()).has_value();
  if (!all && (all.error().code != raft::ErrorCode::kNotFound || has_service || settings->asks_for_backups()))
    unread_backups_ = all.error().text();
  if (all && has_service && all->backups.empty() && all->pieces.empty() && all->damage.empty())
    unread_backups_ = backup_dir_ + ": contains no backup";
  if (!all) all = backups.read_backups();
  for (const std::string& damage : all->damage) print_warning(damage);
  // If the files of the member disagree on the cluster, the backups show which of them is damaged.
  std::ranges::stable_partition(identities_, [&](const kv::Identity& one) {
    return !kv::backup::part_of(*all, one.cluster).backups.empty();
  });
  const kv::backup::History history = backups.current(cluster());
  const kv::backup::Catalog own = kv::backup::part_of(*all, history.cluster, history.branch);
  for (const kv::backup::Backup& one : own.backups)
    add_state({.end = {.last = {.index = raft::Index(one.index)}}, .saved = one.time}, {.name = one.path});
  auto archive = kv::backup::Archive::open(backups.archive_of(history), history.cluster);
  if (!archive) return;
  archive_ = std::move(*archive);
  facts_.archive = {.indexes = kv::backup::IndexSet(own.pieces),
                    .mark_at = [this](raft::Index index) { return archive_->mark_at(index); },
                    .last = kv::backup::last_mark(own.pieces).index};
  for (const kv::Confirmation& one : archive_->confirmations())
    facts_.archive.last = std::max(facts_.archive.last, raft::Index(one.index));
}

/// As in a restore, the time of a wrong clock proves nothing.
kv::backup::StateEnd MemberSources::comparable(kv::backup::StateEnd end) const {
  if (end.written > kv::backup::Time(raft::wall_clock_now() + kv::backup::kClockSlack) ||
      (archive_ && kv::backup::is_misdated(archive_->clock_faults(), end.written)))
    end.written = kv::backup::Time();
  return end;
}

Outcome<void> MemberSources::find_database() {
  TRY_ASSIGN(const auto numbers, kv::state_directories(files_, paths_.states));
  for (const raft::Index number : numbers | std::views::reverse) {
    // Opening a state deletes the others, and entries are applied to it, so each has an overlay of its own.
    auto env = std::make_unique<raft::OverlayEnv>(&files_, raft::OverlayWork::kRun);
    auto machine =
        kv::open_state_for_log({.env = env.get(), .paths = paths_, .cluster_id = cluster()}, number);
    if (!machine) TRY(note(machine.error()));
    if (!machine || (*machine)->applied().index == raft::Index()) continue;
    const kv::SourceState facts{.kind = Kind::kDatabase, .end = comparable(kv::backup::end_of(**machine))};
    add_state(facts, {.name = "the database", .env = std::move(env), .machine = std::move(*machine)});
    return {};
  }
  auto rest = kv::DamagedDatabase::open(files_, paths_.states);
  if (!rest)
    return initial_members_.empty() || rest.error().cause != raft::Cause::kOther ? note(rest.error())
                                                                                 : Outcome<void>();
  database_ = std::move(*rest);
  add_state({.kind = Kind::kDatabase, .end = comparable(database_->end()), .is_damaged = true},
            {.name = "what is readable of the database"});
  return {};
}

bool MemberSources::is_foreign(const raft::InspectedLog& log) {
  auto survey = kv::MemberFiles(directory_).survey();
  if (!survey) return false;  // a small file that cannot be read must not cost the log
  if (const auto database = std::ranges::find(facts_.states, Kind::kDatabase, &kv::SourceState::kind);
      database != facts_.states.end() && database->end.last.index != raft::Index()) {
    // A damaged log may lack the entry that begins a term.
    survey->parts.opened = log.damage ? raft::OpenedParts{.applied = database->end.last}
                                      : raft::OpenedParts::of(database->end.last, log.log.state);
  }
  const auto fault = raft::find_foreign_log(survey->parts);
  if (fault) damage_.push_back(kv::explain(*fault, *survey).fault.text());
  return fault.has_value();
}

Outcome<void> MemberSources::find_log() {
  const auto log = raft::inspect_log(files_, paths_.log, [this](const raft::Entry& entry) {
    log_marks_.push_back(kv::backup::mark_of(entry));
  });
  if (!log) return log.error().code == raft::ErrorCode::kNotFound ? note(log.error()) : refuse(log.error());
  log_ = is_foreign(*log) ? Log::kForeign : Log::kOwn;
  if (log_ == Log::kForeign) return {};
  if (log->damage) damage_.push_back(log->damage->text());
  for (const Mark& one : log_marks_) facts_.log.indexes.add(one.index, one.index);
  facts_.log.mark_at = [this](raft::Index index) {
    return std::optional(*std::ranges::lower_bound(log_marks_, index, {}, &Mark::index));
  };
  facts_.log.last = log->log.state.last;
  facts_.is_log_end_known = log->end_is_known;
  is_log_torn_ = log->torn_bytes > 0;
  if (confirmed_ && raft::Index(confirmed_->index) > facts_.log.last) facts_.is_log_end_known = false;
  return {};
}

std::vector<kv::Confirmation> MemberSources::confirmations(bool is_archive_foreign) const {
  std::vector<kv::Confirmation> all;
  if (archive_ && !is_archive_foreign) all = archive_->confirmations();
  if (confirmed_) all.push_back(*confirmed_);
  return all;
}

Outcome<std::string> MemberSources::new_work_directory() {
  if (work_.path().empty())
    TRY(work_parent_.empty() ? work_.create("salvage", "/var/tmp")
                             : work_.create_in(work_parent_, "salvage"));
  std::string path = work_.path() + "/" + std::to_string(++work_directories_);
  TRY(raft::create_directories_durably(path));
  return path;
}

Outcome<std::unique_ptr<kv::KvStateMachine>> MemberSources::read_backup(const std::string& file) {
  TRY_ASSIGN(const auto snapshot, open_input(file));
  TRY_ASSIGN(const kv::SnapshotHeader header, snapshot->header());
  TRY_ASSIGN(const std::string work, new_work_directory());
  TRY(write_state(*snapshot, "reading",
                  {.env = work_disk_.get(),
                   .path = kv::state_path(work, header.last.index),
                   .cluster_id = cluster(),
                   .file_checksum = kv::FileChecksum::kAllowed}));
  return outcome_in(
      *snapshot,
      kv::open_state_for_log({.env = work_disk_.get(), .paths = {.states = work}, .cluster_id = cluster()},
                             header.last.index));
}

Outcome<kv::KvStateMachine*> MemberSources::open_state(std::size_t number) {
  State& state = states_[number];
  kv::SourceState& facts = facts_.states[number];
  if (state.machine) return state.machine.get();
  if (facts.kind == Kind::kFirst) {
    TRY_ASSIGN(const std::string work, new_work_directory());
    TRY_ASSIGN(state.machine, kv::open_state_for_log({.env = work_disk_.get(),
                                                      .paths = {.states = work},
                                                      .cluster_id = cluster(),
                                                      .initial_members = initial_members_},
                                                     kv::kBootstrapEntry.index));
    return state.machine.get();
  }
  auto machine = read_backup(state.name);
  if (!machine && machine.error().exit != kExitData) return refuse(machine.error());
  if (machine) {
    state.machine = std::move(*machine);
    const kv::backup::StateEnd end = kv::backup::end_of(*state.machine);
    facts.end = comparable(end);
    if (facts.end.written != end.written) facts.saved = kv::backup::Time();
  } else {
    facts.is_damaged = true;
    print_warning(state.name + ": is damaged, and is left out");
  }
  return state.machine.get();
}

Outcome<kv::RebuiltState> MemberSources::rebuild(std::optional<kv::EndMark> until,
                                                 std::vector<const kv::KvStateMachine*> donors) {
  TRY_ASSIGN(std::string work, new_work_directory());
  return outcome_of(database_->rebuild({.cluster_id = cluster(),
                                        .disk = work_disk_.get(),
                                        .work = std::move(work),
                                        .until = until,
                                        .donors = std::move(donors)}));
}

Outcome<void> MemberSources::apply(kv::KvStateMachine& machine, const std::vector<kv::Replay::Span>& spans) {
  for (const kv::Replay::Span& span : spans) {
    Outcome<void> read;
    TRY(kv::apply_entries(machine, [&](const raft::EntryVisitor& apply_one) {
      const auto add = [&](const raft::Entry& entry) {
        if (entry.index <= span.last) apply_one(entry);
        return entry.index < span.last;
      };
      if (!span.is_archived) {
        read = read_log(add);
      } else if (const auto content = archive_->read(machine.applied().index, add); !content) {
        read = note(content.error());
      }
    }));
    TRY(read);
  }
  return {};
}

Outcome<void> MemberSources::read_log(const raft::EntryVisitor& visit) {
  if (log_ == Log::kOwn) TRY(raft::inspect_log(files_, paths_.log, visit));
  return {};
}

void MemberSources::read_archive(raft::Index after, const raft::EntryVisitor& visit) const {
  const auto take = [&](const raft::Entry& entry) {
    visit(entry);
    return true;
  };
  while (const auto run = facts_.archive.indexes.first_not_in({}, after)) {
    static_cast<void>(archive_->read(raft::Index(run->first - 1), take));  // its damage was reported
    after = raft::Index(run->second);
  }
}

}  // namespace tools
