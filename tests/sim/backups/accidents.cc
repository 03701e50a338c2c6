// The accidents that can happen in the life of a backup service.
#include <algorithm>
#include <iterator>
#include <optional>
#include <string_view>
#include <utility>

#include "tests/sim/backups/life.h"
#include "tools/backups/service/steps/archiver.h"
#include "tools/backups/service/steps/pruning.h"
#include "tools/backups/service/steps/read_back.h"
#include "tools/backups/service/steps/uploader.h"

namespace sim::backups {

using namespace kv::backup;
using namespace tools;

Files::iterator Life::pick(Files& files) {
  if (files.empty()) return files.end();
  const auto one = std::next(files.begin(), static_cast<int>(world.below(files.size())));
  if (one->second.writes.empty()) return files.end();
  world.event("all", "the file is", one->first);
  world.note_loss(one->first, one->second);
  return one;
}

void Life::lose_one_of(Files& files) {
  if (const auto one = pick(files); one != files.end()) files.erase(one);
  world.surprise();
}

void Life::damage_one_of(Files& files) {
  const auto one = pick(files);
  if (one == files.end() || one->second.damaged_until != 0) return;
  // A damaged head of a run also hides the entries that are appended later.
  one->second.damaged_until = world.one_in(2) ? kNever / 2 : one->second.writes.back()->mark.index.value();
}

void Life::lose_all(Files& files) {
  for (const auto& [path, file] : std::exchange(files, {})) world.note_loss(path, file);
  world.surprise();
}

void Life::replace_folder(Machine& machine) {
  lose_all(machine.folder.files);
  machine.folder = {.inode = world.random()};
}

void Life::skip_entries(Member& member) {
  for (int i = 0; i < 3; ++i) world.write(*member.cluster);
  member.base = member.commit = member.cluster->log.size();
}

void Life::set_clock(Machine& machine, Time error) {
  if (std::exchange(had_wrong_clock_, true)) return;
  machine.faults.clock_error = error;
  world.had_slow_clock = world.clock(machine) < world.now();
  world.surprise();
}

void Life::restore_cluster() {
  Cluster& cluster = add_restored_cluster();
  for_members([&](Service& one) {
    one.machine.member = {.cluster = &cluster, .id = one.machine.member.id};
    if (world.one_in(3)) replace_folder(one.machine);
  });
  world.surprise();
}

void Life::put_cluster_back(Cluster& cluster, std::uint64_t kept) {
  cluster.log.resize(kept + world.below(cluster.log.size() + 1 - kept));
  cluster.saved = std::min<std::uint64_t>(cluster.saved, cluster.log.size());
  for_members([&](Service& one) {
    Member& member = one.machine.member;
    member = {.cluster = &cluster,
              .id = member.id,
              .base = member.base < cluster.log.size() ? member.base : 0,
              .commit = cluster.log.size()};
  });
  elect(cluster);
  world.surprise();
  for_members([&](Service& one) {
    if (world.one_in(3)) one.kill();
  });
}

void Life::put_cluster_behind_backups(Cluster& cluster) {
  recover();
  world.write(cluster);
  run_for(kSecond);
  recover();
  put_cluster_back(cluster, 1);
  recover();
}

void Life::rehearse() {
  if (services_.size() == members_) add_machine(add_restored_cluster(), settings_.keep_days);
  world.surprise();
}

void Life::change_key() {
  settings_.encrypt_to += 'x';
  for (Service& one : services_)
    reconfigure(one, [this](BackupSettings& own) { own.encrypt_to = settings_.encrypt_to; });
}

void Life::change_retention(Service& service) {
  reconfigure(service, [this](BackupSettings& own) { own.keep_days = draw_days(); });
  world.event(service.machine.name, "keeps", std::to_string(service.machine.settings.keep_days) + " days");
}

void Life::copy_to_remote(Machine& machine) {
  const auto one = pick(machine.folder.files);
  if (one == machine.folder.files.end() || !one->first.starts_with(kBackupDir)) return;
  world.store(one->first.substr(std::string_view(kBackupDir).size() + 1), 1, {});
  world.surprise();
}

void Life::work_by_hand(Service& service) {
  service.kill();
  service.run_command([this, days = service.machine.settings.keep_days](BackupHost& host) -> Outcome<void> {
    TRY(archive_log(host, {.data_dir = kDataDir, .archive = kArchiveDir},
                    {.may_run = [] { return Outcome<void>(); }}));
    TRY(upload_once(host, upload_job(settings_, days)));
    return {};
  });
}

void Life::maintain_by_hand(Service& service) {
  service.run_command([this, days = service.machine.settings.keep_days](BackupHost& host) -> Outcome<void> {
    TRY(host.member(kDataDir)->save_to(kBackupDir));
    TRY(prune_folder(*host.folder(kBackupDir), {.days = days}, std::nullopt, [](const std::string&) {}));
    return read_back(host, settings_);
  });
}

const std::vector<Life::Accident>& Life::accidents() {
  static const std::vector<Accident> all = {
      {"crash",
       [](Life&, Service& one) {
         one.kill();
         one.start();
       }},
      {"stop", [](Life&, Service& one) { one.kill(); }},
      {"orderly stop", [](Life&, Service& one) { one.stop(); }},
      {"cut off", [](Life&, Service& one) { one.machine.faults.is_cut_off = true; }},
      {"disk full", [](Life&, Service& one) { one.machine.faults.is_disk_full = true; }},
      {"small disk",
       [](Life& life, Service& one) {
         one.machine.faults.shared_bytes =
             one.machine.folder.bytes() + kReserveBytes + life.world.below(2 * kReserveBytes);
       }},
      {"unmounted", [](Life&, Service& one) { one.machine.faults.is_unmounted = true; }},
      {"gap", [](Life& life, Service& one) { life.skip_entries(one.machine.member); }},
      {"local loss", [](Life& life, Service& one) { life.lose_one_of(one.machine.folder.files); }},
      {"local damage", [](Life& life, Service& one) { life.damage_one_of(one.machine.folder.files); }},
      {"new disk", [](Life& life, Service& one) { life.replace_folder(one.machine); }},
      {"remote slow",
       [](Life& life, Service&) { life.world.remote_faults.delay = life.world.below(20 * kSecond); }},
      {"remote hangs", [](Life& life, Service&) { life.world.remote_faults.hangs = true; }},
      {"remote fails",
       [](Life& life, Service&) {
         life.world.remote_faults.failing_percent = life.world.one_in(2) ? 100 : 20;
       }},
      {"remote lists late",
       [](Life& life, Service&) { life.world.remote_faults.listed_after = life.world.below(kMinute); }},
      {"remote keeps all", [](Life& life, Service&) { life.world.remote_faults.refuses_deletion = true; }},
      {"remote full",
       [](Life& life, Service&) { life.world.remote_faults.quota = life.world.remote_bytes(); }},
      {"remote loss", [](Life& life, Service&) { life.lose_one_of(life.world.remote); }},
      {"remote damage", [](Life& life, Service&) { life.damage_one_of(life.world.remote); }},
      {"remote emptied", [](Life& life, Service&) { life.lose_all(life.world.remote); }},
      {"clock ahead",
       [](Life& life, Service& one) {
         life.set_clock(one.machine, kHour + life.world.below(life.world.one_in(2) ? kDay : 400 * kDay));
       }},
      {"clock behind",
       [](Life& life, Service& one) { life.set_clock(one.machine, -(kHour + life.world.below(10 * kDay))); }},
      {"leader ahead",
       [](Life& life, Service& one) {
         one.machine.member.cluster->leader_ahead = kHour + life.world.below(kDay);
       }},
      {"restore", [](Life& life, Service&) { life.restore_cluster(); }},
      {"put back",
       [](Life& life, Service& one) { life.put_cluster_behind_backups(*one.machine.member.cluster); }},
      {"put back a little",
       [](Life& life, Service& one) {
         Cluster& cluster = *one.machine.member.cluster;
         // If a gap hides the change, no history ends with this state, so it expires like any other.
         Time& superseded = cluster.log.back()->superseded;
         superseded = std::min(superseded, life.world.now());
         life.put_cluster_back(cluster, cluster.saved);
       }},
      {"rehearsal", [](Life& life, Service&) { life.rehearse(); }},
      {"new key", [](Life& life, Service&) { life.change_key(); }},
      {"new retention", &Life::change_retention},
      {"copy to remote", [](Life& life, Service& one) { life.copy_to_remote(one.machine); }},
      {"work by hand", &Life::work_by_hand},
      {"maintenance by hand", &Life::maintain_by_hand},
  };
  return all;
}

}  // namespace sim::backups
