#include "tests/sim/backups/host.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <utility>

#include "libraft/base/system_error.h"
#include "tests/sim/backups/checks.h"
#include "tools/backups/room.h"

namespace sim::backups {

using namespace tools;

namespace {

Time time_of(Runner::Instant instant) {
  return static_cast<Time>(std::chrono::ceil<std::chrono::milliseconds>(instant.time_since_epoch()).count());
}

class SimJob final : public Runner::Job {
 public:
  SimJob(Scheduler& scheduler, std::shared_ptr<Scheduler::Task> task)
      : scheduler_(scheduler), task_(std::move(task)) {}
  ~SimJob() override { scheduler_.await(*task_, kNever); }

  bool wait_until(Runner::Instant limit) override { return await(time_of(limit)); }
  void wait() override { await(kNever); }

 private:
  bool await(Time limit) {
    scheduler_.await(*task_, limit);
    scheduler_.end_if_killed();
    return task_->has_ended;
  }

  Scheduler& scheduler_;
  const std::shared_ptr<Scheduler::Task> task_;
};

class SimTurn final : public UploadTurn {
 public:
  explicit SimTurn(Machine& machine) : machine_(machine) {}
  ~SimTurn() override {
    if (machine_.uploader == this) machine_.uploader = nullptr;
  }

  Outcome<bool> take() override {
    if (!is_taken()) machine_.uploader = this;
    return machine_.uploader == this;
  }
  bool is_taken() override { return machine_.uploader != nullptr; }
  void remove_leftovers() override {}

 private:
  Machine& machine_;
};

class SimHost final : public BackupHost, Process {
 public:
  explicit SimHost(const Process& process) : Process(process), notes_(make_notes(process)) {}

  Instant now() override { return Instant(std::chrono::milliseconds(world.now())); }
  std::uint64_t wall_time() override { return clock(); }
  void sleep_until(Instant end) override { world.scheduler.sleep_until(time_of(end)); }
  std::unique_ptr<Job> start(std::function<void()> work) override {
    return std::make_unique<SimJob>(world.scheduler,
                                    world.scheduler.start(static_cast<BackupHost*>(this), std::move(work)));
  }

  std::unique_ptr<SourceMember> member(const std::string&) override { return make_member(*this); }
  std::unique_ptr<BackupFolder> folder(const std::string&) override { return make_folder(*this); }
  std::unique_ptr<ClusterArchive> archive(const std::string&, std::uint64_t cluster) override {
    return make_archive(*this, cluster);
  }
  std::unique_ptr<RemoteCopy> remote(const std::string&, const std::string&) override {
    return make_remote(*this);
  }
  std::unique_ptr<UploadTurn> upload_turn(const std::string&) override {
    return std::make_unique<SimTurn>(machine);
  }
  NoteFiles& notes() override { return *notes_; }
  std::uint64_t random_number() override { return world.random(); }

  Outcome<Recipients> read_keys(const std::string& list) override {
    if (!keys_.contains(list)) keys_.emplace(list, Recipients::read(list));
    return keys_.at(list);
  }
  Outcome<void> try_keys(const Recipients&) override { return {}; }

  void inform(const std::string& text) override { world.event(machine.name, "says", text); }
  void warn(const std::string& text) override { world.event(machine.name, "warns", text); }
  void warn_rarely(const std::string&, const std::string& text) override { warn(text); }
  void warn_hourly(const std::string& text) override { warn(text); }
  void print_result(const std::string& text) override {
    inform(text);
    if (text.contains(": OK")) count_passed_test(world, machine);
  }

 private:
  const std::unique_ptr<NoteFiles> notes_;
  std::map<std::string, Outcome<Recipients>> keys_;
};

}  // namespace

Outcome<void> Process::check_mounted() const {
  return machine.faults.is_unmounted ? refuse(kExitNoInput, "is not mounted") : Outcome<void>();
}

Outcome<void> Process::begin_write() const {
  pause(5);
  return machine.faults.is_disk_full ? refuse(raft::system_error(kBackupDir, ENOSPC)) : check_mounted();
}

Outcome<void> Process::check_room(std::uint64_t bytes, bool is_archive) const {
  if (!machine.faults.shared_bytes) return {};
  const std::uint64_t shared = *machine.faults.shared_bytes;
  const raft::DiskSpace space{.free = shared - std::min(shared, machine.folder.bytes()),
                              .required = kReserveBytes,
                              .low = 3 * kReserveBytes};
  const RoomCheck room{.directory = kBackupDir, .is_archive = is_archive};
  Outcome<void> allowed = room.allows(bytes, space, kDataDir);
  if (!allowed) world.event(machine.name, "has no room", "for " + std::to_string(bytes) + " bytes");
  return allowed;
}

std::unique_ptr<BackupHost> make_host(const Process& process) {
  return std::make_unique<SimHost>(process);
}

}  // namespace sim::backups
