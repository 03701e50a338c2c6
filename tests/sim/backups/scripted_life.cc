#include "tests/sim/backups/scripted_life.h"

#include <algorithm>

#include "tools/backups/service/steps/read_back.h"

namespace sim::backups {

using namespace kv::backup;
using namespace tools;

ScriptedLife ScriptedLife::with_one_member(unsigned seed) {
  return ScriptedLife(seed, /*has_one_member=*/true);
}

void ScriptedLife::live(int episodes, Time pause) {
  for (; episodes > 0; --episodes) {
    begin_episode(pause);
    world.write(first_cluster());
    run_for(kMinute);
  }
}

void ScriptedLife::add_member(std::uint64_t days) {
  add_machine(first_cluster(), days);
  members_ = services_.size();
}

void ScriptedLife::change_settings(const std::function<void(BackupSettings&)>& change) {
  reconfigure(services_.front(), change);
}

void ScriptedLife::keep_days(std::uint64_t days) {
  change_settings([days](BackupSettings& one) { one.keep_days = days; });
}

std::vector<std::string> ScriptedLife::stored(std::string_view part) const {
  std::vector<std::string> names;
  for (const auto& [name, file] : world.remote) {
    if (file.state.bytes != 0 && name.contains(part)) names.push_back(name);
  }
  return names;
}

std::vector<std::string> ScriptedLife::collect_backups(std::uint64_t kept_days) {
  keep_days(kept_days);
  live(4);
  return stored();
}

bool ScriptedLife::remote_has_last_write() const {
  return restore(list_remote(world, world.now()), world.remote, {}, nullptr) == &world.writes.back();
}

void ScriptedLife::stop_writing() {
  is_busy_ = false;
}

void ScriptedLife::apply(std::string_view name) {
  std::ranges::find(accidents(), name, &Accident::name)->apply(*this, services_.front());
}

void ScriptedLife::suffer(std::string_view name) {
  apply(name);
  settle();
}

Files ScriptedLife::write_and_upload() {
  const Time began = world.now();
  world.write(first_cluster());
  run_for(30 * kSecond);
  Files added = world.remote;
  std::erase_if(added, [began](const auto& one) { return one.second.created < began; });
  return added;
}

void ScriptedLife::replace_last_entry() {
  Cluster& cluster = first_cluster();
  cluster.log.back()->superseded = world.now();
  cluster.log.pop_back();
  put_cluster_back(cluster, cluster.log.size());
}

void ScriptedLife::damage_and_note(const std::string& name) {
  world.remote.at(name).damaged_until = kNever / 2;
  DamageNotes::add(upload_directory(kBackupDir, settings_.remote), name,
                   *make_notes({world, first_machine()}));
  run_for(30 * kSecond);
}

void ScriptedLife::test_by_hand() {
  services_.front().run_command([this](BackupHost& host) { return read_back(host, settings_); });
  settle();
}

bool ScriptedLife::passes_check_of_listing() {
  Service& service = services_.front();
  service.kill();
  const int before = world.counts["command succeeds"];
  service.run_command(
      [&](BackupHost& host) { return check_listing(host, settings_, service.machine.member.cluster->id); });
  run_for(5 * kSecond);
  return world.counts["command succeeds"] > before;
}

void ScriptedLife::settle() {
  run_for(3 * kMinute);
  recover();
}

}  // namespace sim::backups
