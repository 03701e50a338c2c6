// A real directory of backups and its archive, as the backup service uses them.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <utility>

#include "libraft/base/durable_file.h"
#include "tools/backups/backups.h"
#include "tools/backups/room.h"
#include "tools/backups/service/destination.h"
#include "tools/backups/service/system/system_host.h"
#include "tools/common/files/scratch_directory.h"

namespace tools {

using namespace kv::backup;

namespace {

/// Returns the last entry that was written.
Outcome<Mark> write_piece(const Archive& archive, const SegmentId& id, const IndexSet::Range& range,
                          const ClusterArchive::Continues& continues, std::ofstream& file) {
  std::vector<raft::Entry> run;
  std::size_t run_bytes = 0;
  std::uint64_t bytes = 0;
  const auto read = archive.read(raft::Index(range.first - 1), [&](const raft::Entry& entry) {
    if (!run.empty() && !continues(run.back(), entry, bytes)) return false;
    const std::size_t size = entry.bytes().size() + kEntryHeadBytes;
    if (!run.empty() && run_bytes + size > kRunBytes) {
      file << encode_run(id, std::exchange(run, {}));
      run_bytes = 0;
    }
    run.push_back(entry);
    run_bytes += size;
    bytes += size;
    return entry.index < range.second;
  });
  if (!read) return refuse(read.error());
  if (run.empty())
    return refuse(kExitData,
                  "entry " + std::to_string(range.first.value()) + " cannot be read from the archive");
  file << encode_run(id, run);
  return mark_of(run.back());
}

class SystemArchive final : public ClusterArchive {
 public:
  SystemArchive(std::string path, std::uint64_t cluster) : path_(std::move(path)), cluster_(cluster) {}

  Outcome<void> create() override { return outcome_of(raft::create_directories_durably(path_)); }
  Outcome<void> check_access() override { return check_readable(path_); }
  FileId directory_id() override { return file_id(path_); }
  std::vector<std::uint64_t> clusters() override { return histories_in(path_); }

  Outcome<Survey> survey(raft::Index after) override {
    const auto archive = Archive::open(path_, cluster_);
    if (!archive && archive.error().code == raft::ErrorCode::kNotFound) return Survey();
    if (!archive) return refuse(archive.error());
    TRY_ASSIGN(auto pieces, archive->pieces(raft::Index(after)));
    return Survey{.segments = archive->segments(), .pieces = std::move(pieces)};
  }
  std::optional<Mark> mark_at(raft::Index index) override {
    const auto archive = Archive::open(path_, cluster_);
    return archive ? archive->mark_at(raft::Index(index)) : std::nullopt;
  }
  Outcome<PackedPiece> pack(const IndexSet::Range& range, const Continues& continues,
                            const std::string& work) override {
    TRY_ASSIGN(const auto archive, Archive::open(path_, cluster_));
    const auto scratch = std::make_shared<ScratchDirectory>();
    TRY(scratch->create_in(work, "piece"));
    SegmentId id{.cluster = cluster_, .first = raft::Index(range.first)};
    PackedPiece piece{.before = archive.mark_at(id.first.previous()).value_or(Mark()).hash,
                      .begin = archive.mark_at(id.first).value_or(Mark()).time,
                      .path = scratch->path() + "/piece",
                      .owner = scratch};
    std::ofstream file(piece.path, std::ios::binary);
    file << encode_segment_header(id);
    TRY_ASSIGN(piece.last, write_piece(archive, id, range, continues, file));
    id.member = piece.last.index.value();
    file.seekp(0) << encode_segment_header(id);
    file.close();
    if (!file) return refuse_errno(kExitIo, piece.path);
    piece.bytes = file_state(piece.path).bytes;
    return piece;
  }
  Outcome<void> append(std::uint64_t member, std::span<const raft::Entry> run) override {
    std::uint64_t bytes = 0;
    for (const raft::Entry& entry : run) bytes += entry.bytes().size() + kEntryHeadBytes;
    const RoomCheck room{.directory = path_, .is_archive = true};
    TRY(room.allows(bytes));
    if (!writer_) writer_.emplace(path_, cluster_, member);
    return outcome_of(writer_->write(run));
  }
  void end_segment() override { writer_.reset(); }

  std::optional<kv::Confirmation> confirmation(std::uint64_t number) override {
    return kv::read_confirmation(confirmation_path(path_, cluster_, number));
  }
  Outcome<void> write_confirmation(std::uint64_t number, const kv::Confirmation& confirmed) override {
    return outcome_of(kv::write_confirmation(confirmation_path(path_, cluster_, number), confirmed));
  }
  Outcome<void> write_clock_fault(const ClockFault& fault) override {
    return outcome_of(note_clock_fault(path_, fault));
  }

 private:
  const std::string path_;
  const std::uint64_t cluster_;
  std::optional<ArchiveWriter> writer_;
};

class SystemFolder final : public BackupFolder {
 public:
  explicit SystemFolder(std::string path) : path_(std::move(path)) {}

  Outcome<void> inspect(Backup& backup) override { return inspect_backup(directory_, backup); }
  std::optional<Time> archived_time(const Backup& backup) override {
    return tools::archived_time(directory_, backup);
  }
  void note_damage(const std::string& subject) override { DamageNotes::add(notes_about(path_), subject); }

  std::string root() override { return directory_.root(); }
  std::string archive() override { return directory_.archive(); }
  Outcome<std::string> check_mount(const std::string& last_mount) override {
    std::string mount = mount_point_of(path_);
    TRY(check_in_place(path_, last_mount));
    return mount;
  }
  Outcome<void> create() override {
    for (const std::string& path : {path_, path_ + "/log"}) {
      TRY(raft::create_directories_durably(path));
      if (::faccessat(AT_FDCWD, path.c_str(), R_OK | W_OK | X_OK, AT_EACCESS) != 0)
        return refuse_errno(kExitIo, path);
    }
    return {};
  }

  History current(std::uint64_t cluster) override { return directory_.current(cluster); }
  bool is_half_set_aside(const History& history) override { return directory_.is_half_set_aside(history); }
  Outcome<void> set_aside(const History& history) override {
    return outcome_of(directory_.set_aside(history, print_warning));
  }

  Catalog read_backups() override { return directory_.read_backups(); }
  Outcome<Catalog> read() override { return outcome_of(reader_.read()); }
  void forget_segments() override { reader_ = directory_; }
  Outcome<Catalog> examine() override {
    TRY_ASSIGN(Backups backups, Backups::open(path_));
    return std::move(backups.catalog);
  }
  void remove_leftovers(const Catalog& catalog) override {
    remove_abandoned_scratch(path_);
    for (const Unfinished& one : catalog.unfinished) remove_abandoned(Leftover::kFile, one.path);
  }
  Outcome<void> remove(const std::string& path) override {
    if (::unlink(path.c_str()) != 0 && errno != ENOENT) return refuse_errno(kExitIo, path);
    return {};
  }

 private:
  const std::string path_;
  const BackupDirectory directory_{path_};
  BackupDirectory reader_ = directory_;  // remembers the segments that it has verified
};

}  // namespace

std::unique_ptr<BackupFolder> system_folder(const std::string& path) {
  return std::make_unique<SystemFolder>(path);
}

std::unique_ptr<ClusterArchive> system_archive(const std::string& path, std::uint64_t cluster) {
  return std::make_unique<SystemArchive>(path, cluster);
}

}  // namespace tools
