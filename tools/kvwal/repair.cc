// kvwal repair: replaces a damaged log by one that continues from the database of the member.
#include <fcntl.h>
#include <leveldb/env.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <filesystem>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/link_tree.h"
#include "libkv/directory/member_files.h"
#include "libkv/machine/state_machine.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/member/cluster_config.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/text.h"
#include "libraft/cluster/founding_file.h"
#include "libraft/directory/machine_files.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/log/log_store.h"
#include "tools/backups/input.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/text.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {
namespace {

namespace fs = std::filesystem;

/// How much of the old log is copied at once.
constexpr std::size_t kCopiedBytes = 4U << 20U;

/// What the new log will contain.
struct RepairPlan {
  std::string problem;  // what is wrong with the old log; empty: nothing
  raft::EntryId base;   // the last entry that the database has applied
  raft::Index last;     // the last entry that is kept; base.index if there is none
  raft::Term term;
  std::vector<raft::EntryRange> lost;
  bool end_is_known = false;  // otherwise, more may be lost
  raft::Membership members;
  std::string name;  // of this member; may be empty
  std::vector<std::string> peer_urls;

  [[nodiscard]] bool is_only_voter() const { return members.voters.size() == 1 && members.outgoing.empty(); }
};

/// Opens the database as a member would, but changes no file. Sets `base`, `members`, `name` and `peer_urls`
/// of the result.
Outcome<RepairPlan> read_database(const std::string& data_dir, const kv::Identity& identity,
                                  raft::Index log_base) {
  const std::string states = kv::DataDirectory(data_dir).states();
  const auto disk = raft::make_posix_env({});
  raft::OverlayEnv env(disk.get(), raft::OverlayWork::kRun);
  TRY(kv::pin_member(env, {.states = states, .log = states}));
  TRY_ASSIGN(auto initial_members, raft::members_of_first_state(kv::MemberFiles(data_dir), identity));
  const auto machine = kv::open_state_for_log({.env = &env,
                                               .paths = {.states = states},
                                               .cluster_id = identity.cluster,
                                               .initial_members = std::move(initial_members)},
                                              log_base);
  if (!machine) {
    if (machine.error().cause != raft::Cause::kOther) return refuse(machine.error());
    return refuse(failure_of(machine.error()).exit,
                  machine.error().text() +
                      "; without its database, the log cannot be repaired; replace this member with "
                      "kvctl member replace, or run: " +
                      salvage_command(data_dir));
  }
  RepairPlan plan{.base = (*machine)->applied(), .members = (*machine)->configuration().members};
  for (const kv::MemberInfo& member : (*machine)->members()) {
    if (member.id.value() != identity.member) continue;
    plan.name = member.name;
    plan.peer_urls = member.peer_urls;
  }
  return plan;
}

/// The directory of the newest state, for a log that does not say where it begins.
Outcome<raft::Index> newest_state(const std::string& data_dir) {
  const auto env = raft::make_posix_env({});
  TRY_ASSIGN(const auto states, kv::stored_states(*env, kv::DataDirectory(data_dir).states()));
  return states.empty() ? kv::kBootstrapEntry.index : states.back().installed_at;
}

/// Nothing of a log with another history can be kept. Its term is, which can only be too high.
Outcome<RepairPlan> plan_new_log(const kv::Survey& survey, const raft::InspectedLog& log) {
  TRY_ASSIGN(const raft::Index newest, newest_state(survey.root));
  TRY_ASSIGN(RepairPlan plan, read_database(survey.root, survey.parts.identity.value, newest));
  plan.problem = kv::explain(raft::PartFault::kOtherHistory, survey).fault.text();
  if (survey.own_log_elsewhere)
    plan.problem += "; the log of this member was last in " + *survey.own_log_elsewhere;
  plan.last = plan.base.index;
  plan.term = std::max(log.log.record.hard_state.term, plan.base.term);
  return plan;
}

Outcome<RepairPlan> make_plan(kv::Survey survey) {
  const std::string& data_dir = survey.root;
  const std::string& wal = survey.log;
  const kv::Identity& identity = survey.parts.identity.value;
  TRY_ASSIGN(const raft::InspectedLog log, inspect(wal));
  if (raft::find_foreign_log(survey.parts)) return plan_new_log(survey, log);
  const raft::StateRecord& record = log.log.record;
  raft::Index log_base = log.log.state.base.index;
  if (record.sequence == 0) {
    TRY_ASSIGN(log_base, newest_state(data_dir));
  }
  TRY_ASSIGN(RepairPlan plan, read_database(data_dir, identity, log_base));
  // A damaged log may lack the entry that begins a term.
  survey.parts.opened =
      log.damage ? raft::OpenedParts{.applied = plan.base} : raft::OpenedParts::of(plan.base, log.log.state);
  if (raft::find_foreign_log(survey.parts)) return plan_new_log(survey, log);
  if (log.damage) plan.problem = log.damage->text();
  if (!log.damage && log.log.state.last < plan.base.index) {
    plan.problem = wal + ": ends with entry " + std::to_string(log.log.state.last.value()) +
                   ", but the database has applied entry " + std::to_string(plan.base.index.value());
  }
  const auto& changes = log.log.state.configurations;
  if (!changes.empty() && changes.back().index > plan.base.index) plan.members = changes.back().members;

  // The entries after the database are kept up to the first one that is missing.
  plan.last = std::max(plan.base.index, log.log.state.last);
  plan.end_is_known = log.end_is_known && log.log.state.last >= plan.base.index;
  std::vector<raft::EntryRange> missing = log.missing;
  if (record.sequence == 0 && !log.log.state.runs.empty())
    missing.insert(missing.begin(), {raft::Index(), log.log.state.runs.front().first.previous()});
  for (const auto& [first, last] : missing) {
    if (last <= plan.base.index) continue;
    const raft::Index begin = std::max(first, plan.base.index.next());
    plan.lost.push_back({begin, plan.last});
    plan.last = begin.previous();
    break;
  }
  const raft::Term newest = log.log.state.runs.empty() ? raft::Term() : log.log.state.runs.back().term;
  plan.term = std::max({record.hard_state.term, plan.base.term, newest});
  return plan;
}

void print_plan(const RepairPlan& plan) {
  std::printf("%s\n", plan.problem.c_str());
  std::printf("The database contains everything up to entry %" PRIu64 ", so older entries are not needed.\n",
              plan.base.index.value());
  if (plan.last > plan.base.index)
    std::printf("Kept: %s.\n", describe({{plan.base.index.next(), plan.last}}).c_str());
  if (plan.end_is_known) {
    std::printf("Lost: %s.\n", plan.lost.empty() ? "nothing" : describe(plan.lost).c_str());
    return;
  }
  const raft::Index known = plan.lost.empty() ? plan.last : plan.lost.back().last;
  std::printf("Lost: %spossibly an unknown number of entries after entry %" PRIu64
              ", because the end of the log cannot be verified. They may include acknowledged writes.\n",
              plan.lost.empty() ? "" : (describe(plan.lost) + ", and ").c_str(), known.value());
}

/// A member must not forget what it has confirmed to others, and a damaged log may have lost more than is
/// known.
Outcome<void> check_only_voter(const RepairPlan& plan, const kv::Identity& identity) {
  if (plan.is_only_voter()) return {};
  return refuse(kExitData,
                "only the log of a single member can be repaired; start the other members first, because "
                "this one then usually repairs itself. If they cannot regain a quorum, see MAJORITY LOST in "
                "kvd-recovery(7). If they have a quorum and this one stays down, replace it:\n"
                "  kvctl member replace " +
                    id_text(identity.member) + " " + (plan.name.empty() ? "NAME" : shell_word(plan.name)) +
                    " --peer-urls " +
                    (plan.peer_urls.empty() ? "URLS" : shell_word(raft::joined(plan.peer_urls, ","))) +
                    " --expect-cluster=" + id_text(identity.cluster));
}

/// Copies the entries that are kept. `from` is the old log.
Outcome<void> write_log(const std::string& from, const std::string& to, const RepairPlan& plan) {
  const auto env = raft::make_disk_env({});
  const auto log = raft::open_log_store({.env = env.get(), .path = to, .first_base = plan.base});
  if (!log) return refuse(log.error());
  // The only voter needs no vote of another member, so it does not matter for whom it has voted.
  raft::LogBatch batch{.hard_state = raft::HardState{.term = plan.term, .voted_for = std::nullopt},
                       .entries = {},
                       .commit = plan.base.index};
  std::size_t bytes = 0;
  raft::Result<void> written;
  const auto flush = [&] {
    if (written) written = (*log)->append(batch);
    batch.entries.clear();
    bytes = 0;
  };
  TRY(inspect(from, [&](const raft::Entry& entry) {
    if (entry.index <= plan.base.index || entry.index > plan.last) return;
    bytes += entry.bytes().size();
    batch.entries.push_back(entry);
    if (bytes >= kCopiedBytes) flush();
  }));
  flush();
  return outcome_of(written);
}

/// root must not create files that the server cannot read.
Outcome<void> take_owner(const std::string& from, const std::string& to) {
  struct stat owner{};
  if (::geteuid() != 0 || ::stat(from.c_str(), &owner) != 0) return {};
  std::vector<std::string> paths = {to};
  std::error_code error;
  for (const auto& file : fs::recursive_directory_iterator(to, error)) paths.push_back(file.path().string());
  for (const std::string& path : paths) {
    if (::lchown(path.c_str(), owner.st_uid, owner.st_gid) != 0) return refuse_errno(kExitIo, path);
  }
  return {};
}

std::string name_of_copy(const std::string& wal) {
  std::error_code error;
  for (int number = 1;; ++number) {
    std::string name = wal + ".damaged-" + std::to_string(number);
    if (!fs::exists(name, error)) return name;
  }
}

/// Puts the new log in the place of the old one, which is kept as `copy`.
Outcome<void> swap_logs(const std::string& wal, const std::string& repaired, const std::string& copy) {
  // Not all file systems can exchange two directories in one step.
  const bool exchanged = ::renameat2(AT_FDCWD, repaired.c_str(), AT_FDCWD, wal.c_str(), RENAME_EXCHANGE) == 0;
  const bool renamed = exchanged ? std::rename(repaired.c_str(), copy.c_str()) == 0
                                 : std::rename(wal.c_str(), copy.c_str()) == 0 &&
                                       std::rename(repaired.c_str(), wal.c_str()) == 0;
  if (!renamed) return refuse_errno(kExitIo, wal);
  return outcome_of(raft::sync_parent(wal));
}

/// A log on another disk may be a mount point, or in a directory that this user cannot change.
bool can_be_renamed(const std::string& wal) {
  return !raft::make_machine_files()->is_mount_point(wal) &&
         ::access(fs::path(wal).parent_path().c_str(), W_OK) == 0;
}

/// Like swap_logs(), for a directory that has to stay.
Outcome<void> swap_files(const std::string& wal, const std::string& repaired, const std::string& copy) {
  TRY(kv::move_log_files(*raft::make_machine_files(), wal, copy));
  TRY(kv::move_log_files(*raft::make_machine_files(), repaired, wal));
  ::rmdir(repaired.c_str());
  return {};
}

}  // namespace

Outcome<void> repair(const ParsedOptions& parsed) {
  std::string data_dir = parsed.arguments().front();
  if (data_dir.empty()) return refuse(kExitNoInput, "DATA_DIR is an empty string");
  while (data_dir.size() > 1 && data_dir.ends_with('/')) data_dir.pop_back();
  const std::string wal =
      parsed.text("wal-dir").empty() ? kv::DataDirectory::find(data_dir).log() : parsed.text("wal-dir");
  TRY(check_readable(wal));
  TRY_ASSIGN(const auto identity, kv::DataDirectory(data_dir).identity());
  const kv::MemberFiles files(kv::DataDirectory(data_dir, wal));
  auto surveyed = files.survey(identity);
  if (!surveyed)
    surveyed.error().what += "; if the disk has lost this file, move it away: a repair does not need it";
  TRY_ASSIGN(const kv::Survey survey, std::move(surveyed));
  const auto fault = raft::find_fault(survey.parts);
  if (fault == raft::PartFault::kOtherLog || fault == raft::PartFault::kUnknownLog ||
      fault == raft::PartFault::kLaterFormat ||
      (fault == raft::PartFault::kOtherHistory && survey.has_log_elsewhere))
    return refuse(kExitData, kv::explain(*fault, survey).error().text());
  if (!survey.parts.has_log) TRY(inspect(wal));  // the lock must not leave a file in an empty directory
  const auto lock = parsed.is_on("yes") ? kv::DataDirectory(data_dir, wal).lock_log() : nullptr;
  if (!lock) return refuse(kExitUnavailable, lock.error().text());
  TRY_ASSIGN(const RepairPlan plan, make_plan(survey));
  if (plan.problem.empty()) {
    std::printf("%s: not damaged, so there is nothing to repair\n", wal.c_str());
    return {};
  }
  print_plan(plan);
  std::fflush(stdout);
  TRY(check_only_voter(plan, identity));
  if (*lock == nullptr) {
    const std::string first = plan.end_is_known && plan.lost.empty()
                                  ? ""
                                  : "the backups may have what a repair would lose, so first try:\n  " +
                                        salvage_command(parsed.arguments().front(), parsed.text("wal-dir")) +
                                        "\nOtherwise, ";
    return refuse(kExitData, "nothing was changed; " + first +
                                 "to repair the log, and keep a copy of the old one, stop kvd and run: \n"
                                 "  kvwal repair --yes " +
                                 shell_word(parsed.arguments().front()) +
                                 (parsed.text("wal-dir").empty() ? "" : " --wal-dir " + shell_word(wal)));
  }
  std::error_code error;
  const std::string place = fs::canonical(wal, error).string();
  const bool in_place = !can_be_renamed(place);
  const std::string repaired = place + (in_place ? "/wal.repaired" : ".repaired");
  const std::string copy = name_of_copy(in_place ? place + "/wal" : place);
  fs::remove_all(repaired, error);  // from an interrupted repair
  TRY(write_log(wal, repaired, plan));
  const kv::MemberFiles new_files({data_dir, repaired});
  if (survey.parts.owner.is_valid()) TRY(new_files.record_log(identity));
  // The new log continues the database, so it has seen the same start.
  if (const auto& lineage = survey.parts.state_lineage; lineage.is_valid())
    TRY(kv::DataDirectory(data_dir).write(new_files.log_lineage_file(), raft::encode_lineage(lineage.value)));
  TRY(take_owner(wal, repaired));
  TRY(in_place ? swap_files(place, repaired, copy) : swap_logs(place, repaired, copy));
  std::printf("Repaired. The old log is in %s; delete it when you no longer need it.\n", copy.c_str());
  return {};
}

}  // namespace tools::kvwal
