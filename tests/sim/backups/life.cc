#include "tests/sim/backups/life.h"

#include <chrono>
#include <iterator>
#include <utility>

namespace sim::backups {

using namespace kv::backup;
using namespace tools;

namespace {

/// Without faults, the service must have caught up after this.
constexpr Time kRecoveryLimit = 15 * kMinute;

}  // namespace

Life::Life(unsigned seed, bool has_one_member) : world(seed) {
  settings_.keep_days = draw_days();
  settings_.test_interval = std::chrono::days(1 + world.below(3));
  Cluster& cluster = add_cluster(0);
  for (std::uint64_t count = !has_one_member && world.one_in(3) ? 2 + world.below(2) : 1; count > 0; --count)
    add_machine(cluster, world.one_in(2) ? settings_.keep_days : draw_days());
  members_ = services_.size();
  // With few kinds of accidents in a seed, each has time to show its consequences.
  for (const Accident& one : accidents()) {
    if (world.one_in(3)) possible_.push_back(&one);
  }
  recover();
}

void Life::run_episode() {
  if (services_.size() > members_ && !world.one_in(4)) services_.pop_back();
  is_busy_ = !world.one_in(3);
  begin_episode(kHour + world.below(36 * kHour));
  for (std::uint64_t count = possible_.empty() ? 0 : world.below(4); count > 0; --count) {
    run_for(world.below(8 * kSecond));
    // So an accident comes between any two actions, however close they are.
    for (std::uint64_t steps = world.below(30); steps > 0; --steps) step(world.now() + 100);
    if (!world.failure.empty()) return;
    const Accident& accident = *possible_[world.below(possible_.size())];
    Service& victim = *std::next(services_.begin(), static_cast<int>(world.below(members_)));
    world.event(victim.machine.name, accident.name, "(ACCIDENT)");
    accident.apply(*this, victim);
  }
  run_for(world.below(world.one_in(30) ? 8 * kMinute : world.one_in(3) ? 90 * kSecond : 10 * kSecond));
  recover();
  const Machine& first = first_machine();
  for (const Files* files : {&first.folder.files, &std::as_const(world.remote)})
    check_branches(world, *first.member.cluster, *files);
}

void Life::run_for(Time duration) {
  for (const Time end = world.now() + duration; world.now() < end && world.failure.empty();) {
    if (is_busy_ && world.one_in(8)) world.write(first_cluster());
    if (services_.size() > members_ && world.one_in(20))
      world.write(*services_.back().machine.member.cluster);
    for (Service& one : services_) one.tick();
    run_steps(world.now() + kSecond);
  }
}

void Life::check_steps_work() {
  if (world.counts["local damage"] + world.counts["remote damage"] > 0) return;
  world.scheduler.skip(2 * kHour);
  run_for(20 * kSecond);
  for (const Service& one : services_) {
    if (std::ranges::any_of(report_of(world, one.machine).steps, &StepReport::is_problem))
      world.fail(one.machine.name + " keeps failing: " + problems_of(one.machine));
    check_retention_is_recorded(world, one.machine);
  }
}

Cluster& Life::add_cluster(std::int64_t revision) {
  world.clusters.push_back({.id = world.clusters.size() + 1, .first_revision = revision});
  world.write(world.clusters.back());
  return world.clusters.back();
}

Cluster& Life::add_restored_cluster() {
  return add_cluster(*increase_by_clock(0, kv::backup::Time(world.now())));
}

std::uint64_t Life::draw_days() {
  return 1 + world.below(6);
}

void Life::add_machine(Cluster& cluster, std::uint64_t days) {
  const std::uint64_t id = world.machines.size() + 1;
  world.machines.push_back({.name = std::to_string(id).insert(0, 1, 'm'),
                            .settings = settings_,
                            .member = {.cluster = &cluster, .id = id}});
  world.machines.back().settings.keep_days = days;
  services_.emplace_back(Process{world, world.machines.back()}).start();
}

void Life::reconfigure(Service& service, const std::function<void(BackupSettings&)>& change) {
  service.kill();
  change(service.machine.settings);
  service.start();
}

bool Life::step(Time limit) {
  const std::uint64_t before = world.changes;
  const bool has_run = world.failure.empty() && world.scheduler.step(limit);
  const RemoteFaults& faults = world.remote_faults;
  if (faults.hangs || faults.delay > 0 || faults.listed_after > 0) world.slow_until = world.now();
  for (Service& one : services_) {
    if (world.changes != before || one.machine.member.reported == world.now()) one.check();
  }
  return has_run;
}

void Life::run_steps(Time end) {
  while (step(end)) {
  }
}

void Life::begin_episode(Time pause) {
  world.begin_episode(pause);
  run_steps(world.now() + 10 * kSecond);  // lets the steps end the rounds that the pause has interrupted
}

void Life::recover() {
  world.event("all", "faults end");
  world.remote_faults = {};
  for (Service& one : services_) {
    if (std::exchange(one.machine.faults, {}).clock_error != 0) world.surprise();
    Cluster& cluster = *one.machine.member.cluster;
    if (std::exchange(cluster.leader_ahead, 0) != 0) elect(cluster);
    one.start();
  }
  const Time began = world.now();
  for (const Service& one : services_) {
    while (world.failure.empty() && !one.is_complete_until(std::max(began, world.excused_until(true)))) {
      run_for(kSecond);
      if (world.now() > began + 2 * kMinute) remove_copies_in(problems_of(one.machine));
      if (world.now() > began + kRecoveryLimit)
        world.fail(one.machine.name + " does not recover: " + problems_of(one.machine));
    }
  }
}

std::string Life::problems_of(const Machine& machine) const {
  const Report report = report_of(world, machine);
  std::string text =
      report.is_current(*report.archive, world.now()) ? "the remote is behind" : "the archive is behind";
  for (const StepReport& one : report.steps) {
    if (one.is_problem()) text.append("; ").append(step_name(one.step)).append(": ").append(one.error);
  }
  return text;
}

void Life::remove_copies_in(const std::string& message) {
  std::erase_if(world.remote, [&](const auto& one) {
    return !one.second.listed.unreadable.empty() && message.contains(one.first);
  });
}

void Life::elect(Cluster& cluster) {
  ++cluster.term;
  world.write(cluster);
}

}  // namespace sim::backups
