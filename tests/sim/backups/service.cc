#include "tests/sim/backups/service.h"

#include <utility>

#include "libraft/base/check.h"
#include "tools/backups/service/steps/archiver.h"
#include "tools/backups/service/steps/schedule.h"

namespace sim::backups {

using namespace tools;

void Service::start() {
  if (recorder_ && stop_ == Stop::kNotAsked) return;
  kill();
  world.event(machine.name, "starts");
  RAFT_CHECK(announce_archive(*host_, machine.settings).has_value());
  recorder_.emplace(*host_, machine.settings, machine.settings.keep_days, machine.member.service);
  jobs_ = start_steps(*host_, machine.settings, *recorder_,
                      [this](const std::string&) { return test_restore(); });
}

void Service::stop() {
  if (!recorder_ || stop_ != Stop::kNotAsked) return;
  stop_ = Stop::kAsked;
  jobs_.push_back(host_->start([this] {
    const Time asked = clock();
    const bool is_complete = await_last_writes(*host_, machine.settings, *recorder_, [] { return false; });
    world.event(machine.name, is_complete ? "stops" : "stops with a warning");
    if (is_complete) promises_.check_stop(asked);
    stop_ = Stop::kDone;
  }));
}

void Service::kill() {
  if (world.now() < world.surprised + kMinute) world.surprise();  // the service gets its minute again
  world.scheduler.kill(host_.get());
  jobs_.clear();
  recorder_.reset();
  stop_ = Stop::kNotAsked;
}

void Service::tick() {
  Member& member = machine.member;
  if (!machine.faults.is_cut_off) {
    member.commit = std::max(member.commit, member.cluster->index_at(world.now() - kSecond / 2));
    if (std::exchange(member.is_asked, false))
      member.answer = {member.cluster->id, member.cluster->log.size(), clock()};
  }
  if (stop_ == Stop::kDone) kill();
  if (!recorder_) return;
  const bool hangs = recorder_->cancel_hung().has_value();
  member.service = recorder_->record();
  if (!hangs) return;
  world.event(machine.name, "cancels a step");
  kill();
  start();
}

void Service::run_command(const std::function<Outcome<void>(BackupHost&)>& command) {
  jobs_.push_back(host_->start([this, command] {
    const Outcome<void> done = command(*host_);
    world.event(machine.name, done ? "command succeeds" : "command fails", done ? "" : done.error().text);
  }));
}

bool Service::is_complete_until(Time time) const {
  const kv::backup::Report report = report_of(world, machine);
  return report.archive >= time && report.remote >= time;
}

Outcome<void> Service::test_restore() {
  pause(kSecond);
  const History history = machine.folder.current(machine.member.cluster->id);
  if (restore(read_folder(world, machine), machine.folder.files, {history.cluster, history.branch},
              nullptr) != nullptr)
    return {};
  return refuse(kExitData, "nothing can be restored");
}

}  // namespace sim::backups
