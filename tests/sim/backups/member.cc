// The simulated data directory. Its log follows the cluster with a delay.
#include <algorithm>

#include "libkv/backup/remote_plan.h"
#include "tests/sim/backups/host.h"

namespace sim::backups {

using namespace kv::backup;
using namespace tools;

namespace {

class SimLog final : public SourceLog {
 public:
  explicit SimLog(const Member& member) : member_(member), first_base_(member.base), read_(member.base) {}

  [[nodiscard]] Mark first_base() const override {
    return {.index = raft::Index(first_base_), .term = term_};
  }
  Outcome<raft::Index> read_base() override { return raft::Index(member_.base); }
  Outcome<void> poll(const std::function<void(const raft::Entry&)>& visit) override {
    for (read_ = std::max(read_, member_.base); read_ < member_.commit;)
      visit(member_.cluster->log[read_++]->entry);
    return {};
  }

 private:
  const Member& member_;
  const std::uint64_t first_base_;
  const raft::Term term_ =
      first_base_ == 0 ? raft::Term() : member_.cluster->log[first_base_ - 1]->entry.term;
  std::uint64_t read_;
};

class SimMember final : public SourceMember, Process {
 public:
  explicit SimMember(const Process& process) : Process(process) {}

  Outcome<raft::Identity> identity() override { return raft::Identity{member_.cluster->id, member_.id}; }
  std::string home() override { return kDataDir; }
  Outcome<std::unique_ptr<SourceLog>> open_log(const std::string&) override {
    return std::make_unique<SimLog>(member_);
  }
  std::vector<ClockFault> clock_faults() override { return {}; }

  /// Does at one moment what save_backup() does.
  Outcome<void> save_to(const std::string& directory) override {
    pause(2 * kSecond);
    TRY(begin_write());
    if (has_left_history()) TRY(make_folder(*this)->set_aside(machine.folder.current(member_.cluster->id)));
    TRY_ASSIGN(const kv::Confirmation confirmed, answer());
    const std::string path = directory + "/" + backup_name(kv::backup::Time(confirmed.time));
    if (machine.folder.files.contains(path)) return refuse(kExitCantCreate, path + ": already exists");
    TRY(check_room(kBackupBytes));
    member_.cluster->saved = member_.commit = confirmed.index;
    const Backup backup{
        .cluster = confirmed.cluster,
        .branch = machine.folder.current(confirmed.cluster).branch,
        .index = raft::Index(confirmed.index),
        .revision = member_.cluster->first_revision + static_cast<std::int64_t>(confirmed.index),
        .time = kv::backup::Time(confirmed.time / kSecond * kSecond),
        .path = path};
    File& file = machine.folder.files[path];
    file.listed.backups.push_back(backup);
    file.writes.push_back(member_.cluster->log.back());
    file.state = {.bytes = 1, .written = kv::backup::Time(clock())};
    ++world.changes;
    world.event(machine.name, "saves", path + " at entry " + std::to_string(backup.index.value()));
    return {};
  }

  Outcome<void> ask_for_confirmation() override {
    world.scheduler.end_if_killed();
    member_.is_asked = true;
    return {};
  }
  std::optional<kv::Confirmation> last_confirmation() override { return member_.answer; }
  Outcome<kv::Confirmation> confirm(std::chrono::milliseconds, std::chrono::milliseconds) override {
    pause(100);
    return answer();
  }

  Outcome<void> write_report(std::uint64_t archive, const kv::ArchiverReport& report) override {
    world.scheduler.end_if_killed();
    if (report.cluster == member_.cluster->id) member_.reports[archive] = report;
    member_.reported = world.now();
    return {};
  }
  kv::ArchiverReports reports(std::uint64_t) override { return member_.reports; }
  std::optional<ServiceRecord> service_record() override { return member_.service; }

 private:
  [[nodiscard]] Outcome<kv::Confirmation> answer() const {
    if (machine.faults.is_cut_off) return refuse(kExitUnavailable, "the member is cut off");
    return kv::Confirmation{member_.cluster->id, member_.cluster->log.size(), clock()};
  }

  [[nodiscard]] bool has_left_history() const {
    const History history = machine.folder.current(member_.cluster->id);
    const Catalog own = part_of(read_folder(world, machine), history.cluster, history.branch);
    const std::vector<Write*>& log = member_.cluster->log;
    const auto archive = make_archive(*this, history.cluster);
    const StoredLog stored{.index = own.backups.empty() ? raft::Index() : newest_backup(own, history)->index,
                           .last = last_mark(own.pieces),
                           .mark_at = [&](raft::Index index) { return archive->mark_at(index); }};
    const std::uint64_t common = std::min<std::uint64_t>(stored.last.index.value(), log.size());
    return has_gone_back(stored, raft::Index(log.size()),
                         common > member_.base ? log[common - 1]->mark : Mark());
  }

  Member& member_ = machine.member;
};

}  // namespace

std::unique_ptr<SourceMember> make_member(const Process& process) {
  return std::make_unique<SimMember>(process);
}

}  // namespace sim::backups
