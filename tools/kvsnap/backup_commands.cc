// kvsnap backup, prune, status and test: the regular work on a directory of backups.
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iostream>
#include <thread>

#include "libkv/backup/backup_directory.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "tools/backups/backups.h"
#include "tools/backups/confirmation.h"
#include "tools/backups/input.h"
#include "tools/backups/summary.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/scratch_directory.h"
#include "tools/common/output/format.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {

using namespace kv::backup;

namespace {

using std::chrono::milliseconds;

/// The files of a member lag behind its confirmation until it stores the commit index, after a second.
constexpr int kReadAttemptsMax = 20;
constexpr milliseconds kReadAgainAfter{500};
constexpr int kNameAttemptsMax = 4;
/// The default of --max-loss with an archive, and with only a backup every day.
constexpr std::chrono::minutes kLossWithArchive{1};
constexpr std::chrono::hours kLossWithoutArchive{26};

Outcome<kv::Confirmation> confirm_member(const std::string& data_dir, const ParsedOptions& parsed) {
  return confirm(data_dir, parsed.milliseconds("timeout"), parsed.milliseconds("timeout"));
}

Outcome<std::unique_ptr<Input>> open_current_state(const std::string& data_dir,
                                                   const kv::Confirmation& confirmed) {
  for (int attempt = 1; attempt <= kReadAttemptsMax; ++attempt) {
    TRY_ASSIGN(auto input, open_input(data_dir));
    TRY_ASSIGN(const kv::SnapshotHeader header, input->header());
    if (header.cluster_id == confirmed.cluster && header.last.index.value() >= confirmed.index) return input;
    std::this_thread::sleep_for(kReadAgainAfter);
  }
  return refuse(kExitTemporary, data_dir + ": its files lack entry " + std::to_string(confirmed.index) +
                                    ", which the cluster has committed; run: kvsnap verify " + data_dir);
}

/// Without a cluster, the files of all are pruned.
Outcome<void> prune_directory(const std::string& directory, std::int64_t keep_days,
                              std::optional<std::uint64_t> cluster) {
  TRY_ASSIGN(Backups backups, Backups::open(directory));
  if (backups.remote) return refuse_usage("kvsnap upload --keep-days deletes the expired files of a remote");
  const auto own_files = [&] { return cluster ? part_of(backups.catalog, *cluster) : backups.catalog; };
  const std::uint64_t cutoff = expiry_cutoff(own_files(), static_cast<std::uint64_t>(keep_days));
  Outcome<void> intact = backups.leave_out_damaged(cutoff);
  for (const std::string& path : expired_files(own_files(), cutoff)) {
    if (::unlink(path.c_str()) != 0 && errno != ENOENT) return refuse_errno(kExitIo, path);
    std::cout << path << ": deleted\n";
  }
  return intact;
}

/// How much would be lost if all members were lost now.
struct Risk {
  History history;
  std::string name;                  // of the history
  std::optional<milliseconds> loss;  // not set: everything
  milliseconds loss_max{0};
  bool has_remote = false;
  std::optional<milliseconds> remote_loss;  // if this directory is lost as well

  [[nodiscard]] bool is_acceptable() const {
    return loss && *loss <= loss_max && (!has_remote || (remote_loss && *remote_loss <= loss_max));
  }
  [[nodiscard]] std::string text() const {
    const auto amount = [](const std::optional<milliseconds>& time) -> std::string {
      if (!time) return "everything";
      if (time->count() == 0) return "nothing";
      return "at most the last " + format_duration(std::chrono::ceil<std::chrono::seconds>(*time));
    };
    return "at risk" + (history.cluster == 0 ? "" : " in cluster " + name) + ": " + amount(loss) +
           (has_remote ? "; with only the remote copy: " + amount(remote_loss) : "");
  }
};

Risk assess(const Backups& backups, const History& history, const std::optional<kv::Confirmation>& member,
            std::uint64_t now, const ParsedOptions& parsed) {
  const Catalog& catalog = backups.catalog;
  const auto since = [now](std::uint64_t time) { return milliseconds(now - std::min(now, time)); };
  Risk risk{.history = history, .name = history_name(catalog, history)};
  const auto period = newest_period(catalog, history);
  if (period && period->until != 0) risk.loss = since(period->until);
  if (period && member && period->last >= member->index) risk.loss = milliseconds(0);
  risk.loss_max = catalog.pieces.empty() ? milliseconds(kLossWithoutArchive) : milliseconds(kLossWithArchive);
  if (parsed.is_set("max-loss")) risk.loss_max = parsed.milliseconds("max-loss");
  if (backups.remote) return risk;
  if (const auto uploaded = kv::read_note(backups.directory->archive() + kUploadedFile, 2)) {
    risk.has_remote = true;
    if (period && (*uploaded)[0] == history.cluster && (*uploaded)[1] != 0 && catalog.is_past((*uploaded)[1]))
      risk.remote_loss = since((*uploaded)[1]);
    // Without an archiver, the time of the upload stands still although nothing is missing.
    if (risk.remote_loss && (*uploaded)[1] >= period->until) risk.remote_loss = risk.loss;
  }
  return risk;
}

void print_status_json(const Catalog& catalog, const Risk& risk, bool is_good) {
  JsonWriter json;
  const auto seconds = [&](std::string_view name, const std::optional<milliseconds>& time) {
    json.key(name);
    if (time) {
      json.real(std::chrono::duration<double>(*time).count(), 3);
    } else {
      json.null();
    }
  };
  json.begin_object().key("ok").boolean(is_good).key("cluster").string(id_text(risk.history.cluster));
  json.key("history").string(risk.name);
  seconds("loss_seconds", risk.loss);
  if (risk.has_remote) seconds("remote_loss_seconds", risk.remote_loss);
  const auto begin_period = [&](const Period& period) {
    json.begin_object().key("cluster").string(id_text(period.cluster));
    json.key("history").string(history_name(catalog, history_of(period)));
    json.key("from").string(format_timestamp(period.from));
    json.key("until").string(format_timestamp(period.until));
  };
  json.key("misdated").begin_array();
  for (const Period& period : misdated_periods(catalog)) {
    begin_period(period);
    json.key("reason").string(period.lacks_times ? "no-times" : "clock").end_object();
  }
  json.end_array().key("periods").begin_array();
  for (const Period& period : periods_of(catalog)) {
    begin_period(period);
    json.key("first").unsigned_number(period.first).key("last").unsigned_number(period.last).end_object();
  }
  std::cout << json.end_array().end_object().text() << '\n';
}

Outcome<void> restore_and_verify(const std::string& location, const std::string& history,
                                 const std::string& identity) {
  ScratchDirectory work;
  TRY(location.starts_with(kRemotePrefix) ? work.create("test", "/var/tmp")
                                          : work.create_in(location, "test"));
  std::vector<std::string> words = {"--data-dir=" + work.path() + "/data", "--history=" + history};
  if (!identity.empty()) words.push_back("--identity=" + identity);
  words.insert(words.end(), {"--", location});
  TRY_ASSIGN(const ParsedOptions options, parse_options({kRestoreOptions, {}}, words));
  TRY(restore(options));
  TRY_ASSIGN(const SnapshotSummary found, verify_path(work.path() + "/data"));
  std::cout << location << ": OK, " << found.mark.live_keys << " keys were restored and verified\n";
  return {};
}

/// Returns the history that the cluster of `member` is writing, or without one the newest.
Outcome<History> live_history(const Backups& backups, const std::optional<kv::Confirmation>& member,
                              const std::string& data_dir) {
  const Catalog& catalog = backups.catalog;
  if (!member) return newest_history(catalog);
  History history = backups.remote
                        ? History{member->cluster, newest_history(part_of(catalog, member->cluster)).branch}
                        : backups.directory->current(member->cluster);
  const Catalog part = part_of(catalog, history.cluster, history.branch);
  // A file from before the question can only be ahead of the answer if the cluster has gone back.
  const bool is_behind = std::ranges::any_of(part.backups, [&](const Backup& one) {
    const std::uint64_t written = backups.remote ? one.time + kClockSlack : file_state(one.path).written;
    return one.index > member->index && written < member->time;
  });
  TRY_ASSIGN(const bool has_left, backups.remote
                                      ? has_left_pieces(data_dir, part.pieces)
                                      : has_left_archive(data_dir, *backups.directory, history.cluster));
  if (is_behind || has_left) ++history.branch;
  return history;
}

/// Sets `history` to the name of the one that was assessed.
Outcome<void> report_status(const ParsedOptions& parsed, Format format, std::string& history) {
  const std::string& location = parsed.arguments().front();
  // The member is asked first, so that the archive has a chance to contain what it confirms.
  std::optional<kv::Confirmation> member;
  Outcome<void> result;
  if (const std::string data_dir = parsed.text("data-dir"); !data_dir.empty()) {
    const auto confirmed = confirm_member(data_dir, parsed);
    if (confirmed) member = *confirmed;
    if (!confirmed) result = refuse(confirmed.error());
  }
  const std::uint64_t now = raft::wall_clock_now();
  TRY_ASSIGN(Backups backups, Backups::open(location));
  if (auto intact = backups.leave_out_damaged(); !intact) result = std::move(intact);
  const Catalog& catalog = backups.catalog;
  for (const std::string& damage : catalog.damage) print_warning(damage);
  TRY_ASSIGN(const History live, live_history(backups, member, parsed.text("data-dir")));
  const Risk risk = assess(backups, live, member, now, parsed);
  if (newest_backup(catalog, live) != nullptr) history = risk.name;
  if (const auto chosen = choose_backups(catalog, {});
      !chosen && chosen.error().code == raft::ErrorCode::kInvalidArgument)
    print_warning("the newest history does not continue the others, so a restore needs --history");
  if (result && catalog.backups.empty())
    result = refuse(kExitNoInput, location + ": contains no backup; run: systemctl start kvd-backup.service");
  if (result && !risk.is_acceptable()) {
    result = refuse(kExitNo, location + ": is not current: more is at risk than --max-loss, " +
                                 format_duration(risk.loss_max) +
                                 "; run: systemctl status kvd-archive kvd-backup kvd-upload");
  }
  if (format != kSimple) {
    print_status_json(catalog, risk, result.has_value());
    return result;
  }
  for (const Period& period : periods_of(catalog)) {
    std::cout << "cluster " << history_name(catalog, history_of(period)) << ": from "
              << format_timestamp(period.from) << " to " << format_timestamp(period.until) << ", entries "
              << period.first << " to " << period.last << '\n';
  }
  for (const Period& period : misdated_periods(catalog)) {
    std::cout << "cluster " << history_name(catalog, history_of(period))
              << (period.lacks_times ? ": times are not recorded" : ": a clock was wrong")
              << ", so use --rev for states from " << format_timestamp(period.from) << " to "
              << format_timestamp(period.until) << '\n';
  }
  std::cout << risk.text() << '\n';
  return result;
}

}  // namespace

Outcome<void> backup(const ParsedOptions& parsed) {
  const std::string& data_dir = parsed.arguments().front();
  const std::string to = parsed.text("to");
  if (to.empty()) return refuse_usage("--to is missing: the directory of the backups");
  const BackupDirectory directory(to);
  const Catalog earlier = directory.read_backups();
  kv::Confirmation confirmed;
  std::string path;
  std::optional<AtomicFile> file;
  // Another member, or the last run, may have taken the name of this second.
  for (int attempt = 1;; ++attempt) {
    TRY_ASSIGN(confirmed, confirm_member(data_dir, parsed));
    TRY(raft::create_directories_durably(to));
    path = to + "/" + backup_name(confirmed.time);
    Outcome<void> opened = file.emplace(path).open();
    if (opened && ::access(path.c_str(), F_OK) == 0)
      opened = refuse(kExitCantCreate, path + ": already exists");
    if (opened) break;
    if (attempt == kNameAttemptsMax) return opened;
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  TRY_ASSIGN(const auto input, open_current_state(data_dir, confirmed));
  // The backup must not be taken for one of a history that the cluster has left.
  const History history = directory.current(confirmed.cluster);
  const Backup* const newest = newest_backup(earlier, history);
  // An archive that cannot be read must not prevent a backup.
  const bool has_left = has_left_archive(data_dir, directory, confirmed.cluster).value_or(false);
  if (has_left || (newest != nullptr && newest->index > confirmed.index) ||
      directory.is_half_set_aside(history))
    TRY(directory.set_aside(history, print_warning));
  TRY_ASSIGN(const SnapshotSummary found, HistoryVerifier().verify(*input, &*file));
  TRY(file->finish());
  std::cout << path << ": saved and verified, revision " << found.header.revision << ", "
            << found.mark.live_keys << " keys\n";
  return parsed.is_set("keep-days") ? prune_directory(to, parsed.number("keep-days"), confirmed.cluster)
                                    : Outcome<void>();
}

Outcome<void> prune(const ParsedOptions& parsed) {
  if (!parsed.is_set("keep-days"))
    return refuse_usage("--keep-days is missing: how many days must remain restorable");
  return prune_directory(parsed.arguments().front(), parsed.number("keep-days"), std::nullopt);
}

Outcome<void> status(const ParsedOptions& parsed) {
  const Format format = format_of(parsed);
  TRY(require_format("kvsnap status", format, {kSimple, kJson, kJsonl}));
  std::string history;
  return report_status(parsed, format, history);
}

Outcome<void> test_restore(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap test", format_of(parsed), {kSimple}));
  const std::string& location = parsed.arguments().front();
  std::string history;
  Outcome<void> current = report_status(parsed, kSimple, history);
  if (!names_backups(location)) return current;
  TRY(restore_and_verify(location, history, parsed.text("identity")));
  return current;
}

}  // namespace tools::kvsnap
