// Orders the repair of a damaged data directory, and carries it out. libraft/repair/README.md says when a
// repair is allowed, and why.
//
// A repair gives up files that may still have the only copy of a write, and the member can crash at any step
// of it. So the file `repairs` records its progress across restarts. It has three stages:
//   1. order_repair() collects the reports of the other members until plan_repair() agrees. If this member
//      still serves, it then has the others check their files, and plans again with only those that have done
//      so. It records the repair, and the caller restarts the member.
//   2. The next start moves the damaged files to the folder before-repair-N. With a damaged state, it first
//      opens the log, which must reach the last entry that the state is known to have had. The member then
//      starts with an empty state. With a damaged log, the state is moved too, and the member joins with a
//      new ID.
//   3. Once the member votes again with a sound state, Repairs::complete() records the end, and deletes that
//      folder.
//
// Three invariants hold: no repair is recorded unless another member has a sound state; no file is moved
// before the repair is recorded; and no damaged log or state is deleted before the end is recorded. So after
// a crash, the next start continues the repair. It asks the others again if the order was not completely
// stored, if the record is damaged, or if a damaged state was not moved within kOrderLifetime.
//
// For example, a member finds a damaged table after it has stored entry 120, and the two others report and
// check sound files. It records the repair, and restarts. If its log ends at 125, the state is moved, and the
// member keeps its ID. If the log now ends at 118, it has lost entries, so this attempt to start fails with
// kCorruption and leaves the state in its place.
#include "libraft/lifecycle/repairs.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/base/url_spelling.h"
#include "libraft/cluster/member_list.h"
#include "libraft/cluster/peer_poll.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/cluster/peers.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/space.h"
#include "libraft/membership/identity.h"

namespace raft {
namespace {

/// The longest single wait for a response. A member that waits for the others to start asks again so often.
constexpr std::chrono::milliseconds kReportInterval{200};
/// Such a member waits for so many request timeouts, because all members may have been started at once.
constexpr int kTimeoutsWhileWaiting = 2;
/// One attempt waits so long for the checks of the others, because the member has other work.
constexpr std::chrono::seconds kCheckWaitMax{2};
constexpr std::chrono::milliseconds kCheckPollInterval{100};
/// A repair that has not moved the state within this time is dropped, because the cluster may have changed.
constexpr std::chrono::minutes kOrderLifetime{10};

std::uint64_t seconds_now(const ClusterConfig& config) {
  return static_cast<std::uint64_t>(std::chrono::system_clock::to_time_t(config.wall_time()));
}

std::string folder_name(std::uint64_t number) {
  return kRepairFolderPrefix + std::to_string(number);
}

/// A damaged record counts as none. If a repair was under way, the start then finds its damage again.
Result<RepairRecord> read_repair_record(const MemberDirectory& directory) {
  ASSIGN_OR_RETURN(const auto text, directory.read(kRepairsFile));
  return decode_repair_record(text.value_or("")).value_or(RepairRecord());
}

/// Collects the peer URLs of the other members from every source, because the state may be unreadable.
Result<std::vector<std::string>> urls_of_others(const ClusterConfig& config, const RepairRequest& request,
                                                const RepairRecord& last) {
  std::vector<std::string> urls = request.peer_urls;
  const auto add = [&urls](const std::vector<std::string>& more) {
    urls.insert(urls.end(), more.begin(), more.end());
  };
  add(peer_urls_in_settings(config));
  for (const MemberInfo& member : last.members) add(member.peer_urls);
  std::erase_if(urls, [&](const std::string& url) { return share_url({url}, texts(config.own_urls)); });
  if (urls.empty()) return fail(ErrorCode::kNotFound, config.data_dir, "no other member is known");
  return urls;
}

/// The members that are asked for their reports.
struct Inquiry {
  std::vector<std::string> urls;
  bool adds_members = true;  ///< those that the reports name are asked too
};

/// Adds the reports of other members to `facts` until plan_repair() allows the repair, or the time is up.
Result<RepairRecord> ask_for_plan(const ClusterConfig& config, const RepairRequest& request, Inquiry& inquiry,
                                  RepairFacts& facts) {
  std::vector<std::string>& urls = inquiry.urls;
  PeerPoll poll(config, encode_request(PeerRequest::kReport));
  Result<RepairRecord> plan = plan_repair(facts);
  // A member that cannot run keeps asking. One that still serves asks once, and its caller tries again later.
  const bool waits =
      request.is_starting || (request.has_failed && !plan && plan.error().code == ErrorCode::kUnavailable);
  const auto until = config.now() + ((waits ? kTimeoutsWhileWaiting : 1) * request_timeout(config));
  RETURN_IF_ERROR(poll.ask(urls_to_ask(config, urls)));
  for (auto asked_at = config.now(); !plan && config.now() < until && !request.stop.stop_requested();) {
    if (!waits && poll.is_done()) break;
    if (waits && config.now() - asked_at >= kReportInterval) {
      RETURN_IF_ERROR(poll.ask(urls_to_ask(config, urls)));
      asked_at = config.now();
    }
    const auto response = poll.next(kReportInterval);
    auto report = response ? decode_peer_report(config.codec, response->bytes.value_or("")) : std::nullopt;
    if (!report) continue;
    if (request.report) request.report(*report);
    for (const MemberInfo& member : report->members) {
      for (const std::string& url : inquiry.adds_members && !config.is_own(member)
                                        ? config.urls_of(member)
                                        : std::vector<std::string>()) {
        if (urls.size() < kMembersMax && std::ranges::count(urls, url) == 0) urls.push_back(url);
      }
    }
    std::erase_if(facts.reports, [&](const PeerReport& one) { return one.identity == report->identity; });
    facts.reports.push_back(std::move(*report));
    plan = plan_repair(facts);
  }
  return plan;
}

/// Has the members at `urls` check their files. Plans again with the new report of each one that is done, so
/// that a silent member does not delay a plan that the others allow.
Result<RepairRecord> ask_for_checked_plan(const ClusterConfig& config, const RepairRequest& request,
                                          std::uint64_t nonce, const std::vector<std::string>& urls,
                                          RepairFacts& facts) {
  PeerPoll poll(config, encode_request(PeerRequest::kCheck, nonce));
  RETURN_IF_ERROR(poll.ask(urls_to_ask(config, urls)));
  facts.reports.clear();
  Result<RepairRecord> plan = plan_repair(facts);
  bool is_checking = false;
  const auto until = config.now() + kCheckWaitMax;
  while (!plan && !poll.is_done() && !request.stop.stop_requested()) {
    const auto response = poll.next(kReportInterval);
    if (response && response->list) {
      Inquiry checked{.urls = {response->peer}, .adds_members = false};
      plan = ask_for_plan(config, request, checked, facts);
    }
    // This response says that the check is not complete yet.
    if (!response || response->bytes != response_tag(PeerRequest::kCheck)) continue;
    if (config.now() < until) {
      config.sleep(kCheckPollInterval);
      RETURN_IF_ERROR(poll.ask({response->peer}));
    } else {
      is_checking = true;
    }
  }
  if (plan || !is_checking) return plan;
  return fail(ErrorCode::kTimeout, "this member does not repair itself yet",
              "the other members are checking their files");
}

/// A second process that was started by mistake must not move the files of a running member.
Result<void> check_is_only_process(const ClusterConfig& config, const LogSink& log) {
  const auto port = check_peer_port(config, log);
  return port ? Result<void>()
              : fail(ErrorCode::kAlreadyExists, port.error().where, port.error().what, port.error().cause);
}

/// The repair is recorded first, so that no files are ever moved without a record.
Result<void> write_order(const MemberDirectory& directory, const RepairRecord& record) {
  RETURN_IF_ERROR(directory.write(kRepairsFile, encode_repair_record(record)));
  if (record.part == DamagedPart::kState) return {};
  // The identity and the log's owner decide which files are set aside. Either may be damaged, so write both.
  RETURN_IF_ERROR(directory.write(kIdentityFile, encode_identity(record.owner)));
  RETURN_IF_ERROR(directory.record_log(record.owner));
  return directory.order_set_aside("." + folder_name(record.number));
}

}  // namespace

std::string encode_peer_report(const MemberCodec& codec, const PeerReport& report) {
  std::string bytes = response_tag(PeerRequest::kReport);
  ByteWriter writer(bytes);
  writer.u64(report.identity.member);
  writer.u8(report.files.has_sound_log ? 1 : 0);
  writer.u8(report.may_replace ? 1 : 0);
  writer.u64(report.files.sound_state.value_or(Index()).value());
  writer.bytes(encode_membership(report.configuration));
  return bytes + encode_member_list(codec, report.identity.cluster, report.members);
}

std::optional<PeerReport> decode_peer_report(const MemberCodec& codec, std::string_view bytes) {
  const auto body = response_body(PeerRequest::kReport, bytes);
  if (!body) return std::nullopt;
  ByteReader reader(*body);
  PeerReport report;
  report.identity.member = reader.u64();
  report.files.has_sound_log = reader.u8() == 1;
  report.may_replace = reader.u8() == 1;
  if (const Index applied(reader.u64()); applied != Index()) report.files.sound_state = applied;
  auto configuration = decode_membership(reader.bytes());
  auto list = decode_member_list(codec, reader.rest());
  if (!reader.ok() || !configuration || !list) return std::nullopt;
  // Every quorum would agree to a configuration without voters.
  if (configuration->voters.empty()) report.files.sound_state.reset();
  report.identity.cluster = list->cluster;
  report.configuration = std::move(*configuration);
  report.members = std::move(list->members);
  return report;
}

std::optional<Damage> find_damage(const MemberDirectory& directory, const Error& error,
                                  const OpenAttempt& attempt) {
  auto parts = directory.parts();
  if (!parts) return std::nullopt;
  parts->opened = attempt.opened;
  const auto part = find_damaged_part(*parts, error, attempt.opening);
  const bool is_state_absent =
      parts->state_lineage.content == Content::kMissing && directory.files().bytes_in(directory.state()) == 0;
  if (!part || is_state_absent) return std::nullopt;
  return Damage{.part = *part, .error = error, .needed = attempt.opened.value_or(OpenedParts()).base.index};
}

Result<void> order_repair(const ClusterConfig& config, const RepairRequest& request, const LogSink& log) {
  const MemberDirectory& directory = *config.directory;
  ASSIGN_OR_RETURN(const MemberParts parts, directory.parts());
  RepairFacts facts{.damage = request.damage,
                    .is_own = config.is_own,
                    .may_replace = config.replace_lost_members,
                    .now = seconds_now(config)};
  for (const auto* const record : {&parts.identity, &parts.owner}) {
    if (record->is_valid()) facts.owners.push_back(record->value);
  }
  ASSIGN_OR_RETURN(facts.last, read_repair_record(directory));
  Inquiry inquiry;
  ASSIGN_OR_RETURN(inquiry.urls, urls_of_others(config, request, facts.last));
  const std::string fault = request.damage.error.fault();
  if (request.is_starting) {
    // Without reports, the plan always fails. Only after kUnavailable can the others change that.
    if (const auto alone = plan_repair(facts); alone.error().code != ErrorCode::kUnavailable)
      return fail(alone.error());
    RETURN_IF_ERROR(check_is_only_process(config, log));
    log_event(log, LogLevel::kWarning, "waiting-for-members",
              {{"msg", "asking the other members for sound data, to repair " + fault}});
  }
  ASSIGN_OR_RETURN(RepairRecord record, ask_for_plan(config, request, inquiry, facts));
  // The damaged files stay until the new ones are complete.
  const std::uint64_t bytes = directory.files().bytes_in(directory.state()) + budget::kBaseBytes;
  if (const auto room = check_room(directory.path("."), bytes); !room) {
    return fail(ErrorCode::kNoSpace, "this member does not repair itself",
                "its disk has no room for a second copy of the data: " + room.error().what);
  }
  // A check reads all files, so the others are only asked for one once their reports allow the repair.
  if (request.check_nonce.has_value()) {
    ASSIGN_OR_RETURN(record,
                     ask_for_checked_plan(config, request, *request.check_nonce, inquiry.urls, facts));
  }
  // A repair never moves the only sound copy of the state.
  RAFT_CHECK(std::ranges::any_of(facts.reports, [&](const PeerReport& one) {
    return one.identity.cluster == record.owner.cluster && one.identity != record.owner &&
           one.files.sound_state;
  }));
  while (directory.files().exists(directory.path(folder_name(record.number)))) ++record.number;
  if (request.prepare) RETURN_IF_ERROR(request.prepare(record));
  RETURN_IF_ERROR(write_order(directory, record));
  log_event(log, LogLevel::kWarning, "repair-started",
            {{"part", record.part == DamagedPart::kLog ? "log" : "state"},
             {"error", fault},
             {"action", record.part == DamagedPart::kLog
                            ? "this member sets its data aside, and joins again with a new ID"
                            : "this member sets its database aside, and gets a new one"},
             {"damaged_files", directory.path(folder_name(record.number))}});
  return {};
}

void log_refused_repair(const LogSink& log, const Error& refusal) {
  if (refusal.code == ErrorCode::kTimeout) {
    log_event(log, LogLevel::kWarning, "waiting-for-members", {{"msg", refusal.text()}});
  } else if (refusal.code != ErrorCode::kNotFound) {
    log_event(log, LogLevel::kError, "repair-refused", {{"msg", refusal.text()}});
  }
}

Result<void> Repairs::load(const ClusterConfig& config) {
  directory_ = config.directory.get();
  ASSIGN_OR_RETURN(record_, read_repair_record(*directory_));
  const bool is_only_ordered = record_.is_under_way && record_.part == DamagedPart::kState &&
                               !directory_->files().exists(place_of_damaged_state(), true);
  const std::uint64_t end = record_.time + std::chrono::seconds(kOrderLifetime).count();
  if (!is_only_ordered || seconds_now(config) < end) return {};
  record_.is_under_way = false;
  record_.time = 0;  // so that the damage can be repaired if it is still there
  return directory_->write(kRepairsFile, encode_repair_record(record_));
}

std::string Repairs::place_of_damaged_state() const {
  const std::string name = std::filesystem::path(directory_->state()).filename().string();
  return directory_->path(folder_name(record_.number)) + "/" + name;
}

Result<void> Repairs::opening_state(const Identity& owner, OpenedParts log) {
  log.applied = log.base;
  attempt_ = {.opening = std::nullopt, .opened = std::move(log)};
  fetches_state_ = record_.is_under_way && record_.part == DamagedPart::kState && record_.owner == owner;
  // A log can lose its end without a trace. The damaged state is not opened, so compare with the record.
  if (fetches_state_ && attempt_.opened->last < record_.applied) {
    attempt_.opened->applied.index = record_.applied;
    return fail(ErrorCode::kCorruption, directory_->log(), describe_gap(*attempt_.opened));
  }
  if (record_.is_under_way) {
    RETURN_IF_ERROR(move_damaged_files());
    for (const std::string& path : damaged_paths()) damaged_bytes_ += directory_->files().bytes_in(path);
  }
  attempt_.opening = DamagedPart::kState;
  return {};
}

/// Arranges the damaged files as a data directory, which the tools can read. The state is moved last, so its
/// presence in that folder shows that all steps are done.
Result<void> Repairs::move_damaged_files() const {
  FileSystem& files = directory_->files();
  const std::string suffix = "." + folder_name(record_.number);
  const std::string folder = directory_->path(folder_name(record_.number));
  const std::string state = directory_->state() + (fetches_state_ ? "" : suffix);
  const std::string target = place_of_damaged_state();
  if (files.exists(target, true) || !files.exists(state)) return {};
  RETURN_IF_ERROR(files.create_directory(folder, Owner::kOfDirectory));
  RETURN_IF_ERROR(files.write(folder + "/" + kIdentityFile, encode_identity(record_.owner)));
  static_cast<void>(
      files.rename_if_exists(directory_->log() + suffix, folder + "/wal"));  // unless it is on another disk
  return files.rename(state, target);
}

OpenedParts Repairs::opened(EntryId applied) {
  attempt_.opening.reset();
  OpenedParts& parts = attempt_.opened.value();
  if (!fetches_state_ || applied.index != Index()) parts.applied = applied;
  return parts;
}

std::vector<NodeId> Repairs::state_sources() const {
  std::vector<NodeId> ids;
  for (const MemberInfo& member : record_.members) {
    if (fetches_state_) ids.push_back(member.id);
  }
  return ids;
}

/// Includes the files of the previous repair, which this one may have continued. A log on another disk is set
/// aside on that disk.
std::vector<std::string> Repairs::damaged_paths() const {
  std::vector<std::string> paths;
  const std::string real = directory_->files().real_path(directory_->log());
  const std::string log = real.empty() ? directory_->log() : real;
  for (const std::uint64_t number : {record_.number - 1, record_.number}) {
    paths.push_back(directory_->path(folder_name(number)));
    for (const std::string& part : {log, log + "/wal", directory_->state(), directory_->path(kIdentityFile),
                                    directory_->path("state.received"), directory_->state_lineage_file()})
      paths.push_back(part + "." + folder_name(number));
  }
  return paths;
}

/// The record is updated first. If the files were removed before, a start after a crash would take the new
/// state for the damaged one. If they cannot be removed, the operator has to delete them.
Result<void> Repairs::record_end() {
  RAFT_CHECK(!record_.is_under_way);
  has_unrecorded_end_ = true;
  RETURN_IF_ERROR(directory_->write(kRepairsFile, encode_repair_record(record_)));
  has_unrecorded_end_ = false;
  for (const std::string& path : damaged_paths()) RETURN_IF_ERROR(directory_->files().remove_all(path));
  damaged_bytes_ = 0;
  return {};
}

void Repairs::complete(const LogSink& log) {
  record_.is_under_way = fetches_state_ = false;
  const auto done = record_end();
  log_event(log, LogLevel::kWarning, "repair-completed",
            {{"msg", "this member has sound data again"},
             {"action",
              done ? "check its disk" : "check its disk; the damaged files remain: " + done.error().text()}});
}

}  // namespace raft
