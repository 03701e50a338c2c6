// The simulated remote. A request can be delayed or fail both before and after it takes effect.
#include <algorithm>

#include "libkv/backup/remote_plan.h"
#include "tests/sim/backups/checks.h"
#include "tests/sim/backups/host.h"

namespace sim::backups {

using namespace kv::backup;
using namespace tools;

namespace {

/// So large that a test reads only a share of the backups.
constexpr std::uint64_t kStoredBackupBytes = 1U << 30U;

class SimRemote final : public RemoteCopy, Process {
 public:
  explicit SimRemote(const Process& process) : Process(process), writer_(world.random()) {}

  std::string place() override { return machine.settings.remote; }
  Outcome<std::string> check_mount(const std::string& last_mount) override { return last_mount; }
  Outcome<Catalog> list() override {
    TRY(travel());
    while (world.remote_faults.listing_hangs) pause(kSecond);
    Catalog listing = list_remote(world, 0, world.now() - world.remote_faults.listed_after);
    TRY(travel());
    listing.now = kv::backup::Time(clock());
    world.event(machine.name, "lists");
    return listing;
  }
  Outcome<bool> has_all(const std::vector<std::string>& names) override {
    TRY(travel());
    checked_ = world.now();
    const bool found = std::ranges::all_of(names, [&](const std::string& name) { return is_complete(name); });
    TRY(travel());
    return found;
  }
  Outcome<std::vector<Checked>> check(const std::vector<std::string>& names) override {
    TRY(travel());
    std::vector<Checked> checked(names.size());
    std::ranges::transform(names, checked.begin(), [&](const std::string& name) -> Checked {
      if (!world.remote.contains(name)) return {};
      const File& file = world.remote.at(name);
      if (!machine.folder.checksums.contains(name)) return {Verdict::kPlausible, file.state.bytes};
      return {file.damaged_until == 0 ? Verdict::kIntact : Verdict::kDamaged, file.state.bytes};
    });
    return checked;
  }

  Outcome<std::string> send_backup(const std::string& path, const std::string& stem,
                                   const Recipients&) override {
    if (!machine.folder.files.contains(path)) return refuse(kExitIo, path + ": does not exist");
    TRY(check_room(kBackupBytes));  // for the encrypted copy
    TRY_ASSIGN(std::string name, send(stem, kStoredBackupBytes, machine.folder.files.at(path).writes));
    count_sent_backup(world, machine, name);
    return name;
  }
  Outcome<std::string> send_piece(const PackedPiece& piece, const std::string& stem,
                                  const Recipients&) override {
    return send(stem, piece.bytes, *std::static_pointer_cast<std::vector<const Write*>>(piece.owner));
  }
  Outcome<std::string> send_marker(std::string_view, const std::string& stem, const Recipients&) override {
    return send(stem, 1, {});
  }
  Outcome<void> remove(const std::vector<std::string>& names) override {
    TRY(travel());
    if (world.remote_faults.refuses_deletion) return refuse(kExitUnavailable, "access denied");
    for (const std::string& name : names) {
      if (machine.sending.contains(name) && !is_complete(name))
        world.fail(machine.name + " deletes " + name + " while it uploads it");
    }
    delete_checked(world, machine, world.remote, names, checked_);
    return travel();
  }

 private:
  Outcome<void> travel() {
    pause(200 + world.remote_faults.delay);
    while (world.remote_faults.hangs) pause(10 * kSecond);
    if (world.below(100) < world.remote_faults.failing_percent)
      return refuse(kExitUnavailable, "connection reset");
    return {};
  }

  [[nodiscard]] bool is_complete(const std::string& name) const {
    return world.remote.contains(name) && world.remote.at(name).state.bytes != 0;
  }

  Outcome<std::string> send(const std::string& stem, std::uint64_t bytes, std::vector<const Write*> content) {
    std::string name = stored_name(stem, bytes, true, writer_);
    TRY(begin_write());
    if (world.remote_bytes() + bytes > world.remote_faults.quota) {
      TRY(travel());
      world.event(machine.name, "exceeds the quota", name);
      return refuse(kExitUnavailable, "quota exceeded");
    }
    machine.folder.checksums.insert(name);
    const std::shared_ptr<void> is_sending(
        nullptr, [this, entry = machine.sending.insert(name)](void*) { machine.sending.erase(entry); });
    if (!is_complete(name) && !content.empty() && world.one_in(2)) world.store(name, 0, {});
    while (world.remote_faults.backups_hang && bytes == kStoredBackupBytes && world.remote.contains(name))
      pause(10 * kSecond);
    TRY(travel());
    if (!is_complete(name)) {
      File& file = world.store(name, bytes, std::move(content));
      if (!file.listed.keep_markers.empty()) {
        file.chooser = &machine;
        file.chosen_days = machine.settings.keep_days;
      }
    }
    world.event(machine.name, "uploads", name);
    TRY(travel());
    return name;
  }

  const std::uint64_t writer_;
  Time checked_ = kNever;
};

}  // namespace

std::unique_ptr<RemoteCopy> make_remote(const Process& process) {
  return std::make_unique<SimRemote>(process);
}

}  // namespace sim::backups
