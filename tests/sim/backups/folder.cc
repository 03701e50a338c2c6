// The simulated directory of backups, with its archive and its notes.
#include <algorithm>
#include <utility>

#include "tests/sim/backups/checks.h"
#include "tests/sim/backups/host.h"

namespace sim::backups {

using namespace kv::backup;
using namespace tools;

namespace {

constexpr std::size_t kSegmentEntries = 8;

const Write* find_archived(const Folder& folder, const History& history, std::uint64_t index) {
  for (const auto& [path, file] : folder.files) {
    if (!file.is_piece() || file.history() != history || index <= file.damaged_until) continue;
    const Piece& piece = file.listed.pieces.front();
    if (piece.first <= raft::Index(index) && raft::Index(index) <= piece.last.index)
      return file.writes[index - piece.first.value()];
  }
  return nullptr;
}

class SimNotes final : public NoteFiles, Process {
 public:
  explicit SimNotes(const Process& process) : Process(process) {}

  std::optional<Numbers> read(const std::string& path, std::size_t) override {
    return folder_.notes.contains(path) ? std::optional(folder_.notes.at(path).numbers) : std::nullopt;
  }
  Outcome<void> write(const std::string& path, const Numbers& numbers) override {
    TRY(begin_write());
    folder_.notes[path] = {.numbers = numbers, .written = clock()};
    return {};
  }
  void touch(const std::string& path) override {
    if (folder_.notes.contains(path) || !write(path, {})) return;
    const DamageNotes noted(path.substr(0, path.rfind('/')), *this);
    for (Files* const files : {&folder_.files, &world.remote}) {
      for (auto& [name, file] : *files) {
        if (file.damaged_until == 0 || !noted.has(name) || !file.noticed_by.insert(&machine).second) continue;
        world.event(machine.name, "notes damage", name);
        world.surprise();
      }
    }
  }
  void remove(const std::string& path) override {
    world.scheduler.end_if_killed();
    folder_.notes.erase(path);
  }
  std::vector<std::string> names_in(const std::string& directory, std::string_view prefix) override {
    std::vector<std::string> names;
    const std::string begin = directory + "/" + std::string(prefix);
    const auto add = [&](const auto& files) {
      for (auto at = files.lower_bound(begin); at != files.end() && at->first.starts_with(begin); ++at) {
        if (at->first.rfind('/') == directory.size()) names.push_back(at->first.substr(directory.size() + 1));
      }
    };
    add(folder_.notes);
    add(folder_.files);
    return names;
  }
  FileState state(const std::string& path) override {
    if (path.starts_with(kDataDir)) return {.bytes = 1, .written = kv::backup::Time(machine.member.reported)};
    if (const auto file = folder_.files.find(path); file != folder_.files.end()) return file->second.state;
    return folder_.notes.contains(path)
               ? FileState{.bytes = 1, .written = kv::backup::Time(folder_.notes.at(path).written)}
               : FileState();
  }

 private:
  Folder& folder_ = machine.folder;
};

class SimArchive final : public ClusterArchive, Process {
 public:
  SimArchive(const Process& process, std::uint64_t cluster) : Process(process), cluster_(cluster) {}

  Outcome<void> create() override { return check_mounted(); }
  Outcome<void> check_access() override { return check_mounted(); }
  FileId directory_id() override { return {1, folder_.inode}; }
  std::vector<std::uint64_t> clusters() override {
    std::set<std::uint64_t> all;
    for (const auto& [path, file] : folder_.files) all.insert(file.history().cluster);
    return {all.begin(), all.end()};
  }

  Outcome<Survey> survey(raft::Index) override {
    TRY(check_mounted());
    Survey found{.pieces = part_of(read_folder(world, machine), cluster_, history().branch).pieces};
    for (const auto& [path, file] : folder_.files) {
      if (file.is_piece() && file.history() == history())
        found.segments.push_back({*parse_segment_name(path.substr(path.rfind('/') + 1)), path});
    }
    std::ranges::sort(found.segments, {}, &StoredSegment::id);
    return found;
  }
  std::optional<Mark> mark_at(raft::Index index) override {
    const Write* const write = find_archived(folder_, history(), index.value());
    return write == nullptr ? std::nullopt : std::optional(write->mark);
  }
  Outcome<PackedPiece> pack(const IndexSet::Range& range, const Continues& continues,
                            const std::string&) override {
    TRY(begin_write());
    const auto writes = std::make_shared<std::vector<const Write*>>();
    for (std::uint64_t index = range.first.value(); raft::Index(index) <= range.second; ++index) {
      const Write* const next = find_archived(folder_, history(), index);
      if (next == nullptr ||
          (!writes->empty() && !continues(writes->back()->entry, next->entry, writes->size())))
        break;
      writes->push_back(next);
    }
    if (writes->empty())
      return refuse(kExitData, "entry " + std::to_string(range.first.value()) + " cannot be read");
    return PackedPiece{.before = mark_at(range.first - 1).value_or(Mark()).hash,
                       .begin = writes->front()->mark.time,
                       .last = writes->back()->mark,
                       .bytes = writes->size(),
                       .owner = writes};
  }
  Outcome<void> append(std::uint64_t member, std::span<const raft::Entry> run) override {
    TRY(begin_write());
    TRY(check_room(run.size() * kEntryBytes, /*is_archive=*/true));
    const raft::Index first = run.front().index;
    const auto open = folder_.files.find(segment_);
    if (open == folder_.files.end() || open->second.writes.size() >= kSegmentEntries ||
        open->second.writes.back()->entry.index.next() != first) {
      segment_ = std::string(kArchiveDir) + "/" + segment_name({cluster_, first, member});
      (folder_.files[segment_] = {})
          .listed.pieces.push_back(
              {.cluster = cluster_, .branch = history().branch, .first = first, .path = segment_});
    }
    File& file = folder_.files.at(segment_);
    for (const raft::Entry& entry : run) file.writes.push_back(&world.writes[std::stoul(*entry.payload)]);
    file.state = {.bytes = file.writes.size(), .written = kv::backup::Time(clock())};
    Piece& piece = file.listed.pieces.front();
    piece.last = file.writes.back()->mark;
    piece.time = piece.last.time;
    piece.written = kv::backup::Time(clock());
    ++world.changes;
    world.event(machine.name, "archives", segment_ + " up to " + std::to_string(piece.last.index.value()));
    return {};
  }
  void end_segment() override { segment_.clear(); }

  std::optional<kv::Confirmation> confirmation(std::uint64_t number) override {
    const auto found = folder_.confirmations.find({history(), number});
    if (found == folder_.confirmations.end()) return std::nullopt;
    return kv::Confirmation{cluster_, found->second.index.value(), found->second.time.value()};
  }
  Outcome<void> write_confirmation(std::uint64_t number, const kv::Confirmation& confirmed) override {
    TRY(begin_write());
    folder_.confirmations[{history(), number}] = {cluster_, history().branch, raft::Index(confirmed.index),
                                                  kv::backup::Time(confirmed.time)};
    return {};
  }
  Outcome<void> write_clock_fault(const ClockFault& fault) override {
    TRY(begin_write());
    folder_.clock_faults[{history(), fault.seen.value()}] = {cluster_, history().branch, fault.seen,
                                                             fault.until};
    return {};
  }

 private:
  [[nodiscard]] History history() const { return folder_.current(cluster_); }

  Folder& folder_ = machine.folder;
  const std::uint64_t cluster_;
  std::string segment_;
};

class SimFolder final : public BackupFolder, Process {
 public:
  explicit SimFolder(const Process& process) : Process(process) {}

  Outcome<void> inspect(Backup& backup) override {
    pause(200);
    const auto found = folder_.files.find(backup.path);
    if (found == folder_.files.end()) return refuse(kExitNoInput, backup.path + ": does not exist");
    if (found->second.damaged_until != 0) return refuse(kExitData, backup.path + ": is damaged");
    backup.changed = found->second.writes.back()->mark.time;
    return {};
  }
  std::optional<kv::backup::Time> archived_time(const Backup& backup) override {
    const Write* const write = find_archived(folder_, history_of(backup), backup.index.value());
    return write == nullptr ? std::nullopt : std::optional(write->mark.time);
  }
  void note_damage(const std::string& subject) override {
    DamageNotes::add(kBackupDir, subject, *make_notes(*this));
  }

  std::string root() override { return kBackupDir; }
  std::string archive() override { return kArchiveDir; }
  Outcome<std::string> check_mount(const std::string&) override {
    TRY(check_mounted());
    return root();
  }
  Outcome<void> create() override { return check_mounted(); }

  History current(std::uint64_t cluster) override { return folder_.current(cluster); }
  bool is_half_set_aside(const History&) override { return false; }
  Outcome<void> set_aside(const History& history) override {
    TRY(begin_write());
    if (current(history.cluster) != history) return {};
    const std::string prefix =
        "/history-" + std::to_string(history.cluster) + "-" + std::to_string(history.branch);
    for (auto& [path, file] : std::exchange(folder_.files, {})) {
      const std::string moved = file.history() == history ? prefix + path : path;
      (file.is_backup() ? file.listed.backups.front().path : file.listed.pieces.front().path) = moved;
      folder_.files[moved] = std::move(file);
    }
    ++folder_.set_aside[history.cluster];
    ++world.changes;
    world.event(machine.name, "sets aside", prefix);
    return {};
  }

  Catalog read_backups() override {
    Catalog catalog{.now = kv::backup::Time(clock())};
    for (const auto& [path, file] : folder_.files) {
      if (file.is_backup()) catalog.backups.push_back(file.listed.backups.front());
    }
    return catalog;
  }
  Outcome<Catalog> read() override {
    pause(20);
    TRY(check_mounted());
    return read_folder(world, machine, [this](const std::string& path, const File& file) {
      auto& [state, is_damaged] = scanned_[path];
      if (std::exchange(state, file.state) != file.state) is_damaged = file.damaged_until != 0;
      return is_damaged;
    });
  }
  void forget_segments() override { scanned_.clear(); }
  Outcome<Catalog> examine() override {
    TRY_ASSIGN(Catalog catalog, make_folder(*this)->read());
    for (const std::string& damage : catalog.damage) note_damage(damage);
    return catalog;
  }
  void remove_leftovers(const Catalog&) override {}
  Outcome<void> remove(const std::string& path) override {
    pause(5);
    delete_checked(world, machine, folder_.files, {path}, world.now() - 2 * kSecond);
    return {};
  }

 private:
  std::map<std::string, std::pair<FileState, bool>> scanned_;
  Folder& folder_ = machine.folder;
};

}  // namespace

std::unique_ptr<BackupFolder> make_folder(const Process& process) {
  return std::make_unique<SimFolder>(process);
}

std::unique_ptr<ClusterArchive> make_archive(const Process& process, std::uint64_t cluster) {
  return std::make_unique<SimArchive>(process, cluster);
}

std::unique_ptr<NoteFiles> make_notes(const Process& process) {
  return std::make_unique<SimNotes>(process);
}

}  // namespace sim::backups
