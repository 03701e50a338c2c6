#include "tests/sim/backups/checks.h"

#include <algorithm>
#include <set>

#include "libkv/backup/remote_plan.h"
#include "libraft/base/timestamp.h"
#include "tests/sim/backups/host.h"
#include "tools/backups/service/steps/schedule.h"
#include "tools/backups/service/steps/upload_progress.h"

namespace sim::backups {

using namespace kv::backup;

namespace {

/// The service only doubts a clock that has jumped ahead by more than this. A slow clock can cost the time
/// between two backups.
constexpr Time kClockTolerance = 2 * kDay;
/// Each test reads half of the files, and one may have begun before the damage.
constexpr int kSurvivedTestsMax = 3;
/// The listings of two machines differ for a moment, so one may send what the other has just deleted.
constexpr int kResentBackupsMax = 2;

/// Does not use the planner of the product.
std::set<const Write*> states_in(const std::vector<const File*>& files, bool counts_damage) {
  std::set<std::pair<History, const Write*>> reached;
  std::vector<std::pair<History, const Write*>> entries;
  for (const File* file : files) {
    for (const Write* write : file->writes) {
      if (counts_damage && write->mark.index <= raft::Index(file->damaged_until)) continue;
      if (file->is_backup()) reached.emplace(file->history(), write);
      if (file->is_piece()) entries.emplace_back(file->history(), write);
    }
  }
  std::ranges::sort(entries, {}, [](const auto& one) { return one.second->mark.index; });
  for (const auto& [history, write] : entries) {
    if (reached.contains({history, write->parent})) reached.emplace(history, write);
  }
  std::set<const Write*> states;
  for (const auto& [history, write] : reached) states.insert(write);
  return states;
}

std::vector<const File*> all_of(const Files& files) {
  std::vector<const File*> all;
  for (const auto& [path, file] : files) all.push_back(&file);
  return all;
}

/// Returns the name of a stored file without its writer and its size.
std::string without_writer(const std::string& name) {
  return name.substr(0, name.find('.'));
}

struct Retention {
  std::uint64_t days = 0;
  const Machine* chooser = nullptr;
};

/// Does not read the names of the markers, as the product does.
Retention binding_retention(const World& world, const Machine& machine, bool is_remote) {
  Retention longest{.days = machine.settings.keep_days, .chooser = &machine};
  if (!is_remote) return longest;
  for (const auto& [name, file] : world.remote) {
    if (file.chooser == nullptr || file.created > world.listed_by_all) continue;
    const std::uint64_t days = std::min(file.chosen_days, file.chooser->settings.keep_days);
    if (days > longest.days) longest = {.days = days, .chooser = file.chooser};
  }
  return longest;
}

}  // namespace

Report report_of(const World& world, const Machine& machine) {
  return judge(
      {.settings = machine.settings, .service = machine.member.service, .archivers = machine.member.reports},
      world.clock(machine));
}

StatusProblem status_problem(World& world, Machine& machine) {
  const auto host = make_host({world, machine});
  const History history = machine.folder.current(machine.member.cluster->id);
  const StatusFacts facts{
      .began = world.clock(machine),
      .catalog = read_folder(world, machine),
      .history = history,
      .committed = raft::Index(machine.member.cluster->log.size()),
      .uploaded_until = tools::uploaded_until(*host, kBackupDir, history, machine.settings),
      .max_loss = machine.settings.max_loss,
      .service = tools::read_report_input(*host, machine.settings)};
  return decide_status(facts, facts.began).problem;
}

const Write* restore(const Catalog& catalog, const Files& files, const WantedState& wanted,
                     const Machine* witness) {
  const auto is_readable = [&](const File& file, std::uint64_t index) {
    return index > file.damaged_until || (witness != nullptr && !file.noticed_by.contains(witness));
  };
  for (const Backup& backup : choose_backups(catalog, wanted).value_or(std::vector<Backup>())) {
    if (!is_readable(files.at(backup.path), backup.index.value())) continue;
    const Write* state = files.at(backup.path).writes.back();
    std::vector<Piece> pieces = part_of(catalog, backup.cluster, backup.branch).pieces;
    // As in a real restore, another piece is tried if one is damaged or does not continue the state.
    for (bool has_skipped = true; std::exchange(has_skipped, false);) {
      for (const Piece& piece : choose_pieces(pieces, state->mark.index, std::nullopt)) {
        const File& file = files.at(piece.path);
        has_skipped = !is_readable(file, piece.first.value()) ||
                      std::ranges::count(file.writes, state, &Write::parent) == 0;
        if (has_skipped) {
          std::erase_if(pieces, [&](const Piece& one) { return one.path == piece.path; });
          break;
        }
        state = file.writes.back();
      }
    }
    return state;
  }
  return nullptr;
}

void PromiseCheck::run() {
  const Report report = report_of(world_, machine_);
  const Time now = world_.clock(machine_);
  // A step that fails is an alarm too, until its last promise has aged.
  if (world_.now() <= world_.surprised + 2 * kMinute &&
      std::ranges::any_of(report.steps, &StepReport::is_problem))
    return;
  const bool has_archive = report.is_current(report.archive.value_or(0), now);
  const bool has_remote = report.is_current(report.remote.value_or(0), now);
  if (has_archive) check(false, *report.archive, archive_);
  if (has_remote) check(true, *report.remote, remote_);
  if ((has_archive && has_remote) || status_problem(world_, machine_) != StatusProblem::kNone) return;
  const Time oldest = now - static_cast<Time>(machine_.settings.max_loss.count());
  check(false, oldest, archive_);
  check(true, oldest, remote_);
}

void PromiseCheck::check_stop(Time asked) {
  if (world_.now() <= world_.surprised + 2 * kMinute) return;  // as in run(), an alarm may be under way
  const bool has_failed = !world_.failure.empty();
  check(false, asked, archive_);
  check(true, asked, remote_);
  if (!has_failed && !world_.failure.empty()) world_.failure += "; it has stopped without a warning";
}

void PromiseCheck::check(bool is_remote, Time until, Proof& proof) {
  if (world_.now() <= world_.excused_until(is_remote)) return;
  const std::uint64_t promised = machine_.member.cluster->index_at(until - machine_.faults.clock_error);
  if (proof.changes == world_.changes && proof.index >= promised) return;
  proof = {.changes = world_.changes, .index = restorable_index(is_remote)};
  ++world_.counts["promises"];
  if (proof.index >= promised) return;
  world_.fail(machine_.name + " calls the " + (is_remote ? "remote" : "directory") + " complete until " +
              raft::format_timestamp(until) + ", which is entry " + std::to_string(promised) +
              ", but a restore reaches " + std::to_string(proof.index));
}

std::uint64_t PromiseCheck::restorable_index(bool is_remote) const {
  const Cluster& cluster = *machine_.member.cluster;
  const Catalog catalog = is_remote ? list_remote(world_, world_.clock(machine_))
                                    : read_folder(world_, machine_, [](const std::string&, const File& file) {
                                        return !file.noticed_by.empty();
                                      });
  const auto index_of = [&](const WantedState& wanted) -> std::uint64_t {
    const Write* const state =
        restore(catalog, is_remote ? world_.remote : machine_.folder.files, wanted, &machine_);
    return std::ranges::count(cluster.log, state) == 0 ? 0 : state->mark.index.value();
  };
  if (choose_backups(catalog, {})) return index_of({});
  // The operator names the history when the restore does not choose one.
  std::set<std::uint64_t> branches;
  for (const Backup& one : catalog.backups) {
    const File& file = (is_remote ? world_.remote : machine_.folder.files).at(one.path);
    if (std::ranges::count(cluster.log, file.writes.back()) != 0) branches.insert(one.branch);
  }
  std::uint64_t best = 0;
  for (const std::uint64_t branch : branches)
    best = std::max(best, index_of({.cluster = cluster.id, .branch = branch}));
  return best;
}

void delete_checked(World& world, const Machine& machine, Files& files, const std::vector<std::string>& paths,
                    Time checked) {
  // A file that has just been sent again may be later than the listing on which the deletion is based.
  std::vector<const File*> known = all_of(files);
  std::erase_if(known, [&](const File* one) {
    return one->created > world.surprised && world.surprised + kHour > world.now();
  });
  const std::set<const Write*> before = states_in(known, true);
  const bool is_remote = &files == &world.remote;
  const Retention kept = binding_retention(world, machine, is_remote);
  for (const std::string& path : paths) {
    if (is_remote && files.contains(path) && files.at(path).is_backup())
      world.deleted_backups.try_emplace(without_writer(path), 0);
    // Another member may rely on it at this moment.
    if (files.contains(path) && files.at(path).damaged_until != 0) world.note_loss(path, files.at(path));
    if (files.erase(path) != 0) world.event(machine.name, is_remote ? "deletes" : "prunes", path);
  }
  ++world.changes;
  // The service cannot know of a loss during the deletion, and does not read the remote before it.
  std::vector<const File*> left = all_of(files);
  std::ranges::copy_if(all_of(world.just_lost), std::back_inserter(left), [&](const File* one) {
    return one->lost >= checked && (one->created != 0) == is_remote;
  });
  const std::set<const Write*> after = states_in(left, !is_remote);
  const Time latest = world.now() + kClockTolerance;
  const Time today = world.had_slow_clock ? latest : std::clamp(world.clock(machine), world.now(), latest);
  const Time cutoff = today - kept.days * kDay;
  for (const Write& write : world.writes) {
    if (write.superseded <= cutoff || !before.contains(&write) || after.contains(&write)) continue;
    world.fail(machine.name + " has deleted the state at entry " + std::to_string(write.mark.index.value()) +
               " of " + raft::format_timestamp(write.acknowledged) +
               (is_remote ? " on the remote" : " in the directory") + " with " + paths.front() +
               ", although " + kept.chooser->name + " keeps " + std::to_string(kept.days) + " days");
  }
}

void count_sent_backup(World& world, const Machine& machine, const std::string& name) {
  // Machines disagree for as long as a clock is wrong, or only one knows of damage or of a marker.
  if (world.remote_faults != RemoteFaults() ||
      std::ranges::any_of(world.machines, [](const Machine& one) { return one.faults.clock_error != 0; }) ||
      std::ranges::any_of(world.remote, [](const auto& one) { return one.second.damaged_until != 0; }))
    return;
  const auto deleted = world.deleted_backups.find(without_writer(name));
  if (deleted == world.deleted_backups.end() || ++deleted->second <= kResentBackupsMax) return;
  std::string retentions;
  for (const Machine& one : world.machines)
    retentions += "; " + one.name + " keeps " + std::to_string(one.settings.keep_days) + " days";
  world.fail(machine.name + " has sent " + name + " " + std::to_string(deleted->second) +
             " times after a service had deleted it" + retentions);
}

void check_reserve(World& world, const Machine& machine) {
  const auto shared = machine.faults.shared_bytes;
  if (!shared || machine.folder.bytes() + kReserveBytes <= *shared) return;
  world.fail("the backups of " + machine.name + " take " + std::to_string(machine.folder.bytes()) + " of " +
             std::to_string(*shared) + " bytes, but its member needs " + std::to_string(kReserveBytes));
}

void check_retention_is_recorded(World& world, const Machine& machine) {
  const std::uint64_t days = machine.settings.keep_days;
  const auto is_record = [&](const auto& one) {
    return one.second.chooser == &machine && one.second.chosen_days == days;
  };
  if (std::ranges::none_of(world.remote, is_record))
    world.fail(machine.name + " has not recorded on the remote that it keeps " + std::to_string(days) +
               " days");
}

void check_branches(World& world, const Cluster& cluster, const Files& files) {
  for (const auto& [path, file] : files) {
    if (file.writes.empty() || !file.is_piece() || file.history().cluster != cluster.id) continue;
    const Write* const last = file.writes.back();
    const Write* const common =
        cluster.log[std::min<std::size_t>(last->mark.index.value(), cluster.log.size()) - 1];
    const StoredLog stored{.index = last->mark.index, .last = file.listed.pieces.front().last};
    if (has_gone_back(stored, raft::Index(cluster.log.size()), common->mark) != (common != last))
      world.fail("it is misjudged whether the cluster has gone back behind " + path);
  }
}

void count_passed_test(World& world, const Machine& machine) {
  for (auto& [name, file] : world.remote) {
    if (file.damaged_until == 0 || !file.noticed_by.empty() || !machine.folder.checksums.contains(name))
      continue;
    // The test reads the history and the key of the newest uploads.
    const auto sent =
        machine.folder.notes.find(tools::upload_directory(kBackupDir, machine.settings.remote) + "/sent");
    if (sent == machine.folder.notes.end()) continue;
    const std::vector<std::uint64_t>& newest = sent->second.numbers;
    const Catalog own = part_of(file.listed, machine.member.cluster->id, newest[1], KeyId(newest[2]));
    if (own.backups.size() + own.pieces.size() > 0 && ++file.tests_survived[&machine] > kSurvivedTestsMax)
      world.fail(machine.name + " has not found in its tests that this is damaged: " + name);
  }
}

}  // namespace sim::backups
