// Weeks or months in the life of a backup service (../README.md#backups).
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <list>
#include <set>
#include <utility>

#include "libkv/backup/remote_plan.h"
#include "tests/sim/backups/service.h"
#include "tools/backups/service/steps/archiver.h"
#include "tools/backups/service/steps/pruning.h"
#include "tools/backups/service/steps/read_back.h"
#include "tools/backups/service/steps/remote_view.h"
#include "tools/backups/service/steps/uploader.h"

namespace sim::backups {
namespace {

using namespace kv::backup;
using namespace tools;

/// Without faults, the service must have caught up after this.
constexpr Time kRecoveryLimit = 15 * kMinute;

class Life {
 public:
  struct Accident {
    const char* name;
    std::function<void(Life&, Service&)> apply;
  };
  static const std::vector<Accident>& accidents();

  explicit Life(unsigned seed, bool has_one_member = false) : world(seed) {
    settings_.keep_days = draw_days();
    settings_.test_interval = std::chrono::days(1 + world.below(3));
    Cluster& cluster = add_cluster(0);
    for (std::uint64_t count = !has_one_member && world.one_in(3) ? 2 + world.below(2) : 1; count > 0;
         --count)
      add_machine(cluster, world.one_in(2) ? settings_.keep_days : draw_days());
    members_ = services_.size();
    // With few kinds of accidents in a seed, each has time to show its consequences.
    for (const Accident& one : accidents()) {
      if (world.one_in(3)) possible_.push_back(&one);
    }
    recover();
  }

  /// Some hours pass, and then a few minutes are simulated in full.
  void run_episode() {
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
    const Machine& first = services_.front().machine;
    for (const Files* files : {&first.folder.files, &std::as_const(world.remote)})
      check_branches(world, *first.member.cluster, *files);
  }

  void run_for(Time duration) {
    for (const Time end = world.now() + duration; world.now() < end && world.failure.empty();) {
      if (is_busy_ && world.one_in(8)) world.write(*services_.front().machine.member.cluster);
      if (services_.size() > members_ && world.one_in(20))
        world.write(*services_.back().machine.member.cluster);
      for (Service& one : services_) one.tick();
      run_steps(world.now() + kSecond);
    }
  }

  // For scenarios. They concern the first member.
  /// Runs episodes of a minute without accidents. The faults go on.
  void live(int episodes, Time pause = 25 * kHour) {
    for (; episodes > 0; --episodes) {
      begin_episode(pause);
      world.write(*services_.front().machine.member.cluster);
      run_for(kMinute);
    }
  }
  /// There must be no rehearsal.
  void add_member(std::uint64_t days) {
    add_machine(*services_.front().machine.member.cluster, days);
    members_ = services_.size();
  }
  void change_settings(const std::function<void(BackupSettings&)>& change) {
    reconfigure(services_.front(), change);
  }
  void keep_days(std::uint64_t days) {
    change_settings([days](BackupSettings& one) { one.keep_days = days; });
  }
  /// Returns the names on the remote that contain `part`, in order.
  [[nodiscard]] std::vector<std::string> stored(std::string_view part = ".snap.") const {
    std::vector<std::string> names;
    for (const auto& [name, file] : world.remote) {
      if (file.state.bytes != 0 && name.contains(part)) names.push_back(name);
    }
    return names;
  }
  [[nodiscard]] bool remote_has_last_write() const {
    return restore(list_remote(world, world.now()), world.remote, {}, nullptr) == &world.writes.back();
  }
  void stop_writing() { is_busy_ = false; }
  void apply(std::string_view name) {
    std::ranges::find(accidents(), name, &Accident::name)->apply(*this, services_.front());
  }
  void suffer(std::string_view name) {
    apply(name);
    settle();
  }
  /// Writes one entry, and returns the files that are uploaded soon after it.
  Files write_and_upload() {
    const Time began = world.now();
    world.write(*services_.front().machine.member.cluster);
    run_for(30 * kSecond);
    Files added = world.remote;
    std::erase_if(added, [began](const auto& one) { return one.second.created < began; });
    return added;
  }
  /// Puts the cluster back by one entry. The new leader writes another one with that index.
  void replace_last_entry() {
    Cluster& cluster = *services_.front().machine.member.cluster;
    cluster.log.back()->superseded = world.now();
    cluster.log.pop_back();
    put_cluster_back(cluster, cluster.log.size());
  }
  void damage_and_note(const std::string& name) {
    world.remote.at(name).damaged_until = kNever / 2;
    DamageNotes::add(upload_directory(kBackupDir, settings_.remote), name,
                     *make_notes({world, services_.front().machine}));
    run_for(30 * kSecond);
  }
  void test_by_hand() {
    services_.front().run_command([this](BackupHost& host) { return read_back(host, settings_); });
    settle();
  }
  /// Stops the service, so that it repairs nothing.
  bool passes_check_of_listing() {
    Service& service = services_.front();
    service.kill();
    const int before = world.counts["command succeeds"];
    service.run_command(
        [&](BackupHost& host) { return check_listing(host, settings_, service.machine.member.cluster->id); });
    run_for(5 * kSecond);
    return world.counts["command succeeds"] > before;
  }
  void settle() {
    run_for(3 * kMinute);
    recover();
  }

  /// Only damage that cannot be repaired may keep a step failing.
  void check_steps_work() {
    if (world.counts["local damage"] + world.counts["remote damage"] > 0) return;
    world.scheduler.skip(2 * kHour);
    run_for(20 * kSecond);
    for (const Service& one : services_) {
      if (std::ranges::any_of(report_of(world, one.machine).steps, &StepReport::is_problem))
        world.fail(one.machine.name + " keeps failing: " + problems_of(one.machine));
      check_retention_is_recorded(world, one.machine);
    }
  }

  World world;

 private:
  Cluster& add_cluster(std::int64_t revision) {
    world.clusters.push_back({.id = world.clusters.size() + 1, .first_revision = revision});
    world.write(world.clusters.back());
    return world.clusters.back();
  }
  Cluster& add_restored_cluster() { return add_cluster(*increase_by_clock(0, world.now())); }

  std::uint64_t draw_days() { return 1 + world.below(6); }

  void add_machine(Cluster& cluster, std::uint64_t days) {
    const std::uint64_t id = world.machines.size() + 1;
    world.machines.push_back({.name = std::to_string(id).insert(0, 1, 'm'),
                              .settings = settings_,
                              .member = {.cluster = &cluster, .id = id}});
    world.machines.back().settings.keep_days = days;
    services_.emplace_back(Process{world, world.machines.back()}).start();
  }

  static void reconfigure(Service& service, const std::function<void(BackupSettings&)>& change) {
    service.kill();
    change(service.machine.settings);
    service.start();
  }

  template <class Visit>
  void for_members(const Visit& visit) {
    std::for_each_n(services_.begin(), members_, visit);
  }

  /// The report and the files are compared whenever one of them may have changed.
  bool step(Time limit) {
    const std::uint64_t before = world.changes;
    const bool has_run = world.failure.empty() && world.scheduler.step(limit);
    const RemoteFaults& faults = world.remote_faults;
    if (faults.hangs || faults.delay > 0 || faults.listed_after > 0) world.slow_until = world.now();
    for (Service& one : services_) {
      if (world.changes != before || one.machine.member.reported == world.now()) one.check();
    }
    return has_run;
  }

  void run_steps(Time end) {
    while (step(end)) {
    }
  }

  void begin_episode(Time pause) {
    world.begin_episode(pause);
    run_steps(world.now() + 10 * kSecond);  // lets the steps end the rounds that the pause has interrupted
  }

  /// Ends all faults. The service must then become complete, unless it names a file that is in its way.
  void recover() {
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

  [[nodiscard]] std::string problems_of(const Machine& machine) const {
    const Report report = report_of(world, machine);
    std::string text =
        report.is_current(*report.archive, world.now()) ? "the remote is behind" : "the archive is behind";
    for (const StepReport& one : report.steps) {
      if (one.is_problem()) text.append("; ").append(step_name(one.step)).append(": ").append(one.error);
    }
    return text;
  }

  void remove_copies_in(const std::string& message) {
    std::erase_if(world.remote, [&](const auto& one) {
      return !one.second.listed.unreadable.empty() && message.contains(one.first);
    });
  }

  void elect(Cluster& cluster) {
    ++cluster.term;
    world.write(cluster);
  }

  /// Returns the end if the file is no backup and no piece.
  Files::iterator pick(Files& files) {
    if (files.empty()) return files.end();
    const auto one = std::next(files.begin(), static_cast<int>(world.below(files.size())));
    if (one->second.writes.empty()) return files.end();
    world.event("all", "the file is", one->first);
    world.note_loss(one->first, one->second);
    return one;
  }
  void lose_one_of(Files& files) {
    if (const auto one = pick(files); one != files.end()) files.erase(one);
    world.surprise();
  }
  void damage_one_of(Files& files) {
    const auto one = pick(files);
    if (one == files.end() || one->second.damaged_until != 0) return;
    // A damaged head of a run also hides the entries that are appended later.
    one->second.damaged_until = world.one_in(2) ? kNever / 2 : one->second.writes.back()->mark.index;
  }
  void lose_all(Files& files) {
    for (const auto& [path, file] : std::exchange(files, {})) world.note_loss(path, file);
    world.surprise();
  }

  void replace_folder(Machine& machine) {
    lose_all(machine.folder.files);
    machine.folder = {.inode = world.random()};
  }

  /// As when a snapshot from the leader replaces the log.
  void skip_entries(Member& member) {
    for (int i = 0; i < 3; ++i) world.write(*member.cluster);
    member.base = member.commit = member.cluster->log.size();
  }

  /// Retention is only safe against one wrong clock (kvsnap(1)).
  void set_clock(Machine& machine, Time error) {
    if (std::exchange(had_wrong_clock_, true)) return;
    machine.faults.clock_error = error;
    world.had_slow_clock = world.clock(machine) < world.now();
    world.surprise();
  }

  void restore_cluster() {
    Cluster& cluster = add_restored_cluster();
    for_members([&](Service& one) {
      one.machine.member = {.cluster = &cluster, .id = one.machine.member.id};
      if (world.one_in(3)) replace_folder(one.machine);
    });
    world.surprise();
  }

  /// All members get older copies of their data directories, which have at least `kept` entries.
  void put_cluster_back(Cluster& cluster, std::uint64_t kept) {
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

  /// A backup cannot prove that its entries were abandoned (libkv/backup/FORMAT.md). So the destinations get
  /// the last entry before, and keep it until the service has seen it.
  void put_cluster_behind_backups(Cluster& cluster) {
    recover();
    world.write(cluster);
    run_for(kSecond);
    recover();
    put_cluster_back(cluster, 1);
    recover();
  }

  void rehearse() {
    if (services_.size() == members_) add_machine(add_restored_cluster(), settings_.keep_days);
    world.surprise();
  }

  void change_key() {
    settings_.encrypt_to += 'x';
    for (Service& one : services_)
      reconfigure(one, [this](BackupSettings& own) { own.encrypt_to = settings_.encrypt_to; });
  }

  void change_retention(Service& service) {
    reconfigure(service, [this](BackupSettings& own) { own.keep_days = draw_days(); });
    world.event(service.machine.name, "keeps", std::to_string(service.machine.settings.keep_days) + " days");
  }

  /// The file keeps its name, which is not one of a remote.
  void copy_to_remote(Machine& machine) {
    const auto one = pick(machine.folder.files);
    if (one == machine.folder.files.end() || !one->first.starts_with(kBackupDir)) return;
    world.store(one->first.substr(std::string_view(kBackupDir).size() + 1), 1, {});
    world.surprise();
  }

  /// The single commands take the place of the service.
  void work_by_hand(Service& service) {
    service.kill();
    service.run_command([this, days = service.machine.settings.keep_days](BackupHost& host) -> Outcome<void> {
      TRY(archive_log(host, {.data_dir = kDataDir, .archive = kArchiveDir},
                      {.may_run = [] { return Outcome<void>(); }}));
      TRY(upload_once(host, upload_job(settings_, days)));
      return {};
    });
  }

  void maintain_by_hand(Service& service) {
    service.run_command([this, days = service.machine.settings.keep_days](BackupHost& host) -> Outcome<void> {
      TRY(host.member(kDataDir)->save_to(kBackupDir));
      TRY(prune_folder(*host.folder(kBackupDir), days, std::nullopt, [](const std::string&) {}));
      return read_back(host, settings_);
    });
  }

  BackupSettings settings_{
      .data_dir = kDataDir, .backup_dir = kBackupDir, .remote = "s3:bucket", .encrypt_to = "age1key"};
  std::list<Service> services_;  // the members, and then at most one rehearsal
  std::size_t members_ = 0;
  std::vector<const Accident*> possible_;
  bool is_busy_ = true;
  bool had_wrong_clock_ = false;
};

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

unsigned number_from(const char* variable, unsigned otherwise) {
  const char* const text = std::getenv(variable);
  return text == nullptr ? otherwise : static_cast<unsigned>(std::stoul(text));
}

TEST(Backups, WhatTheReportPromisesCanBeRestored) {
  constexpr unsigned kUsualSeeds = 200;
  const unsigned first = number_from("KVD_SIM_FROM", 1);
  const unsigned seeds = number_from("KVD_SIM_SEEDS", kUsualSeeds);
  std::map<std::string, int> counts;
  for (unsigned seed = first; seed < first + seeds; ++seed) {
    Life life(seed);
    for (int left = seed % 50 == 0 ? 90 : 9; left > 0 && life.world.failure.empty(); --left)
      life.run_episode();
    life.check_steps_work();
    EXPECT_TRUE(life.world.failure.empty()) << "seed " << seed << ": " << life.world.failure;
    for (const auto& [kind, count] : life.world.counts) counts[kind] += count;
  }
  if (seeds < kUsualSeeds) return;
  for (const Life::Accident& one : Life::accidents()) EXPECT_GT(counts[one.name], 0) << one.name;
  for (const char* kind : {"promises", "prunes", "deletes", "notes damage", "sets aside", "cancels a step",
                           "command succeeds", "stops"})
    EXPECT_GT(counts[kind], 0) << kind;
}

TEST(Backups, StatusNamesTheDestinationThatLacksWrites) {
  Life life(1, /*has_one_member=*/true);
  World& world = life.world;
  const auto problem_after_writes = [&] {
    for (int left = 4; left > 0; --left) life.write_and_upload();
    return status_problem(world, world.machines.front());
  };
  life.stop_writing();
  EXPECT_EQ(problem_after_writes(), StatusProblem::kNone);
  world.remote_faults.hangs = true;
  EXPECT_EQ(problem_after_writes(), StatusProblem::kRemoteBehind);
  life.apply("stop");
  EXPECT_EQ(problem_after_writes(), StatusProblem::kBehind);
  EXPECT_EQ(world.failure, "");
}

TEST(Backups, EntriesThatAnEmptyArchiveHasMissedNeedANewBackup) {
  Life life(1);
  life.stop_writing();
  for (const char* accident : {"gap", "new disk", "gap"}) life.suffer(accident);
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, ANewDiskDoesNotLeadBackToAnAbandonedBranch) {
  for (unsigned seed = 1; seed <= 10; ++seed) {
    Life life(seed);
    life.stop_writing();  // merged pieces would reveal the branch
    for (const char* accident : {"put back", "new disk"}) life.suffer(accident);
    const Catalog remote = list_remote(life.world, life.world.now());
    const Backup& newest = *std::ranges::max_element(remote.backups, {}, &Backup::time);
    EXPECT_EQ(newest.branch, life.world.counts["sets aside"] > 0 ? 2U : 1U) << "seed " << seed;
    EXPECT_EQ(life.world.failure, "") << "seed " << seed;
  }
}

TEST(Backups, DamageToTheNewestStateOnTheRemoteIsRepaired) {
  for (unsigned seed = 1; seed <= 10; ++seed) {
    Life life(seed);
    life.settle();
    for (auto& [name, file] : life.world.remote) file.damaged_until = file.is_backup() ? kNever / 2 : 0;
    life.test_by_hand();
    EXPECT_GT(life.world.counts["notes damage"], 0) << "seed " << seed;
    EXPECT_EQ(life.world.failure, "") << "seed " << seed;
  }
}

TEST(Backups, OnlyNewEntriesAreUploadedUntilTheFirstListingEnds) {
  Life life(1, /*has_one_member=*/true);
  life.stop_writing();
  life.write_and_upload();
  life.world.remote_faults.listing_hangs = true;
  life.apply("crash");
  const Files added = life.write_and_upload();
  ASSERT_EQ(added.size(), 1U);
  EXPECT_TRUE(added.begin()->second.is_piece());
  EXPECT_EQ(added.begin()->second.writes, std::vector<const Write*>{&life.world.writes.back()});
  EXPECT_EQ(life.world.failure, "");
}

// Another uploader would take its replacement for a duplicate.
TEST(Backups, ADamagedPieceIsDeletedWithoutWaitingForAListing) {
  Life life(1, /*has_one_member=*/true);
  life.stop_writing();
  life.settle();
  life.world.remote_faults.listing_hangs = true;
  const Files added = life.write_and_upload();
  ASSERT_EQ(added.size(), 1U);
  life.damage_and_note(added.begin()->first);
  World& world = life.world;
  EXPECT_FALSE(world.remote.contains(added.begin()->first));
  EXPECT_EQ(restore(list_remote(world, world.now()), world.remote, {}, nullptr), &world.writes.back());
  EXPECT_EQ(world.failure, "");
}

TEST(Backups, AFileThatWasListedDuringItsUploadDoesNotExpireAsUnfinished) {
  const std::string name = "log/1-5-6-1000.kvlog.80";
  RemoteView view;
  view.begin_listing();
  view.add_sent(parse_listing("80 " + name));
  view.take_listing(parse_listing("0 " + name));
  EXPECT_TRUE(view.listed(1).unfinished.empty());
  view.begin_listing();
  view.take_listing(parse_listing("0 " + name));
  EXPECT_EQ(view.listed(1).unfinished.size(), 1U) << "it was truncated later";
}

TEST(Backups, AnOldBackupDoesNotExpireWhileItIsUploaded) {
  for (unsigned seed = 11; seed <= 20; ++seed) {
    Life life(seed, /*has_one_member=*/true);
    World& world = life.world;
    for (int left = 4; left > 0; --left) {
      world.scheduler.skip(44 * kHour);
      life.settle();
    }
    world.remote.erase(
        std::ranges::find_if(world.remote, [](const auto& one) { return one.second.is_backup(); }));
    world.surprise();
    world.remote_faults.backups_hang = true;
    life.settle();
    EXPECT_EQ(world.failure, "") << "seed " << seed;
  }
}

TEST(Backups, TheTestMissesTheNewestPieceAlsoAfterAnEarlierOneWasSentAgain) {
  Life life(1, /*has_one_member=*/true);
  life.stop_writing();
  life.write_and_upload();
  const Files earlier = life.write_and_upload();
  const Files newest = life.write_and_upload();
  ASSERT_EQ(std::pair(earlier.size(), newest.size()), std::pair(1UL, 1UL));
  life.world.remote.erase(earlier.begin()->first);
  life.world.surprise();
  life.settle();
  EXPECT_TRUE(life.passes_check_of_listing());
  ASSERT_EQ(life.world.remote.erase(newest.begin()->first), 1U);
  life.world.surprise();
  EXPECT_FALSE(life.passes_check_of_listing());
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, TheTestDoesNotTakeAnAbandonedBranchForTheLostOne) {
  Life life(1, /*has_one_member=*/true);
  life.settle();
  life.stop_writing();
  life.suffer("put back");
  life.write_and_upload();
  EXPECT_TRUE(life.passes_check_of_listing());
  const auto is_of_new_branch = [](const auto& one) {
    return !one.second.writes.empty() && one.second.history().branch == 2;
  };
  ASSERT_GT(std::erase_if(life.world.remote, is_of_new_branch), 0U);
  life.world.surprise();
  EXPECT_FALSE(life.passes_check_of_listing());
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, TheRemoteShowsThatAClusterWasPutBackIfTheDirectoryCannot) {
  for (unsigned seed = 1; seed <= 5; ++seed) {
    Life life(seed, /*has_one_member=*/true);
    life.stop_writing();
    life.write_and_upload();
    life.replace_last_entry();
    std::erase_if(life.world.machines.front().folder.files,
                  [](const auto& one) { return one.second.is_piece(); });
    life.settle();
    EXPECT_EQ(life.world.failure, "") << "seed " << seed;
  }
}

TEST(Backups, ALogThatBeginsWhereTheArchiveEndsMayBeOfAnotherBranch) {
  for (const bool is_put_back : {false, true}) {
    Life life(1, /*has_one_member=*/true);
    life.stop_writing();
    life.write_and_upload();
    life.apply("stop");
    if (is_put_back) life.replace_last_entry();
    Member& member = life.world.machines.front().member;
    member.base = member.commit = member.cluster->log.size();
    life.world.write(*member.cluster);
    life.settle();
    life.settle();
    EXPECT_EQ(life.world.counts["sets aside"], is_put_back ? 1 : 0);
    EXPECT_EQ(life.world.failure, "");
  }
}

TEST(Backups, ARestoreEndsTheOldHistoryOnlyIfItKeepsTheDirectory) {
  std::set<bool> seen;
  for (unsigned seed = 1; seed <= 10; ++seed) {
    Life life(seed, /*has_one_member=*/true);
    World& world = life.world;
    const std::uint64_t directory = world.machines.front().folder.inode;
    life.stop_writing();
    life.suffer("restore");
    const bool is_kept = world.machines.front().folder.inode == directory;
    seen.insert(is_kept);
    EXPECT_EQ(restore(list_remote(world, world.now()), world.remote, {}, nullptr),
              is_kept ? &world.writes.back() : nullptr)
        << "seed " << seed;
    EXPECT_EQ(world.failure, "") << "seed " << seed;
  }
  EXPECT_EQ(seen.size(), 2U);
}

TEST(Backups, BackupsLeaveTheMemberItsSpaceAndGoOnWithAShorterRetention) {
  Life life(1, /*has_one_member=*/true);
  World& world = life.world;
  Machine& machine = world.machines.front();
  life.keep_days(6);
  // There is room for two more backups.
  machine.faults.shared_bytes = machine.folder.bytes() + 2 * kReserveBytes + 5 * kBackupBytes / 2;
  life.live(5);
  life.stop_writing();
  life.run_for(30 * kSecond);
  EXPECT_GT(world.counts["has no room"], 0);
  EXPECT_TRUE(life.remote_has_last_write()) << "the archive goes on for longer";
  ASSERT_FALSE(life.stored().empty());
  life.keep_days(1);
  life.run_for(3 * kMinute);
  EXPECT_GT(life.stored().back(), backup_name(world.now() - kHour)) << "no new backup has been uploaded";
  EXPECT_EQ(world.failure, "");
}

TEST(Backups, ARemoteThatAcceptsNothingForDaysIsPruned) {
  Life life(1, /*has_one_member=*/true);
  life.keep_days(3);
  life.live(4);
  const std::vector<std::string> before = life.stored();
  ASSERT_GE(before.size(), 4U);
  life.world.remote_faults.quota = 0;
  life.live(4);
  EXPECT_EQ(life.stored(), std::vector{before.back()});
  life.settle();
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, AShorterRetentionMakesRoomOnAFullRemote) {
  Life life(1, /*has_one_member=*/true);
  life.keep_days(6);
  life.live(4);
  const std::vector<std::string> before = life.stored();
  life.apply("remote full");
  life.live(1);
  EXPECT_EQ(life.stored(), before);
  life.stop_writing();
  life.keep_days(1);
  life.run_for(3 * kMinute);
  ASSERT_EQ(life.stored().size(), 2U) << ::testing::PrintToString(life.stored());
  EXPECT_EQ(life.stored().front(), before.back());
  EXPECT_EQ(life.stored(".keep-").size(), 1U) << ::testing::PrintToString(life.stored(".keep-"));
  EXPECT_TRUE(life.remote_has_last_write());
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, TheLongestRetentionAppliesOnASharedRemote) {
  Life life(1, /*has_one_member=*/true);
  life.keep_days(6);
  life.live(4);
  const std::vector<std::string> kept = life.stored();
  ASSERT_GE(kept.size(), 5U);
  life.add_member(/*days=*/1);
  life.run_for(kMinute);
  life.live(1);
  EXPECT_TRUE(std::ranges::includes(life.stored(), kept)) << ::testing::PrintToString(life.stored());
  life.keep_days(1);
  life.settle();
  EXPECT_FALSE(life.world.remote.contains(kept.front())) << "all machines have lowered their retention";
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, TheRetentionOfALostMachineAppliesUntilItsMarkerIsDeleted) {
  Life life(1, /*has_one_member=*/true);
  life.keep_days(6);
  life.live(4);
  const std::vector<std::string> kept = life.stored();
  ASSERT_GE(kept.size(), 5U);
  for (const char* accident : {"stop", "new disk"}) life.apply(accident);
  life.keep_days(1);
  life.settle();
  EXPECT_TRUE(std::ranges::includes(life.stored(), kept)) << ::testing::PrintToString(life.stored());
  for (const std::string& marker : life.stored(".keep-6-")) life.world.remote.erase(marker);
  life.settle();
  EXPECT_FALSE(life.world.remote.contains(kept.front()));
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, ANewMemberWithTheOldDirectoryDoesNotShortenTheRetention) {
  Life life(1, /*has_one_member=*/true);
  life.keep_days(6);
  life.live(4);
  const std::vector<std::string> kept = life.stored();
  ASSERT_GE(kept.size(), 5U);
  life.apply("stop");
  ++life.world.machines.front().member.id;
  life.keep_days(1);
  life.settle();
  EXPECT_TRUE(std::ranges::includes(life.stored(), kept)) << ::testing::PrintToString(life.stored());
  EXPECT_EQ(life.stored(".keep-6-").size(), 1U);
  EXPECT_EQ(life.world.failure, "");
}

// The members make their backups in turns, so each still needs one that the other has replaced on the remote.
TEST(Backups, WhatHasExpiredOnTheRemoteIsNotSentAgain) {
  Life life(1, /*has_one_member=*/true);
  life.keep_days(1);
  life.live(1, 13 * kHour);
  life.add_member(/*days=*/1);
  life.run_for(kMinute);
  life.live(3, 13 * kHour);
  life.run_for(5 * kMinute);
  EXPECT_FALSE(life.world.deleted_backups.empty());
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, MachinesWithDifferentKeysDoNotReplaceEachOthersMarkerForEver) {
  Life life(1, /*has_one_member=*/true);
  life.add_member(/*days=*/1);
  life.settle();
  life.change_settings([](BackupSettings& one) { one.encrypt_to = "age1other"; });
  life.settle();
  const std::vector<std::string> markers = life.stored("key-");
  EXPECT_FALSE(markers.empty());
  life.settle();
  EXPECT_EQ(life.stored("key-"), markers);
  EXPECT_EQ(life.world.failure, "");
}

TEST(Backups, AnOrderlyStopSendsTheLastWritesOrWarns) {
  for (const bool hangs : {false, true}) {
    SCOPED_TRACE(hangs ? "the remote hangs" : "the remote works");
    Life life(1, /*has_one_member=*/true);
    World& world = life.world;
    life.stop_writing();
    life.change_settings([](BackupSettings& one) {
      one.upload_interval = std::chrono::minutes(2);
      one.max_loss = std::chrono::minutes(10);
    });
    life.run_for(20 * kSecond);
    world.remote_faults.hangs = hangs;
    world.write(world.clusters.front());
    life.run_for(kSecond);
    life.apply("orderly stop");
    life.run_for(25 * kSecond);
    EXPECT_EQ(world.counts[hangs ? "stops with a warning" : "stops"], 1);
    EXPECT_EQ(life.remote_has_last_write(), !hangs);
    EXPECT_EQ(world.failure, "");
  }
}

}  // namespace
}  // namespace sim::backups
