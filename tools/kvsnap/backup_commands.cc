// kvsnap backup, prune, status and test: the regular work on a directory of backups.
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <thread>

#include "libraft/base/durable_file.h"
#include "tools/archive/backup_directory.h"
#include "tools/archive/confirmation.h"
#include "tools/common/escape.h"
#include "tools/common/format.h"
#include "tools/common/json_writer.h"
#include "tools/common/timestamp.h"
#include "tools/common/units.h"
#include "tools/kvsnap/backups.h"
#include "tools/kvsnap/commands.h"
#include "tools/kvsnap/input_adapters.h"
#include "tools/kvsnap/open_input.h"
#include "tools/kvsnap/restore_options.h"
#include "tools/kvsnap/verify.h"

namespace tools::kvsnap {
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

Outcome<std::unique_ptr<PeekedInput>> open_current_state(const std::string& data_dir,
                                                         const kv::Confirmation& confirmed) {
  for (int attempt = 1; attempt <= kReadAttemptsMax; ++attempt) {
    TRY_ASSIGN(auto opened, open_input(data_dir));
    TRY_ASSIGN(auto input, PeekedInput::open(std::move(opened)));
    if (input->header().cluster_id == confirmed.cluster &&
        input->header().last.index.value() >= confirmed.index)
      return input;
    std::this_thread::sleep_for(kReadAgainAfter);
  }
  return refuse(kExitTemporary, data_dir + ": its files lack entry " + std::to_string(confirmed.index) +
                                    ", which the cluster has committed; run: kvsnap verify " + data_dir);
}

Outcome<void> prune_directory(const std::string& directory, std::int64_t keep_days) {
  TRY_ASSIGN(Backups backups, Backups::open(directory));
  if (backups.is_remote())
    return refuse_usage("kvsnap upload --keep-days deletes the expired files of a remote");
  Outcome<void> intact = backups.leave_out_damaged();
  for (const std::string& path : expired_files(backups.catalog(), expiry_cutoff(keep_days))) {
    if (::unlink(path.c_str()) != 0 && errno != ENOENT)
      return refuse(kExitIo, path + ": " + std::strerror(errno));
    std::cout << path << ": deleted\n";
  }
  return intact;
}

/// How much would be lost if all members were lost now.
struct Risk {
  std::uint64_t cluster = 0;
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
    return "at risk" + (cluster == 0 ? "" : " in cluster " + id_text(cluster)) + ": " + amount(loss) +
           (has_remote ? "; with only the remote copy: " + amount(remote_loss) : "");
  }
};

Risk assess(const Backups& backups, const std::optional<kv::Confirmation>& member, std::uint64_t now,
            const ParsedOptions& parsed) {
  const Catalog& catalog = backups.catalog();
  const auto since = [now](std::uint64_t time) { return milliseconds(now - std::min(now, time)); };
  Risk risk{.cluster = member ? member->cluster : newest_history(catalog)};
  const auto period = newest_period(catalog, risk.cluster);
  if (period) risk.loss = member && period->last >= member->index ? milliseconds(0) : since(period->until);
  risk.loss_max = catalog.pieces.empty() ? milliseconds(kLossWithoutArchive) : milliseconds(kLossWithArchive);
  if (parsed.is_set("max-loss")) risk.loss_max = parsed.milliseconds("max-loss");
  if (backups.is_remote()) return risk;
  if (const auto uploaded = kv::read_note(backups.archive() + kUploadedFile, 2)) {
    risk.has_remote = true;
    if ((*uploaded)[0] == risk.cluster && (*uploaded)[1] != 0) risk.remote_loss = since((*uploaded)[1]);
    // Without an archiver, the time of the upload stands still although nothing is missing.
    if (risk.remote_loss && period && (*uploaded)[1] >= period->until) risk.remote_loss = risk.loss;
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
  json.begin_object().key("ok").boolean(is_good).key("cluster").string(id_text(risk.cluster));
  seconds("loss_seconds", risk.loss);
  if (risk.has_remote) seconds("remote_loss_seconds", risk.remote_loss);
  json.key("periods").begin_array();
  for (const Period& period : periods_of(catalog)) {
    json.begin_object().key("cluster").string(id_text(period.cluster));
    json.key("from")
        .string(format_timestamp(period.from))
        .key("until")
        .string(format_timestamp(period.until));
    json.key("first").unsigned_number(period.first).key("last").unsigned_number(period.last).end_object();
  }
  std::cout << json.end_array().end_object().text() << '\n';
}

/// Removes a directory in the destructor.
struct ScratchDirectory {
  std::string path;

  ~ScratchDirectory() {
    std::error_code ignored;
    std::filesystem::remove_all(path, ignored);
  }
};

Outcome<void> restore_and_verify(const std::string& location, const std::string& identity) {
  const bool is_remote = location.starts_with(kRemotePrefix);
  const char* const temporary = std::getenv("TMPDIR");
  std::string pattern = (!is_remote             ? location
                         : temporary != nullptr ? temporary
                                                : "/var/tmp") +
                        "/test.XXXXXX";
  if (::mkdtemp(pattern.data()) == nullptr)
    return refuse(kExitCantCreate, pattern + ": " + std::strerror(errno));
  const ScratchDirectory work{pattern};
  std::vector<std::string> words = {"--data-dir=" + work.path + "/data"};
  if (!identity.empty()) words.push_back("--identity=" + identity);
  words.insert(words.end(), {"--", location});
  TRY_ASSIGN(const ParsedOptions options, OptionParser(kRestoreOptions, {}).parse(words, {}, {}));
  TRY(restore(options));
  TRY_ASSIGN(const auto input, open_input(work.path + "/data"));
  TRY_ASSIGN(const SnapshotSummary found, HistoryVerifier().verify(*input));
  std::cout << location << ": OK, " << found.mark.live_keys << " keys were restored and verified\n";
  return {};
}

Outcome<void> report_status(const ParsedOptions& parsed, Format format) {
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
  const Catalog& catalog = backups.catalog();
  for (const std::string& damage : catalog.damage) std::cerr << "kvsnap: warning: " << damage << '\n';
  const Risk risk = assess(backups, member, now, parsed);
  if (result && catalog.backups.empty())
    result = refuse(kExitNoInput, location + ": contains no backup; run: systemctl start kvd-backup.service");
  if (result && !risk.is_acceptable()) {
    result = refuse(kExitNo, location + ": is not current: more is at risk than --max-loss, " +
                                 format_duration(risk.loss_max) +
                                 "; run: systemctl status kvd-archive kvd-backup kvd-upload");
  }
  if (format != Format::kSimple) {
    print_status_json(catalog, risk, result.has_value());
    return result;
  }
  for (const Period& period : periods_of(catalog)) {
    std::cout << "cluster " << id_text(period.cluster) << ": from " << format_timestamp(period.from) << " to "
              << format_timestamp(period.until) << ", entries " << period.first << " to " << period.last
              << '\n';
  }
  std::cout << risk.text() << '\n';
  return result;
}

}  // namespace

Outcome<void> backup(const ParsedOptions& parsed) {
  const std::string& data_dir = parsed.arguments().front();
  const std::string to = parsed.text("to");
  if (to.empty()) return refuse_usage("--to is missing: the directory of the backups");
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
  CopiedInput copied(*input, *file);
  TRY_ASSIGN(const SnapshotSummary found, HistoryVerifier().verify(copied));
  TRY(file->finish());
  std::cout << path << ": saved and verified, revision " << found.header.revision << ", "
            << found.mark.live_keys << " keys\n";
  return parsed.is_set("keep-days") ? prune_directory(to, parsed.number("keep-days")) : Outcome<void>();
}

Outcome<void> prune(const ParsedOptions& parsed) {
  if (!parsed.is_set("keep-days"))
    return refuse_usage("--keep-days is missing: how many days must remain restorable");
  return prune_directory(parsed.arguments().front(), parsed.number("keep-days"));
}

Outcome<void> status(const ParsedOptions& parsed) {
  const Format format = parse_format(parsed.text("write-out"));
  TRY(require_format("kvsnap status", format, {Format::kSimple, Format::kJson, Format::kJsonl}));
  return report_status(parsed, format);
}

Outcome<void> test_restore(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap test", parse_format(parsed.text("write-out")), {Format::kSimple}));
  const std::string& location = parsed.arguments().front();
  Outcome<void> current = report_status(parsed, Format::kSimple);
  if (!names_backups(location)) return current;
  TRY(restore_and_verify(location, parsed.text("identity")));
  return current;
}

}  // namespace tools::kvsnap
