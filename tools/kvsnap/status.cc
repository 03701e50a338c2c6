// kvsnap status and test: what the files of backups can restore, and the report of the service.
#include <algorithm>
#include <iostream>
#include <optional>
#include <utility>
#include <vector>

#include "libkv/backup/backup_directory.h"
#include "libkv/backup/report.h"
#include "libraft/base/wall_clock.h"
#include "tools/backups/backups.h"
#include "tools/backups/confirmation.h"
#include "tools/backups/input.h"
#include "tools/backups/notes.h"
#include "tools/backups/service/configuration.h"
#include "tools/backups/service/steps/read_back.h"
#include "tools/backups/service/steps/schedule.h"
#include "tools/backups/service/steps/upload_progress.h"
#include "tools/backups/service/steps/uploader.h"
#include "tools/backups/service/system/system_host.h"
#include "tools/backups/summary.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/format.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {

using namespace kv::backup;

namespace {

using std::chrono::milliseconds;

/// The default of --max-loss with an archive, and with only a backup every day.
constexpr std::chrono::minutes kLossWithArchive{1};
constexpr std::chrono::hours kLossWithoutArchive{26};
constexpr const char* kIdleAdvice =
    "; an idle cluster uploads nothing, so compare with its member: --data-dir DIR";
constexpr const char* kServiceAdvice = "; run: systemctl status kvd-archive";

/// What the command is asked about, by its arguments and the settings.
struct Question {
  std::string location;
  std::string data_dir;
  std::optional<milliseconds> loss_max;
  milliseconds timeout{0};
  std::optional<BackupSettings> settings;  // if they are in use, and the location is their BACKUP_DIR
  /// Otherwise single commands make these backups, and are judged by their files alone.
  bool has_service = false;
};

Outcome<Question> read_question(const ParsedOptions& parsed) {
  use_rclone_settings(parsed);
  Question question{.data_dir = parsed.text("data-dir"), .timeout = parsed.milliseconds("timeout")};
  auto& settings = question.settings;
  if (parsed.arguments().empty()) {
    TRY_ASSIGN(settings, machine_settings());
    question.location = settings->backup_dir;
    question.has_service = true;
    if (!parsed.is_set("data-dir")) question.data_dir = settings->data_dir;
  } else {
    question.location = parsed.arguments().front();
    settings = settings_of_directory(question.location);
    question.has_service = settings && read_report_input(system_host(), *settings).service;
    if (settings && !settings->asks_for_backups() && !question.has_service) settings.reset();
  }
  if (question.has_service) question.loss_max = settings->max_loss;
  if (parsed.is_set("max-loss")) question.loss_max = parsed.milliseconds("max-loss");
  return question;
}

/// How much would be lost if all members were lost now.
struct Risk {
  History history;
  std::string name;                  // of the history
  std::optional<milliseconds> loss;  // not set: everything
  milliseconds loss_max{0};
  bool has_remote = false;
  std::optional<milliseconds> remote_loss;  // if this directory is lost as well
  bool awaits_uploader = false;

  [[nodiscard]] bool is_acceptable() const {
    return loss && *loss <= loss_max &&
           (!has_remote || awaits_uploader || (remote_loss && *remote_loss <= loss_max));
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
            std::uint64_t now, const Question& question) {
  const Catalog& catalog = backups.catalog;
  const auto since = [now](std::uint64_t time) { return milliseconds(now - std::min(now, time)); };
  Risk risk{.history = history, .name = history_name(catalog, history)};
  const auto period = newest_period(catalog, history);
  if (period && period->until != 0) risk.loss = since(period->until);
  if (period && member && period->last >= member->index) risk.loss = milliseconds(0);
  risk.loss_max = catalog.pieces.empty() ? milliseconds(kLossWithoutArchive) : milliseconds(kLossWithArchive);
  if (question.loss_max) risk.loss_max = *question.loss_max;
  if (backups.remote) return risk;
  const auto uploaded = uploaded_until(system_host(), backups.directory->root(), history, question.settings);
  risk.has_remote = uploaded.has_value();
  if (period && uploaded > 0U && catalog.is_past(*uploaded)) {
    // Without an archiver, the time of the upload stands still although nothing is missing.
    risk.remote_loss = *uploaded >= period->until ? risk.loss : since(*uploaded);
  }
  // Single commands are started one after the other, so a new REMOTE has this long to get its uploader.
  if (question.settings && !question.has_service) {
    const std::string work = upload_directory(backups.directory->root(), question.settings->remote);
    const std::uint64_t configured = file_state(settings_path()).written;
    risk.awaits_uploader = file_state(work) == FileState() && configured <= now &&
                           since(configured) < std::min<milliseconds>(risk.loss_max, kLossWithArchive);
  }
  return risk;
}

struct Destination {
  std::string place;
  std::string location;
  std::uint64_t until = 0;
  bool is_current = false;
};

/// All that status prints.
struct Assessment {
  Catalog catalog;
  Risk risk;
  Outcome<void> files;    // what is wrong with them, or with the member
  bool is_chosen = true;  // by a restore of the newest state
  std::vector<Destination> destinations;
  std::vector<StepReport> steps;
};

void print_report_json(JsonWriter& json, const Assessment& found) {
  const auto time = [&](std::string_view name, std::uint64_t value) {
    if (value == 0) json.key(name).null();
    if (value != 0) json.key(name).string(format_timestamp(value));
  };
  json.key("destinations").begin_array();
  for (const Destination& one : found.destinations) {
    json.begin_object().key("place").string(one.place).key("location").string(printable_text(one.location));
    time("complete_until", one.until);
    json.key("ok").boolean(one.is_current).end_object();
  }
  json.end_array().key("steps").begin_array();
  for (const StepReport& one : found.steps) {
    json.begin_object().key("step").string(step_name(one.step)).key("state").string(state_name(one.state));
    time("last_success", one.succeeded);
    json.key("error").string(printable_text(one.error)).end_object();
  }
  json.end_array();
}

void print_status_json(const Assessment& found, bool is_good) {
  const Catalog& catalog = found.catalog;
  const Risk& risk = found.risk;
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
  print_report_json(json, found);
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

/// Returns the history that the cluster of `member` is writing, or without one the newest.
Outcome<History> live_history(const Backups& backups, const std::optional<kv::Confirmation>& member,
                              const std::string& data_dir) {
  const Catalog& catalog = backups.catalog;
  if (!member) return newest_history(catalog);
  History history = backups.remote
                        ? History{member->cluster, newest_history(part_of(catalog, member->cluster)).branch}
                        : backups.directory->current(member->cluster);
  const Catalog part = part_of(catalog, history.cluster, history.branch);
  StoredLog stored{.last = last_mark(part.pieces)};
  if (backups.directory) {
    TRY_ASSIGN(stored, backups.directory->read_log(history.cluster));
  }
  for (const Backup& one : part.backups) {
    const std::uint64_t written = backups.remote ? one.time + kClockSlack : file_state(one.path).written;
    if (written < member->time) stored.index = std::max(stored.index, one.index);
  }
  TRY_ASSIGN(const Mark entry, committed_mark(data_dir, stored.last.index));
  if (has_gone_back(stored, member->index, entry)) ++history.branch;
  return history;
}

/// Of the configured directory, also that it is missing is part of the answer, and is stored in `result`.
Outcome<Backups> open_for_status(const Question& question, Outcome<void>& result) {
  if (!question.settings) return Backups::open(question.location);
  const Outcome<void> in_place = check_backup_dir(*question.settings);
  Outcome<Backups> opened = in_place ? Backups::open(question.location) : refuse(in_place.error());
  if (opened || opened.error().exit == kExitNoPermission) return opened;
  result = refuse(opened.error());
  return Backups{.directory = BackupDirectory(question.location)};
}

void add_report(const Question& question, Assessment& found) {
  const ReportInput input = read_report_input(system_host(), *question.settings);
  const std::uint64_t now = raft::wall_clock_now();
  Report report = judge(input, now);
  report.max_loss = found.risk.loss_max;
  if (report.archive && !found.is_chosen) report.archive = 0;
  const auto add = [&](const char* place, const std::string& location, std::optional<std::uint64_t> until) {
    if (until) found.destinations.push_back({place, location, *until, report.is_current(*until, now)});
  };
  const BackupSettings& settings = *question.settings;
  const bool keeps_previous = input.service && !settings.errors.empty();
  add("archive",
      keeps_previous && input.service->archive != archive_id(settings) ? "the previous BACKUP_DIR"
                                                                       : settings.backup_dir,
      report.archive);
  add("remote",
      keeps_previous && input.service->remote != remote_id(settings) ? "the previous REMOTE"
                                                                     : settings.remote,
      report.remote);
  // The directory may be gone, and with it the note about the remote.
  if (!found.risk.loss && found.risk.has_remote && report.remote > 0U)
    found.risk.remote_loss = milliseconds(now - std::min(now, *report.remote));
  found.steps = std::move(report.steps);
}

Outcome<Assessment> examine(const Question& question) {
  const std::string& location = question.location;
  Assessment found;
  Outcome<void>& result = found.files;
  // The member is asked first, so that the archive has a chance to contain what it confirms.
  std::optional<kv::Confirmation> member;
  if (!question.data_dir.empty()) {
    const auto confirmed = confirm(question.data_dir, question.timeout, question.timeout);
    if (confirmed) member = *confirmed;
    if (!confirmed) result = refuse(confirmed.error());
    if (!confirmed && question.has_service && confirmed.error().exit == kExitNoPermission)
      return refuse(confirmed.error());
  }
  const std::uint64_t now = raft::wall_clock_now();
  TRY_ASSIGN(Backups backups, open_for_status(question, result));
  if (auto intact = backups.leave_out_damaged(); !intact) result = std::move(intact);
  const Catalog& catalog = backups.catalog;
  for (const std::string& damage : catalog.damage) print_warning(damage);
  TRY_ASSIGN(const History live, live_history(backups, member, question.data_dir));
  found.risk = assess(backups, live, member, now, question);
  if (const auto chosen = choose_backups(catalog, {});
      !chosen && chosen.error().code == raft::ErrorCode::kInvalidArgument)
    print_warning("several histories may still be in use, so a restore needs --history");
  if (const auto chosen = check_chosen(catalog, live); !chosen) {
    found.is_chosen = false;
    if (result) result = refuse(kExitData, location + ": " + chosen.error().text());
  }
  if (result && catalog.backups.empty() && catalog.pieces.empty() && is_remote(location))
    result = refuse(kExitNoInput, location + ": does not exist, or contains no backup; check the spelling");
  if (result && catalog.backups.empty())
    result = refuse(kExitNoInput, location + ": contains no backup" + kServiceAdvice);
  if (result && !found.risk.is_acceptable()) {
    const bool is_own_loss = !found.risk.loss || found.risk.loss > found.risk.loss_max;
    result = refuse(kExitNo, location + (is_own_loss ? ":" : ": its remote copy") +
                                 " is not current: more is at risk than --max-loss, " +
                                 format_duration(found.risk.loss_max) +
                                 (backups.remote && !member ? kIdleAdvice : kServiceAdvice));
  }
  if (auto valid = question.settings ? check_settings(*question.settings) : Outcome<void>(); !valid)
    result = std::move(valid);
  if (question.has_service) add_report(question, found);
  found.catalog = std::move(backups.catalog);
  return found;
}

/// A step that fails is named first, because it explains why the files are behind.
Outcome<void> verdict_of(const Assessment& found) {
  const ExitCode exit = found.files ? kExitNo : found.files.error().exit;
  for (const StepReport& one : found.steps) {
    if (!one.is_problem() || (exit != kExitNo && (exit != kExitNoInput || one.error.empty()))) continue;
    return refuse(exit, std::string(step_name(one.step)) + ": " + std::string(state_name(one.state)) +
                            (one.error.empty() ? kServiceAdvice : ": " + one.error));
  }
  for (const Destination& one : found.destinations) {
    if (found.files && !one.is_current)
      return refuse(kExitNo, one.location + ": is not proven to be current" + kServiceAdvice);
  }
  return found.files;
}

void print_status_text(const Assessment& found) {
  const Catalog& catalog = found.catalog;
  const auto print = [](std::string_view label, const std::string& text) {
    std::cout << wrapped(label, printable_text(text), layout_columns(std::cout));
  };
  const auto label_of = [&](const Period& period) {
    return "cluster " + history_name(catalog, history_of(period)) + ": ";
  };
  const auto span_of = [](const Period& period) {
    return "from " + format_timestamp(period.from) + " to " + format_timestamp(period.until);
  };
  for (const Period& period : periods_of(catalog))
    print(label_of(period), span_of(period) + ", entries " + std::to_string(period.first) + " to " +
                                std::to_string(period.last));
  for (const Period& period : misdated_periods(catalog)) {
    const std::string reason = period.lacks_times ? "times are not recorded" : "a clock was wrong";
    print(label_of(period), reason + ", so use --rev for states " + span_of(period));
  }
  const auto to_seconds = [](std::uint64_t time) { return format_timestamp(time - time % 1000); };
  for (const Destination& one : found.destinations) {
    print("", one.location + (one.is_current ? ": " : ": AT RISK, ") +
                  (one.until == 0 ? "not proven to be complete" : "complete until " + to_seconds(one.until)));
  }
  for (const StepReport& one : found.steps) {
    std::string text(state_name(one.state));
    if (one.succeeded != 0 && (one.is_problem() || one.step == Step::kSave || one.step == Step::kTest))
      text += (one.step == Step::kService ? ", last seen " : ", last success ") + to_seconds(one.succeeded);
    if (!one.error.empty()) text += ": " + one.error;
    print(std::string(step_name(one.step)) + ": ", text);
  }
  print("", found.risk.text());
}

Outcome<void> test_key(const BackupSettings& settings, std::uint64_t cluster, const std::string& identity) {
  TRY_ASSIGN(const Catalog listing, Remote(settings.remote).list());
  const History history{cluster, newest_history(part_of(listing, cluster)).branch};
  TRY_ASSIGN(const Recipients recipients, Recipients::read(upload_job(settings).recipients));
  return test_backups(std::string(kRemotePrefix) + settings.remote, history_name(listing, history), identity,
                      recipients.id());
}

Outcome<void> test_remote(const BackupSettings& settings, std::uint64_t cluster,
                          const std::string& identity) {
  TRY(check_listing(system_host(), settings, cluster));
  return identity.empty() ? read_back(system_host(), settings) : test_key(settings, cluster, identity);
}

}  // namespace

Outcome<void> status(const ParsedOptions& parsed) {
  const Format format = format_of(parsed);
  TRY(require_format("kvsnap status", format, {kSimple, kJson, kJsonl}));
  TRY_ASSIGN(const Question question, read_question(parsed));
  TRY_ASSIGN(const Assessment found, examine(question));
  Outcome<void> verdict = verdict_of(found);
  format == kSimple ? print_status_text(found) : print_status_json(found, verdict.has_value());
  return verdict;
}

/// The result is that of this test, whatever the service reports about its own.
Outcome<void> test_restore(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap test", format_of(parsed), {kSimple}));
  warn_of_empty(parsed, {"identity"});
  TRY_ASSIGN(const Question question, read_question(parsed));
  if (parsed.arguments().empty()) TRY(check_settings(*question.settings));
  TRY_ASSIGN(const Assessment found, examine(question));
  print_status_text(found);
  if (!names_backups(question.location)) return found.files;
  const std::string history =
      newest_backup(found.catalog, found.risk.history) == nullptr ? "" : found.risk.name;
  const std::string identity = parsed.text("identity");
  const bool tests_remote = parsed.arguments().empty() && !question.settings->remote.empty();
  // The key comes first and root stays root, because the user of the service must never see it.
  Outcome<void> remote;
  if (tests_remote && !identity.empty())
    remote = test_remote(*question.settings, found.risk.history.cluster, identity);
  if (question.has_service && identity.empty()) act_as_service(*question.settings);
  const std::string& location = question.settings ? question.settings->backup_dir : question.location;
  if (!is_remote(location)) TRY(begin_writing_to(location));
  Outcome<void> restored = test_backups(location, history, tests_remote ? "" : identity);
  if (!restored && restored.error().exit == kExitData && question.has_service)
    DamageNotes::add(location, restored.error().text);
  if (!restored) return restored;
  if (tests_remote && identity.empty())
    remote = test_remote(*question.settings, found.risk.history.cluster, identity);
  return remote ? found.files : remote;
}

}  // namespace tools::kvsnap
