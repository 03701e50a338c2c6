// kvsnap status and test: what the files of backups can restore, and the report of the service.
#include <algorithm>
#include <functional>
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
#include "tools/backups/service/steps/pruning.h"
#include "tools/backups/service/steps/read_back.h"
#include "tools/backups/service/steps/remote_view.h"
#include "tools/backups/service/steps/schedule.h"
#include "tools/backups/service/steps/upload_progress.h"
#include "tools/backups/service/steps/uploader.h"
#include "tools/backups/service/system/system_host.h"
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

/// Returns the history that the cluster of `member` is writing.
Outcome<History> live_history(const Backups& backups, const kv::Confirmation& member,
                              const std::string& data_dir) {
  History history = backups.remote ? History{member.cluster,
                                             newest_history(part_of(backups.catalog, member.cluster)).branch}
                                   : backups.directory->current(member.cluster);
  const Catalog part = part_of(backups.catalog, history.cluster, history.branch);
  StoredLog stored{.last = last_mark(part.pieces)};
  if (backups.directory) {
    TRY_ASSIGN(stored, backups.directory->read_log(history.cluster));
  }
  for (const Backup& one : part.backups) {
    const std::uint64_t written =
        (backups.remote ? one.time + kClockSlack : file_state(one.path).written).value();
    if (written < member.time) stored.index = std::max(stored.index, one.index);
  }
  TRY_ASSIGN(const Mark entry, committed_mark(data_dir, stored.last.index));
  if (has_gone_back(stored, raft::Index(member.index), entry)) ++history.branch;
  return history;
}

/// If the configured directory is missing, the report is still printed, so that failure goes to `read`.
Outcome<Backups> open_for_status(const Question& question, Outcome<void>& read) {
  if (!question.settings) return Backups::open(question.location);
  const Outcome<void> in_place = check_backup_dir(*question.settings);
  Outcome<Backups> opened = in_place ? Backups::open(question.location) : refuse(in_place.error());
  if (opened || opened.error().exit == kExitNoPermission) return opened;
  read = refuse(opened.error());
  return Backups{.directory = BackupDirectory(question.location)};
}

/// Backups on a remote are not read, so only their noted damage counts.
Outcome<void> leave_out_damaged(Backups& backups) {
  Catalog& catalog = backups.catalog;
  if (backups.directory)
    return inspect_needed_backups(catalog, *system_host().folder(backups.directory->root()));
  if (const std::size_t cold = leave_out_cold(catalog); cold > 0)
    catalog.damage.push_back(std::to_string(cold) +
                             " files do not count, because they are in cold storage such as Glacier");
  const auto damaged =
      paths_of(take_files(catalog, std::bind_front(&DamageNotes::has, DamageNotes(backups.notes))));
  if (damaged.empty()) return {};
  return refuse(kExitData, backups.remote->place() +
                               ": has damaged files that are not replaced yet, such as " + damaged[0]);
}

/// All that status prints.
struct Examined {
  StatusFacts facts;
  Outcome<void> read;  // why the member, a file or the settings could not be read
  std::uint64_t now = 0;
  StatusVerdict verdict;
};

Outcome<Examined> examine(const Question& question) {
  Examined found{.facts = {.max_loss = question.loss_max}};
  StatusFacts& facts = found.facts;
  // The member is asked first, so that the archive has a chance to contain what it confirms.
  std::optional<kv::Confirmation> member;
  if (!question.data_dir.empty()) {
    const auto confirmed = confirm(question.data_dir, question.timeout, question.timeout);
    if (confirmed) member = *confirmed;
    if (!confirmed) found.read = refuse(confirmed.error());
    if (!confirmed && question.has_service && confirmed.error().exit == kExitNoPermission)
      return refuse(confirmed.error());
  }
  facts.began = raft::wall_clock_now();
  TRY_ASSIGN(Backups backups, open_for_status(question, found.read));
  if (auto intact = leave_out_damaged(backups); !intact) found.read = std::move(intact);
  for (const std::string& damage : backups.catalog.damage) print_warning(damage);
  facts.history = newest_history(backups.catalog);
  if (member) {
    facts.committed = raft::Index(member->index);
    TRY_ASSIGN(facts.history, live_history(backups, *member, question.data_dir));
  }
  facts.catalog = std::move(backups.catalog);
  if (const auto chosen = choose_backups(facts.catalog, {});
      !chosen && chosen.error().code == raft::ErrorCode::kInvalidArgument)
    print_warning("several histories may still be in use, so a restore needs --history");
  if (backups.directory) {
    const std::string& root = backups.directory->root();
    facts.uploaded_until = uploaded_until(system_host(), root, facts.history, question.settings);
    if (question.settings && !question.has_service &&
        file_state(upload_directory(root, question.settings->remote)) == FileState())
      facts.remote_added = file_state(settings_path()).written.value();
  }
  if (auto valid = question.settings ? check_settings(*question.settings) : Outcome<void>(); !valid)
    found.read = std::move(valid);
  if (question.has_service) facts.service = read_report_input(system_host(), *question.settings);
  found.now = raft::wall_clock_now();
  found.verdict = decide_status(facts, found.now);
  return found;
}

/// Returns the exit code and the message for all problems except those of the service.
Outcome<void> outcome_for_files(const std::string& location, const Examined& found) {
  TRY(found.read);
  const Catalog& catalog = found.facts.catalog;
  const StatusProblem problem = found.verdict.problem;
  if (problem == StatusProblem::kNone || problem == StatusProblem::kService) return {};
  if (problem == StatusProblem::kNotChosen)
    return refuse(kExitData, location + ": " + check_chosen(catalog, found.facts.history).error().text());
  if (problem == StatusProblem::kNoBackup && catalog.is_remote && catalog.pieces.empty())
    return refuse(kExitNoInput, location + ": does not exist, or contains no backup; check the spelling");
  if (problem == StatusProblem::kNoBackup)
    return refuse(kExitNoInput, location + ": contains no backup" + kServiceAdvice);
  return refuse(kExitNo, location + (problem == StatusProblem::kBehind ? ":" : ": its remote copy") +
                             " is not current: more is at risk than --max-loss, " +
                             format_duration(found.verdict.report.max_loss) +
                             (catalog.is_remote && !found.facts.committed ? kIdleAdvice : kServiceAdvice));
}

struct Destination {
  std::string place;
  std::string location;
  std::uint64_t until = 0;
  bool is_current = false;
};

std::vector<Destination> destinations_of(const Examined& found) {
  if (!found.facts.service) return {};
  const BackupSettings& settings = *found.facts.service->settings;
  const Report& report = found.verdict.report;
  // If the settings are invalid, the service goes on with the previous ones.
  const auto running = settings.errors.empty() ? std::nullopt : found.facts.service->service;
  std::vector<Destination> all;
  const auto add = [&](const char* place, const std::string& location, std::optional<std::uint64_t> until) {
    if (until) all.push_back({place, location, *until, report.is_current(*until, found.now)});
  };
  add("archive",
      running && running->archive != archive_id(settings) ? "the previous BACKUP_DIR" : settings.backup_dir,
      report.archive);
  add("remote", running && running->remote != remote_id(settings) ? "the previous REMOTE" : settings.remote,
      report.remote);
  return all;
}

/// The message names a failing step first, because that explains why the files are behind.
Outcome<void> outcome_for_status(const std::string& location, const Examined& found) {
  Outcome<void> files = outcome_for_files(location, found);
  if (files && found.verdict.problem == StatusProblem::kNone) return {};
  const ExitCode exit = files ? kExitNo : files.error().exit;
  for (const StepReport& one : found.verdict.report.steps) {
    if (!one.is_problem() || (exit != kExitNo && (exit != kExitNoInput || one.error.empty()))) continue;
    return refuse(exit, std::string(step_name(one.step)) + ": " + std::string(state_name(one.state)) +
                            (one.error.empty() ? kServiceAdvice : ": " + one.error));
  }
  for (const Destination& one : destinations_of(found)) {
    if (files && !one.is_current)
      return refuse(kExitNo, one.location + ": is not proven to be current" + kServiceAdvice);
  }
  return files;
}

void print_status_json(const Examined& found, bool is_good) {
  const Catalog& catalog = found.facts.catalog;
  JsonWriter json;
  const auto seconds = [&](std::string_view name, const std::optional<milliseconds>& loss) {
    loss ? json.key(name).real(std::chrono::duration<double>(*loss).count(), 3) : json.key(name).null();
  };
  const auto time = [&](std::string_view name, std::uint64_t value) {
    value != 0 ? json.key(name).string(format_timestamp(value)) : json.key(name).null();
  };
  json.begin_object().key("ok").boolean(is_good).key("cluster").string(id_text(found.facts.history.cluster));
  json.key("history").string(history_name(catalog, found.facts.history));
  seconds("loss_seconds", found.verdict.loss);
  if (found.facts.uploaded_until) seconds("remote_loss_seconds", found.verdict.remote_loss);
  json.key("destinations").begin_array();
  for (const Destination& one : destinations_of(found)) {
    json.begin_object().key("place").string(one.place).key("location").string(printable_text(one.location));
    time("complete_until", one.until);
    json.key("ok").boolean(one.is_current).end_object();
  }
  json.end_array().key("steps").begin_array();
  for (const StepReport& one : found.verdict.report.steps) {
    json.begin_object().key("step").string(step_name(one.step)).key("state").string(state_name(one.state));
    time("last_success", one.succeeded);
    json.key("error").string(printable_text(one.error)).end_object();
  }
  const auto begin_period = [&](const Period& period) {
    json.begin_object().key("cluster").string(id_text(period.cluster));
    json.key("history").string(history_name(catalog, history_of(period)));
    json.key("from").string(format_time(period.from));
    json.key("until").string(format_time(period.until));
  };
  json.end_array().key("misdated").begin_array();
  for (const Period& period : misdated_periods(catalog)) {
    begin_period(period);
    json.key("reason").string(period.lacks_times ? "no-times" : "clock").end_object();
  }
  json.end_array().key("periods").begin_array();
  for (const Period& period : periods_of(catalog)) {
    begin_period(period);
    json.key("first")
        .unsigned_number(period.first.value())
        .key("last")
        .unsigned_number(period.last.value())
        .end_object();
  }
  std::cout << json.end_array().end_object().text() << '\n';
}

void print_status_text(const Examined& found) {
  const Catalog& catalog = found.facts.catalog;
  const auto print = [](std::string_view label, const std::string& text) {
    std::cout << wrapped(label, printable_text(text), layout_columns(std::cout));
  };
  const auto label_of = [&](const Period& period) {
    return "cluster " + history_name(catalog, history_of(period)) + ": ";
  };
  const auto span_of = [](const Period& period) {
    return "from " + format_time(period.from) + " to " + format_time(period.until);
  };
  for (const Period& period : periods_of(catalog))
    print(label_of(period), span_of(period) + ", entries " + std::to_string(period.first.value()) + " to " +
                                std::to_string(period.last.value()));
  for (const Period& period : misdated_periods(catalog)) {
    const std::string reason = period.lacks_times ? "times are not recorded" : "a clock was wrong";
    print(label_of(period), reason + ", so use --rev for states " + span_of(period));
  }
  const auto to_seconds = [](std::uint64_t time) { return format_timestamp(time - time % 1000); };
  for (const Destination& one : destinations_of(found)) {
    print("", one.location + (one.is_current ? ": " : ": AT RISK, ") +
                  (one.until == 0 ? "not proven to be complete" : "complete until " + to_seconds(one.until)));
  }
  for (const StepReport& one : found.verdict.report.steps) {
    std::string text(state_name(one.state));
    if (one.succeeded != 0 && (one.is_problem() || one.step == Step::kSave || one.step == Step::kTest))
      text += (one.step == Step::kService ? ", last seen " : ", last success ") + to_seconds(one.succeeded);
    if (!one.error.empty()) text += ": " + one.error;
    print(std::string(step_name(one.step)) + ": ", text);
  }
  const auto amount = [](const std::optional<milliseconds>& loss) -> std::string {
    if (!loss) return "everything";
    if (loss->count() == 0) return "nothing";
    return "at most the last " + format_duration(std::chrono::ceil<std::chrono::seconds>(*loss));
  };
  const History& history = found.facts.history;
  print("",
        "at risk" + (history.cluster == 0 ? "" : " in cluster " + history_name(catalog, history)) + ": " +
            amount(found.verdict.loss) +
            (found.facts.uploaded_until ? "; with only the remote copy: " + amount(found.verdict.remote_loss)
                                        : ""));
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
  TRY_ASSIGN(const Examined found, examine(question));
  Outcome<void> verdict = outcome_for_status(question.location, found);
  format == kSimple ? print_status_text(found) : print_status_json(found, verdict.has_value());
  return verdict;
}

/// The result is that of this test, whatever the service reports about its own.
Outcome<void> test_restore(const ParsedOptions& parsed) {
  TRY(require_format("kvsnap test", format_of(parsed), {kSimple}));
  TRY(check_not_empty(parsed, {"identity"}));
  TRY_ASSIGN(const Question question, read_question(parsed));
  if (parsed.arguments().empty()) TRY(check_settings(*question.settings));
  TRY_ASSIGN(const Examined found, examine(question));
  print_status_text(found);
  if (!names_backups(question.location)) return outcome_for_files(question.location, found);
  const History& live = found.facts.history;
  const std::string history =
      newest_backup(found.facts.catalog, live) == nullptr ? "" : history_name(found.facts.catalog, live);
  const std::string identity = parsed.text("identity");
  const bool tests_remote = parsed.arguments().empty() && !question.settings->remote.empty();
  // The key comes first and root stays root, because the user of the service must never see it.
  Outcome<void> remote;
  if (tests_remote && !identity.empty()) remote = test_remote(*question.settings, live.cluster, identity);
  if (question.has_service && identity.empty()) act_as_service(*question.settings);
  const std::string& location = question.settings ? question.settings->backup_dir : question.location;
  if (!is_remote(location)) TRY(begin_writing_to(location));
  Outcome<void> restored = test_backups(location, history, tests_remote ? "" : identity);
  if (!restored && restored.error().exit == kExitData && question.has_service)
    DamageNotes::add(location, restored.error().text);
  if (!restored) return restored;
  if (tests_remote && identity.empty()) remote = test_remote(*question.settings, live.cluster, identity);
  return remote ? outcome_for_files(question.location, found) : remote;
}

}  // namespace tools::kvsnap
