// kvsnap salvage: saves what is left of a damaged snapshot or member.
#include <leveldb/env.h>
#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/backup/settings.h"
#include "libkv/directory/data_directory.h"
#include "libkv/directory/member_files.h"
#include "libkv/salvage/auth_rewriter.h"
#include "libkv/salvage/state_salvager.h"
#include "libkv/server/authentication/passwords.h"
#include "libraft/disk/bad_sectors.h"
#include "libraft/disk/database.h"
#include "libraft/disk/disk_env.h"
#include "tools/backups/input.h"
#include "tools/backups/salvaged_member.h"
#include "tools/backups/summary.h"
#include "tools/common/files/atomic_file.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

std::string describe(const kv::MissingRevisions& missing) {
  const std::string first = std::to_string(missing.first);
  return missing.first == missing.last ? "revision " + first + " is missing, or only a part of it is there"
                                       : "revisions " + first + " to " + std::to_string(missing.last) +
                                             " are missing, or only a part of them is there";
}

/// Lists what is missing, and what was changed.
void print_losses(std::ostream& report, const kv::SalvagedState& state) {
  if (state.missing.empty() && !state.tables_damaged && state.keys_before == state.keys)
    report << "  no key, lease, user or role is missing\n";
  for (const kv::MissingRevisions& missing : state.missing) report << "  " << describe(missing) << '\n';
  if (!state.missing.empty()) {
    report << "  keys that were last changed in these revisions are missing or have older values, and "
              "deleted keys can "
              "be there again\n";
  }
  if (state.keys_before && *state.keys_before != state.keys)
    report << "  the damaged state had " << *state.keys_before
           << (*state.keys_before == 1 ? " key\n" : " keys\n");
  if (state.missing.empty() && state.keys_before && *state.keys_before < state.keys) {
    report << "  " << state.keys - *state.keys_before
           << " deleted keys have come back and cannot be told from the others; "
           << "their last change is before revision " << state.header.compacted << '\n';
  }
  if (state.tables_damaged) report << "  leases, users and roles can be missing\n";
  for (const std::string& change : state.changes) report << "  " << change << '\n';
}

/// The new snapshot. If authentication is in doubt, it is locked unless the operator chooses otherwise.
class SalvageOutput {
 public:
  SalvageOutput(const std::string& path, std::string choice)
      : file_(path), password_path_(path + ".root-password"), choice_(std::move(choice)) {}

  Outcome<void> open() { return file_.open(); }

  /// Unless `is_affected`, the doubts are only about writes that are lost, and nothing changes by default.
  Outcome<void> begin(const std::vector<std::string>& doubts, bool is_affected = true) {
    doubts_ = doubts;
    if (doubts.empty() || (!is_affected && choice_.empty())) return {};
    is_default_ = choice_.empty();
    if (is_default_) choice_ = "reset";
    kv::AuthChoice choice{.is_enabled = choice_ != "off", .new_root = {}};
    if (choice_ == "reset") {
      password_ = id_text(kv::draw_id()) + id_text(kv::draw_id());
      choice.new_root = kv::hash_password(password_, kv::kBcryptCostDefault);
      if (!choice.new_root) return refuse(kExitOs, "the new password of root cannot be hashed");
    }
    rewriter_.emplace(std::move(choice));
    return {};
  }

  Outcome<void> write(std::string_view bytes) {
    if (!rewriter_) return file_.write(bytes);
    TRY_ASSIGN(const std::string copy, rewriter_->push(bytes));
    return file_.write(copy);
  }

  Outcome<void> finish(std::ostream& report) {
    if (!rewriter_) {
      if (!choice_.empty()) report << "  authentication is intact, so --auth has no effect\n";
      for (const std::string& doubt : doubts_)
        report << "  " << doubt << "; if so, repeat that, or salvage again with --auth=reset\n";
      return file_.finish();
    }
    TRY_ASSIGN(const std::string rest, rewriter_->finish());
    report << "Authentication is in doubt:\n";
    for (const std::string& doubt : doubts_) report << "  " << doubt << '\n';
    const bool has_root = rewriter_->has_root();
    report << "  " << rewriter_->users() << " users were found, " << (has_root ? "with" : "without")
           << " root\n";
    if (choice_ == "keep" && !has_root) {
      return refuse_usage(
          "nothing was saved, because --auth=keep needs the user root; choose --auth=reset (only root, "
          "with a new password) or --auth=off (anybody can read and write all keys)");
    }
    TRY(file_.write(rest));
    if (choice_ == "reset") {
      AtomicFile password(password_path_);
      TRY(password.open());
      TRY(password.write(password_ + "\n"));
      TRY(password.finish());
    }
    report << "In the new snapshot, authentication is " << describe_choice() << '\n';
    if (is_default_) {
      print_warning("authentication is in doubt, so only root can log in, with the password in " +
                    password_path_ + "; to change that, salvage to another file with " +
                    (has_root ? "--auth=keep (the users that were found) or " : "") +
                    "--auth=off (anybody can read and write all keys)");
    }
    return file_.finish();
  }

 private:
  [[nodiscard]] std::string describe_choice() const {
    if (choice_ == "off") return "disabled: anybody can read and write all keys";
    if (choice_ == "keep") return "enabled; check the users and roles before clients can reach the cluster";
    return "enabled, and the only user is root, with the password in " + password_path_ +
           "; check the roles before you grant them again";
  }

  AtomicFile file_;
  const std::string password_path_;
  std::string choice_;
  bool is_default_ = false;  // the operator has not chosen
  std::vector<std::string> doubts_;
  std::string password_;
  std::optional<kv::AuthRewriter> rewriter_;
};

Outcome<void> salvage_file(const std::string& path, SalvageOutput& output, std::ostream& report) {
  TRY(open_for_reading(path));  // only for its exit codes
  const auto env = raft::make_posix_env({});
  TRY_ASSIGN(const auto file, raft::open_for_reading(*env, path));
  raft::BadSectors bad_sectors;
  const std::uint64_t size = kv::backup::file_state(path).bytes;
  Progress progress("salvaging", "bytes");
  const kv::ReadFileAt read = [&](std::uint64_t offset, std::size_t bytes) {
    progress.update(offset, size);
    return bad_sectors.read(*file, path, size, offset, bytes);
  };
  TRY_ASSIGN(auto header, kv::read_intact_header(read));
  kv::DamagedSnapshot found;
  kv::StateSalvager salvager({.read = [&](const kv::DamagedStateVisitor& visit) -> raft::Result<void> {
                                ASSIGN_OR_RETURN(found, kv::read_damaged_snapshot(read, visit));
                                return {};
                              },
                              .header = header});
  if (const auto surveyed = salvager.survey(); !surveyed)
    return refuse(kExitData, path + ": " + surveyed.error().text(), surveyed.error().cause);
  TRY(output.begin(salvager.auth_doubts()));
  Outcome<void> written;
  const auto state = salvager.write([&](std::string_view bytes) -> raft::Result<void> {
    written = output.write(bytes);
    if (written) return {};
    return raft::fail(raft::ErrorCode::kCancelled, path, "the output cannot be written");
  });
  TRY(written);
  if (!state) return refuse(state.error());
  progress.erase();
  report << path << ": " << found.blocks << " blocks are intact";
  if (found.damaged_places > 0) {
    report << ", and " << format_bytes(found.damaged_bytes) << " in " << found.damaged_places
           << (found.damaged_places == 1 ? " place" : " places") << " are damaged, from byte "
           << found.first_damage << " on";
  }
  report << '\n';
  if (const std::string spans = bad_sectors.describe(); !spans.empty()) report << "  " << spans << '\n';
  print_losses(report, *state);
  return {};
}

/// Returns the commands that replace the data of a single server by the snapshot `file`. The contents of the
/// directories are moved, because these may be mount points.
std::string restore_commands(const SalvagedMember& member, const std::string& file) {
  const auto plain = [](const std::string& path) {
    std::error_code ignored;
    return (std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored) / "")
        .parent_path()
        .string();
  };
  const std::string root = plain(member.root);
  const std::string log = member.separate_log.empty() ? "" : plain(member.separate_log);
  std::vector<std::string> places = {root};
  if (!log.empty() && !log.starts_with(root + "/")) places.push_back(log);
  if (!kv::DataDirectory(root).is_flat() && plain(kv::DataDirectory(root).member()) == root)
    return "To get the commands that bring a server back, name its whole data directory.\n";
  const bool is_packaged = root == plain(kv::backup::Settings().data_dir);
  std::string text =
      is_packaged
          ? "To bring this server back with it, and keep the damaged files, run:\n  systemctl stop kvd\n"
          : "To bring this server back with it, and keep the damaged files, stop kvd and run:\n";
  for (const std::string& place : places) {
    if (plain(file).starts_with(place + "/"))  // it would be moved away too
      return "To get the commands that bring this server back, save the snapshot outside of " + place + ".\n";
    if (std::error_code ignored; !std::filesystem::exists(place, ignored)) continue;
    text += "  find " + shell_word(place + "/") + " -mindepth 1 -maxdepth 1 -exec mv -t \"$(mktemp -d " +
            shell_word(place + ".damaged-XXXX") + ")\" {} +\n";
  }
  text += "  kvsnap restore " + shell_word(plain(file)) + " --data-dir " + shell_word(root) +
          (log.empty() ? "" : " --wal-dir " + shell_word(log)) + "\n";
  return text + (is_packaged ? "  systemctl start kvd\n" : "Then start kvd with its usual settings.\n");
}

/// Returns the next steps for a single server that has stopped, and otherwise an empty text.
Outcome<std::string> salvage_directory(const std::string& path, const std::string& log,
                                       const std::string& new_path, SalvageOutput& output,
                                       std::ostream& report, std::ostream& notes) {
  const auto survey = kv::MemberFiles(find_directory(path, log)).survey();
  const auto foreign = survey ? raft::find_foreign_log(survey->parts) : std::nullopt;
  // The right log has writes that the database may lack.
  if (foreign && survey->has_log_elsewhere) {
    return refuse(kExitData, kv::explain(*foreign, *survey).fault.text() +
                                 "; use the log of this member:\n  " +
                                 salvage_command(path, *survey->own_log_elsewhere));
  }
  std::error_code ignored;
  TRY_ASSIGN(const SalvagedMember member,
             salvage_member(path, log, std::filesystem::absolute(new_path, ignored).parent_path()));
  const SalvageReport& found = member.report;
  TRY(output.begin(found.auth_doubts, found.is_auth_affected));
  TRY(read_pieces(*member.input, "salvaging", [&](std::string_view bytes) { return output.write(bytes); }));
  for (const std::string& damage : found.damage) report << path << ": " << damage << '\n';
  if (found.damage.empty() && found.has_all_of_member) report << path << ": can be read without salvage\n";
  // Scripts read the damage and the losses from `report`. What explains them goes to `notes`.
  for (const std::string& line : found.origin) notes << "  " << line << '\n';
  notes << (found.losses.empty() ? "Nothing was lost.\n" : "What is or may be lost:\n");
  if (found.rebuilt) print_losses(report, *found.rebuilt);
  for (const std::string& loss : found.losses)
    (found.has_all_of_member ? notes : report) << "  " << loss << '\n';
  // Raft's configuration follows the list of members a little later.
  const bool has_others =
      member.machine->members().size() > 1 || member.machine->configuration().members.voters.size() > 1;
  if (has_others || found.is_running) return "";
  // The commands would move the log of another member away.
  if (foreign && foreign != raft::PartFault::kOtherHistory && !member.separate_log.empty())
    return "To get the commands that bring this server back, name an empty directory with --wal-dir.\n";
  return restore_commands(member, new_path);
}

}  // namespace

Outcome<void> salvage_to(const std::string& path, const std::string& new_path, std::ostream& report,
                         std::ostream& notes, const std::string& auth, const std::string& log) {
  std::error_code ignored;
  if (path == "-" || new_path == "-")
    return refuse_usage("kvsnap salvage needs files, as it reads the snapshot twice");
  if (std::filesystem::exists(new_path, ignored))
    return refuse(kExitCantCreate, new_path + ": already exists; choose a new file");
  if (is_from_etcd(path))
    return refuse_usage(path + ": is from etcd, and salvage only reads data of kvd; try: kvsnap convert " +
                        shell_word(path) + " " + shell_word(new_path));
  TRY(check_takes_log(path, log));
  SalvageOutput output(new_path, auth);
  TRY(output.open());
  std::string next_steps;
  if (std::filesystem::is_directory(path, ignored)) {
    TRY_ASSIGN(next_steps, salvage_directory(path, log, new_path, output, report, notes));
  } else {
    TRY(salvage_file(path, output, report));
  }
  TRY(output.finish(report));
  TRY_ASSIGN(const SnapshotSummary found, verify_path(new_path));
  report << new_path << ": saved and verified, revision " << found.header.revision << ", "
         << found.mark.live_keys << " keys\nTo create a new cluster from it, run: kvsnap restore "
         << shell_word(new_path) << " --data-dir DIR\n";
  notes << next_steps;
  return {};
}

Outcome<void> salvage(const ParsedOptions& parsed) {
  return salvage_to(parsed.arguments()[0], parsed.arguments()[1], std::cout, std::cerr, parsed.text("auth"),
                    parsed.text("wal-dir"));
}

}  // namespace tools::kvsnap
