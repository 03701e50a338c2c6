#include "tools/backups/backups.h"

#include <leveldb/env.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <set>
#include <utility>

#include "libkv/backup/markers.h"
#include "libkv/backup/remote_plan.h"
#include "libkv/directory/data_directory.h"
#include "libkv/machine/state_machine.h"
#include "libkv/machine/states/state_directory.h"
#include "libraft/base/durable_file.h"
#include "libraft/disk/disk_env.h"
#include "tools/backups/notes.h"
#include "tools/backups/room.h"
#include "tools/backups/summary.h"
#include "tools/common/cluster/id.h"
#include "tools/common/files/scratch_directory.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"

namespace tools {

using namespace kv::backup;

namespace {

/// The state of a target, which is built in a database of its own.
class StateInput final : public Input {
 public:
  using Input::Input;

  Outcome<void> open(Input& snapshot, const Target& target, const std::string& directory) {
    TRY_ASSIGN(const kv::SnapshotHeader first, snapshot.header());
    std::error_code ignored;
    std::filesystem::create_directories(directory, ignored);
    TRY(write_state(snapshot, "reading",
                    {.env = env_.get(),
                     .path = kv::state_path(directory, first.last.index),
                     .cluster_id = first.cluster_id,
                     .file_checksum = kv::FileChecksum::kAllowed}));
    const kv::KvStateMachineOptions options{
        .env = env_.get(), .path = directory, .cluster_id = first.cluster_id, .log_base = first.last.index};
    TRY_ASSIGN(machine_, outcome_in(snapshot, kv::KvStateMachine::open(options)));
    Progress progress("applying the archive", "entries");
    const Observer observer{.warning =
                                [&](const std::string& text) {
                                  progress.erase();
                                  print_warning(text);
                                },
                            .notice =
                                [&](const std::string& text) {
                                  progress.erase();
                                  std::cerr << text << '\n';
                                },
                            .progress = [&](std::uint64_t entries) { progress.update(entries, 0); }};
    TRY_ASSIGN(source_, open_target_state(*machine_, first.cluster_id, target, observer));
    return {};
  }
  Outcome<std::string> next() override { return outcome_of(source_->read(kReadBytes)); }

 private:
  const std::unique_ptr<leveldb::Env> env_ = raft::make_disk_env({});
  std::unique_ptr<kv::KvStateMachine> machine_;
  std::unique_ptr<raft::SnapshotSource> source_;
};

/// A state with the directory in which it was built.
struct TemporaryInput final : Input {
  using Input::Input;

  Outcome<std::string> next() override { return state->read(); }
  Outcome<void> verify_rest() override {
    if (damaged.empty()) return {};
    return refuse(kExitData,
                  name() + ": " + damaged.front() + " is damaged; other files still have this state");
  }

  ScratchDirectory work;
  std::unique_ptr<Input> state;  // closed before `work` is removed
  std::vector<std::string> damaged;
};

/// A state can be too large for /tmp, which is often in memory.
constexpr const char* kStateParent = "/var/tmp";

/// A restore of the newest state warns if that is older than this, in milliseconds.
constexpr std::uint64_t kStaleWithArchive = 3'600'000;
constexpr std::uint64_t kStaleWithoutArchive = 26 * kStaleWithArchive;

/// An uploader may replace pieces by merged ones while they are downloaded.
constexpr int kRelistingsMax = 3;

Outcome<WantedState> wanted_state(const Target& target, std::string_view history) {
  WantedState wanted{.time = target.time, .revision = target.revision};
  if (history.empty()) return wanted;
  const std::size_t dot = history.find('.');
  wanted.cluster = parse_id(history.substr(0, dot));
  if (dot != std::string_view::npos) wanted.branch = parse_number<std::uint64_t>(history.substr(dot + 1), 10);
  if (wanted.cluster && (wanted.branch || dot == std::string_view::npos)) return wanted;
  return refuse_usage("--history must be the hexadecimal ID of a cluster, as kvsnap status lists it");
}

/// Calls `read` for a file that was downloaded to `work`. A missing file was pruned, and is not damaged.
template <class Read>
auto read_noting_damage(Backups& backups, const std::string& name, const std::string& work,
                        const Read& read) {
  const bool exists = !backups.remote || ::access((work + "/" + name).c_str(), F_OK) == 0;
  auto result = read();
  if (exists && !result && result.error().exit == kExitData) backups.note_damage(name);
  return result;
}

/// Returns the last entry of a downloaded piece, if it has what its name says.
Outcome<Mark> unpack_piece(const Piece& piece, const std::string& file, PrivateKey& key,
                           const StoredSegment& segment) {
  TRY(key.unpack(file, segment.path));
  TRY_ASSIGN(const ScannedSegment scanned, scan_segment(segment));
  const Mark last = last_mark(scanned.pieces);
  if (scanned.pieces.size() != 1 || scanned.pieces[0].first != piece.first ||
      last.index != piece.last.index || contradicts(last, piece.last))
    return refuse(kExitData, piece.path + ": is damaged");
  return last;
}

/// Turns a downloaded piece into a segment in `work`/log, if it has what its name says and continues the
/// entry `end`. Returns its last entry.
Outcome<Mark> add_piece(Backups& backups, const Piece& piece, const Mark& end, PrivateKey& key,
                        const std::string& work) {
  const SegmentId id{.cluster = piece.cluster, .first = piece.first, .member = piece.last.index.value()};
  const StoredSegment segment{.id = id, .path = work + "/unchecked"};
  ::unlink(segment.path.c_str());
  TRY_ASSIGN(const Mark last, read_noting_damage(backups, piece.path, work, [&]() -> Outcome<Mark> {
               return unpack_piece(piece, work + "/" + piece.path, key, segment);
             }));
  const auto mark_at = [&](raft::Index index) { return mark_in(segment, index); };
  if (is_of_later_branch(backups.catalog, piece, mark_at))
    return refuse(kExitData, piece.path + ": belongs to a later history");
  const auto hash = piece.first > end.index ? piece.before : mark_at(end.index).value_or(Mark()).hash;
  if (hash && end.hash && hash != end.hash)
    return refuse(kExitData, piece.path + ": belongs to another history than entry " +
                                 std::to_string(end.index.value()));
  TRY(raft::rename_durably(segment.path, work + "/log/" + segment_name(id)));
  return last;
}

Outcome<std::string> fetch(Backups& backups, const Backup& backup, PrivateKey& key, const std::string& work) {
  std::string file = backups.remote ? work + "/" + backup_name(backup.time) : backup.path;
  if (backups.remote) {
    TRY(raft::create_directories_durably(work));
    TRY(backups.remote->download({backup.path}, work));
  }
  return read_noting_damage(backups, backup.path, work, [&]() -> Outcome<std::string> {
    if (backups.remote) TRY(key.unpack(work + "/" + backup.path, file));
    if (backups.remote || !backup.changed) TRY(verify_path(file));
    return file;
  });
}

Outcome<void> fetch_log(Backups& backups, const Backup& backup, Target& target, PrivateKey& key,
                        const std::string& work, bool is_trial) {
  const auto only_key = is_trial ? std::optional(backup.key) : std::nullopt;
  std::vector<Piece> pieces = part_of(backups.catalog, backup.cluster, backup.branch, only_key).pieces;
  const raft::Index promised = last_mark(pieces).index;
  if (promised < backup.index) return {};
  // The last entry of the backup shows whether the pieces continue it.
  Mark end{.index = backup.index - (IndexSet(pieces).reach(backup.index - 1) >= backup.index ? 1 : 0)};
  std::set<std::string> failed;
  std::set<KeyId> wrong_keys;
  std::optional<Failure> unreadable;
  bool is_damaged = false;  // then it is not the reason that other copies need another key
  for (int relistings = 0; !target.time || end.time <= *target.time;) {
    std::erase_if(
        pieces, [&](const Piece& one) { return failed.contains(one.path) || wrong_keys.contains(one.key); });
    const std::vector<Piece> chosen = choose_pieces(pieces, end.index, target.time);
    if (chosen.empty() && end.index >= backup.index) break;
    if (chosen.empty()) end.index = end.index.next();
    std::vector<std::string> names;
    for (const Piece& piece : chosen) {
      if (::access((work + "/" + piece.path).c_str(), F_OK) != 0) names.push_back(piece.path);
    }
    TRY(backups.remote->download(names, work));
    for (const Piece& piece : chosen) {
      const bool is_gone = ::access((work + "/" + piece.path).c_str(), F_OK) != 0;
      if (is_gone && relistings++ < kRelistingsMax) {
        TRY_ASSIGN(const Catalog listing, backups.remote->list());
        pieces = part_of(listing, backup.cluster, backup.branch, only_key).pieces;
        break;
      }
      const Outcome<Mark> added = add_piece(backups, piece, end, key, work);
      if (added) {
        end = *added;
        target.archive = work + "/log";
        continue;
      }
      // Its entries are a gap, unless they are in another piece or are not needed.
      const ExitCode exit = added.error().exit;
      if (is_trial || (exit != kExitData && exit != kExitNoPermission && exit != kExitUsage))
        return refuse(added.error());
      print_warning(added.error().text);
      failed.insert(piece.path);
      is_damaged = is_damaged || exit == kExitData;
      if (exit != kExitData) unreadable = added.error();
      if (exit != kExitData && piece.key != kUnnamedKey) wrong_keys.insert(piece.key);
      break;
    }
  }
  if (end.index >= promised || (target.time && end.time > *target.time)) return {};
  if (unreadable && !is_damaged && !target.revision && !target.time) return refuse(*unreadable);
  target.archive_end = raft::Index(promised);
  return {};
}

/// Returns the newest backup with the key of today's uploads.
Outcome<Backup> backup_for_trial(Backups& backups, const History& history, const Trial& trial,
                                 PrivateKey& key, const std::string& work) {
  const std::string& place = backups.remote->place();
  std::optional<Backup> chosen;
  for (const KeyId id : trial.key ? std::set{*trial.key} : current_keys(backups.catalog, history)) {
    if (id == kNoKey && !key.path().empty())
      return refuse(kExitNoPermission,
                    place + ": the newest uploads are not encrypted, so anybody can read them without " +
                        key.path() + "; check ENCRYPT_TO");
    const Catalog copy = part_of(backups.catalog, history.cluster, history.branch, id);
    if (copy.backups.empty())
      return refuse(kExitNoInput, place + ": has no backup yet that is encrypted to the current key");
    // If the remote does not show which of them is the current one, the private key must open all.
    if (chosen) TRY(fetch(backups, *chosen, key, work));
    chosen = *newest_backup(copy, history);
  }
  return *chosen;
}

/// Returns the file of the best intact backup for `target`, and sets the archive and the evidence of the
/// target. `history` is as --history takes it. Files of a remote are stored in `work`.
Outcome<std::string> prepare(Backups& backups, Target& target, const std::string& history, PrivateKey& key,
                             const std::string& work, const std::optional<Trial>& trial,
                             const char* activity) {
  for (Backup& one : backups.catalog.backups) {
    // Only its content shows whether it has the state at this time. Damage is reported if it is chosen.
    const bool is_close = one.time <= target.time && target.time <= one.time + kClockSlack;
    if (backups.directory && (is_close || !backups.catalog.is_past(one.time)))
      static_cast<void>(inspect_backup(*backups.directory, one));
  }
  for (const std::string& damage : backups.catalog.damage) print_warning(damage);
  TRY_ASSIGN(const WantedState wanted, wanted_state(target, history));
  if (backups.remote && backups.catalog.backups.empty() && backups.catalog.pieces.empty())
    return refuse(kExitNoInput,
                  backups.remote->place() + ": does not exist, or contains no backup; check the spelling");
  TRY_ASSIGN(std::vector<Backup> candidates, choose_backups(backups.catalog, wanted));
  if (trial) candidates.resize(1);
  if (trial && backups.remote) {
    TRY_ASSIGN(candidates[0], backup_for_trial(backups, history_of(candidates[0]), *trial, key, work));
  }
  std::set<KeyId> wrong_keys;
  Outcome<std::string> file = std::string();
  for (const Backup& backup : candidates) {
    if (wrong_keys.contains(backup.key)) continue;
    if (!file) print_warning(file.error().text + "; another backup is tried");
    file = fetch(backups, backup, key, work);
    if (!file && file.error().exit == kExitData) continue;
    if (!file && file.error().exit != kExitNoPermission && file.error().exit != kExitUsage) return file;
    if (!file && backup.key != kUnnamedKey) wrong_keys.insert(backup.key);
    if (!file) continue;
    std::fprintf(stderr, "%s: %s this backup of cluster %s\n", backup.path.c_str(), activity,
                 history_name(backups.catalog, history_of(backup)).c_str());
    const Catalog part = part_of(backups.catalog, backup.cluster, backup.branch);
    target.confirmations = confirmations_of(part);
    target.clock_faults = clock_faults_of(part);
    if (backups.remote) {
      TRY(fetch_log(backups, backup, target, key, work, trial.has_value()));
    } else if (const std::string archive = backups.directory->archive_of(history_of(backup));
               Archive::open(archive, backup.cluster)) {
      target.archive = archive;
    } else if (const raft::Index known = target.confirmations.back().index; known > backup.index) {
      target.archive_end = raft::Index(known);  // all segments are gone
    }
    break;
  }
  return file;
}

Outcome<void> check_has_no_archive(const Target& target) {
  if (target.archive.empty()) return {};
  return refuse_usage("--archive needs the file of a backup; a directory of backups has its own archive");
}

/// Returns the state of a revision from the history of the keys in the next backup, or null if it is not
/// there.
std::unique_ptr<Input> open_from_next_backup(Backups& backups, const WantedState& wanted, PrivateKey& key,
                                             const std::string& work, const Failure& of_archive) {
  for (const Backup& backup : backups_after_gap(backups.catalog, wanted)) {
    const auto file = fetch(backups, backup, key, work + "/download");
    if (!file) continue;
    const auto snapshot = open_input(*file);
    if (!snapshot) continue;
    auto state = open_target(**snapshot, {.revision = wanted.revision}, work);
    if (!state) break;
    print_warning(of_archive.text + "; the revision is taken from " + backup.path + " instead");
    return std::move(*state);
  }
  return nullptr;
}

Outcome<std::unique_ptr<Input>> open_chosen(Backups& backups, const ParsedOptions& parsed, Target target,
                                            const std::string& work, const std::optional<Trial>& trial,
                                            const char* activity) {
  PrivateKey key(parsed.text("identity"));
  // A test writes the state twice, and may do so on the disk of the member. `work` may not exist yet.
  const auto checked = [&](std::unique_ptr<Input> input) {
    if (!trial) return input;
    return with_room_check(std::move(input),
                           {.directory = std::filesystem::path(work).parent_path().string()});
  };
  const auto open_from_archive = [&]() -> Outcome<std::unique_ptr<Input>> {
    TRY_ASSIGN(const std::string file,
               prepare(backups, target, parsed.text("history"), key, work + "/download", trial, activity));
    TRY_ASSIGN(auto snapshot, open_input(file));
    snapshot = checked(std::move(snapshot));
    if (!target.is_set()) return snapshot;
    auto state = open_target(*snapshot, target, work);
    if (state) *state = checked(std::move(*state));
    if (!state && state.error().exit == kExitLimit)
      state.error().text += "; " + describe_periods(backups.catalog);
    return state;
  };
  auto state = open_from_archive();
  if (state || trial || (state.error().exit != kExitData && state.error().exit != kExitLimit)) return state;
  TRY_ASSIGN(const WantedState wanted, wanted_state(target, parsed.text("history")));
  if (auto later = open_from_next_backup(backups, wanted, key, work + "/next", state.error())) return later;
  return state;
}

}  // namespace

std::string format_time_and_age(Time time) {
  const Time now(raft::wall_clock_now());
  if (time > now) return format_time(time) + ", which is in the future";
  return format_time(time) + ", " + format_duration(std::chrono::seconds((now - time) / 1000)) + " ago";
}

Outcome<Target> read_target(const ParsedOptions& parsed) {
  Target target;
  TRY(check_not_empty(parsed, {"archive", "history"}));
  if (parsed.exists("archive")) target.archive = parsed.text("archive");
  if (parsed.is_set("at") && parsed.is_set("rev"))
    return refuse_usage("--at and --rev cannot be used together");
  if (parsed.is_set("at")) {
    TRY_ASSIGN(const std::uint64_t time, parse_timestamp(parsed.text("at")));
    target.time = Time(time);
  }
  if (parsed.is_set("rev") && parsed.number("rev") != 0) target.revision = parsed.number("rev");
  return target;
}

Outcome<std::unique_ptr<Input>> open_target(Input& snapshot, Target target, const std::string& work) {
  target.backup_time = parse_backup_name(std::filesystem::path(snapshot.name()).filename().string());
  auto state = std::make_unique<StateInput>(snapshot.name());
  TRY(state->open(snapshot, target, work + "/state"));
  state->set_state_time(target.time.value_or(Time()).value());
  return state;
}

std::optional<Time> archived_time(const BackupDirectory& directory, const Backup& backup) {
  const auto archive = Archive::open(directory.archive_of(history_of(backup)), backup.cluster);
  const auto entry = archive ? archive->mark_at(raft::Index(backup.index)) : std::nullopt;
  return entry ? std::optional(entry->time) : std::nullopt;
}

Outcome<void> inspect_backup(const BackupDirectory& directory, Backup& backup) {
  TRY_ASSIGN(const SnapshotSummary found, verify_path(backup.path));
  backup.changed = Time(found.newest_time);
  // The times of revisions stay ahead if they were wrong before a restore, but those of the new log do not.
  if (const auto time = archived_time(directory, backup)) backup.changed = std::min(backup.changed, time);
  return {};
}

Outcome<std::unique_ptr<Input>> open_from_backups(const std::string& location, const ParsedOptions& parsed,
                                                  const Target& target, const std::string& work,
                                                  const std::optional<Trial>& trial) {
  TRY(check_has_no_archive(target));
  TRY_ASSIGN(Backups backups, Backups::open(location));
  TRY_ASSIGN(auto state, open_chosen(backups, parsed, target, work, trial, "restoring"));
  if (trial || target.time || target.revision) return state;
  const Catalog& catalog = backups.catalog;
  TRY_ASSIGN(const WantedState wanted, wanted_state(target, parsed.text("history")));
  TRY_ASSIGN(const std::vector<Backup> chosen, choose_backups(catalog, wanted));
  const Time until = newest_period(catalog, history_of(chosen.front())).value_or(Period()).until;
  state->set_state_time(until.value());
  if (until != Time() &&
      until + (catalog.pieces.empty() ? kStaleWithoutArchive : kStaleWithArchive) < catalog.now) {
    print_warning(
        location + ": has no writes after " + format_time_and_age(until) +
        "; unless the cluster was idle or down since then, look for newer backups on other machines");
  }
  return state;
}

Outcome<std::unique_ptr<Input>> read_from_backups(const std::string& location, const ParsedOptions& parsed) {
  TRY_ASSIGN(Target target, read_target(parsed));
  TRY(check_has_no_archive(target));
  auto input = std::make_unique<TemporaryInput>(location);
  TRY(input->work.create("state", kStateParent));
  TRY_ASSIGN(Backups backups, Backups::open(location));
  backups.found_damage.clear();  // only the files of this state count
  TRY_ASSIGN(input->state,
             open_chosen(backups, parsed, std::move(target), input->work.path(), std::nullopt, "reading"));
  input->damaged = std::move(backups.found_damage);
  return input;
}

Outcome<std::unique_ptr<Input>> read_at_time(Input& snapshot, Time time) {
  auto input = std::make_unique<TemporaryInput>(snapshot.name());
  TRY(input->work.create("state", kStateParent));
  TRY_ASSIGN(input->state, open_target(snapshot, {.time = time}, input->work.path()));
  return input;
}

Outcome<Backups> Backups::open(const std::string& location) {
  Backups backups{.notes = notes_about(location)};
  Catalog& catalog = backups.catalog;
  if (!is_remote(location)) {
    TRY(check_readable(backups.directory.emplace(location).archive()));
    TRY_ASSIGN(catalog, backups.directory->read());
    for (const std::string& damage : catalog.damage) backups.note_damage(damage);
    return backups;
  }
  TRY_ASSIGN(catalog, backups.remote.emplace(location).list());
  apply_notes(catalog, backups.notes);
  return backups;
}

void Backups::note_damage(const std::string& subject) {
  found_damage.push_back(subject);
  DamageNotes::add(notes, subject);
}

}  // namespace tools
