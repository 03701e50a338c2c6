// Finds out what a salvaged state lacks.
//
// An operator may replace the member's data with the result, so the invariant is that the report lists no
// loss only if that is certain. This needs all of the following: the replay began with an intact state, and
// reached the last entry that is known to have existed; the log shows that it had no later one, and does not
// end with an incomplete write; and the member is stopped, and was the only voter. For example, a complete
// replay of one member of three still reports that later writes may be lost, because the other two could
// commit without it.
//
// If writes are missing, the intact entries around the gaps tell their times and keys, and whether they may
// have changed users or roles.
#include "tools/backups/salvage_report.h"

#include <algorithm>
#include <limits>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "libkv/auth/auth_table.h"
#include "libraft/base/text.h"
#include "libraft/base/timestamp.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

using raft::format_timestamp;
using std::to_string;

constexpr std::size_t kNamedKeysMax = 20;

/// The first keys that some commands write or delete.
class KeyNames {
 public:
  void add(const auto& operation) {
    if (const auto* put = std::get_if<kv::PutOp>(&operation)) add_name(shell_word(put->key));
    if (const auto* deletion = std::get_if<kv::DeleteRangeOp>(&operation))
      add_name(shell_word(deletion->key) + (deletion->range_end.empty() ? "" : " (a range)"));
    if (const auto* txn = std::get_if<kv::TxnOp>(&operation)) {
      for (const auto* branch : {&txn->success, &txn->failure}) {
        for (const kv::Op& op : *branch) add(op.value);
      }
    }
  }
  [[nodiscard]] bool empty() const { return names_.empty(); }
  [[nodiscard]] std::string text() const {
    return raft::joined(std::vector(names_.begin(), names_.end()), ", ") + (has_more_ ? " and more" : "");
  }

 private:
  void add_name(std::string name) {
    if (names_.size() < kNamedKeysMax) {
      names_.insert(std::move(name));
    } else if (!names_.contains(name)) {
      has_more_ = true;
    }
  }

  std::set<std::string> names_;
  bool has_more_ = false;
};

bool changes_auth(const kv::Operation& operation) {
  return std::visit(
      [](const auto& op) {
        return op.kKind >= kv::AuthEnableOp::kKind && op.kKind <= kv::RoleRevokePermissionOp::kKind;
      },
      operation);
}

/// Revisions that are missing in a rebuilt state.
struct Hole {
  kv::MissingRevisions revisions;
  std::uint64_t from = 0;  // the times of the revisions around it; 0: unknown
  std::uint64_t until = 0;
  KeyNames keys;
};

/// What the intact entries show about the ones that a state has, and about those that it lacks.
struct EntryEvidence {
  void add(const raft::Entry& entry) {
    const bool is_left_out = entry.index > applied;
    if (entry.index == applied) applied_time = entry.time;
    if (is_left_out) newest_time = std::max(newest_time, entry.time);
    if (entry.type != raft::EntryType::kCommand) return;
    const auto command = kv::decode_command(entry.bytes());
    if (!command) return;
    // Writes carry their user exactly while authentication is enabled.
    const bool has_user = command->principal && !command->principal->user.empty();
    has_auth = has_auth || has_user || changes_auth(command->operation);
    has_anonymous_write =
        has_anonymous_write || (!has_user && std::holds_alternative<kv::PutOp>(command->operation));
    if (is_left_out) {
      left_out.add(command->operation);
      lacks_auth_change =
          lacks_auth_change || changes_auth(command->operation) || (has_user && !is_auth_enabled);
      return;
    }
    for (Hole& hole : holes) {
      if (entry.time >= hole.from && (hole.until == 0 || entry.time <= hole.until))
        hole.keys.add(command->operation);
    }
  }

  raft::Index applied;  // by the state, like the next field
  bool is_auth_enabled = false;
  std::vector<Hole> holes;
  std::uint64_t applied_time = 0;
  std::uint64_t newest_time = 0;  // of the entries that are left out
  KeyNames left_out;
  bool has_auth = false;
  bool has_anonymous_write = false;
  bool lacks_auth_change = false;
};

std::vector<std::string> describe_origin(const MemberSources& sources, const kv::SalvagePlan& plan,
                                         const kv::Replay& used) {
  std::string text = "used: " + sources.name_of(used.state);
  for (const kv::Replay::Span& span : used.spans)
    text += std::string(", then the ") + (span.is_archived ? "archive" : "log") + " up to entry " +
            to_string(span.last.value());
  std::vector<std::string> lines = {std::move(text)};
  if (plan.is_archive_foreign)
    lines.push_back("not used, because it has another history: the archive in " + sources.backup_dir());
  for (const std::size_t number : plan.foreign_backups)
    lines.push_back("not used, because it has another history: " + sources.name_of(number));
  return lines;
}

void describe_holes(const std::vector<Hole>& holes, std::vector<std::string>& losses) {
  for (const Hole& hole : holes) {
    if (hole.from == 0 && hole.until == 0 && hole.keys.empty()) continue;
    std::string text = "the loss from revision " + to_string(hole.revisions.first) + " on concerns writes";
    if (hole.from != 0) text += " from " + format_timestamp(hole.from);
    if (hole.until != 0) text += " until " + format_timestamp(hole.until);
    if (!hole.keys.empty()) text += "; for that time, kvwal dump shows writes to " + hole.keys.text();
    losses.push_back(std::move(text));
  }
}

/// Says what is missing after the last entry of the state.
void describe_end(const MemberSources& sources, const kv::SalvagePlan& plan,
                  const kv::KvStateMachine& machine, const EntryEvidence& evidence,
                  std::vector<std::string>& losses) {
  const std::uint64_t last = evidence.applied.value();
  std::uint64_t time = evidence.applied_time;
  const auto newest = machine.view().revisions_around(std::numeric_limits<std::uint64_t>::max());
  if (newest && newest->before) time = std::max(time, newest->before->time);
  for (const kv::Confirmation& one : sources.confirmations(plan.is_archive_foreign)) {
    if (one.index <= last) time = std::max(time, one.time);
  }
  losses.push_back("the new snapshot ends with entry " + to_string(last) + " and revision " +
                   to_string(machine.view().revision()) +
                   (time == 0 ? "" : ", the state of " + format_timestamp(time)));
  if (sources.log() == MemberSources::Log::kForeign) losses.emplace_back("the log is left out");
  if (plan.known_last > raft::Index(last)) {
    losses.push_back(
        "the later writes up to entry " + to_string(plan.known_last.value()) + " are lost" +
        (evidence.newest_time == 0 ? "" : "; they go on until " + format_timestamp(evidence.newest_time)));
  }
  if (!evidence.left_out.empty()) {
    losses.push_back("some of them follow a gap, and can still be read with kvwal dump --from " +
                     to_string(last + 1) + "; they change " + evidence.left_out.text());
  }
  if (!plan.is_end_known)
    losses.emplace_back(
        "an unknown number of later writes may be lost, because the end of the log cannot be verified");
}

/// A state that only lacks its last entries has the users that it had at that time, like a restored backup.
/// They are not trusted if an entry that is left out shows a change, or if neither a log nor an archive shows
/// how old the state is. A rebuilt state may have lost any of them, unless its tables are intact.
void judge_auth(const MemberSources& sources, const kv::SalvagePlan& plan, const kv::Replay& used,
                const EntryEvidence& evidence, bool lacks_end, SalvageReport& report) {
  const auto& rebuilt = report.rebuilt;
  const std::uint64_t last = evidence.applied.value();
  if (rebuilt && rebuilt->tables_damaged) {
    report.is_auth_affected = rebuilt->has_auth || evidence.has_auth || !evidence.has_anonymous_write;
  }
  if (report.is_auth_affected) {
    report.auth_doubts = {"it is not certain whether authentication was enabled",
                          "users and roles may be missing, and deleted users, old passwords and revoked "
                          "permissions may be back"};
    if (!used.spans.empty()) {
      report.auth_doubts.push_back(
          "the entries up to " + to_string(last) +
          " were applied with these, so denied writes may be included, and permitted "
          "ones left out");
    }
  }
  if (!lacks_end) return;
  report.auth_doubts.push_back(
      "after entry " + to_string(last) +
      ", authentication may have been enabled, users deleted, passwords changed or permissions revoked");
  // If only the last entries may be lost, and none of the readable ones has changed authentication, the
  // users stay as they are unless --auth is given.
  const bool is_archived =
      !plan.is_archive_foreign && sources.facts().archive.indexes.last() >= raft::Index(last);
  if (evidence.lacks_auth_change || (sources.log() != MemberSources::Log::kOwn && !is_archived))
    report.is_auth_affected = true;
}

/// Only then has every acknowledged write been in this member's log.
bool is_only_voter(const MemberSources& sources, const kv::KvStateMachine& machine) {
  const raft::Membership members = machine.configuration().members;
  return members.outgoing.empty() && std::ranges::any_of(sources.identities(), [&](const kv::Identity& one) {
           return members.voters == std::vector{raft::NodeId(one.member)};
         });
}

}  // namespace

Outcome<SalvageReport> report_salvage(MemberSources& sources, const kv::SalvagePlan& plan,
                                      const kv::Replay& used, const kv::KvStateMachine& machine,
                                      const kv::SalvagedState* rebuilt) {
  SalvageReport report{.damage = sources.damage(), .origin = describe_origin(sources, plan, used)};
  EntryEvidence evidence{.applied = machine.applied().index, .is_auth_enabled = machine.auth_enabled()};
  const bool has_end = plan.is_end_known && evidence.applied == plan.known_last;
  report.has_all_of_member = has_end && rebuilt == nullptr;
  if (rebuilt != nullptr) {
    report.rebuilt = *rebuilt;
    for (const kv::MissingRevisions& missing : rebuilt->missing) {
      evidence.holes.push_back({.revisions = missing,
                                .from = sources.database()->time_of(missing.first - 1),
                                .until = sources.database()->time_of(missing.last + 1)});
    }
  }
  if (!report.has_all_of_member) {
    const auto add = [&](const raft::Entry& entry) { evidence.add(entry); };
    TRY(sources.read_log(add));
    if (!plan.is_archive_foreign) sources.read_archive(evidence.applied, add);
  }
  describe_holes(evidence.holes, report.losses);
  if (rebuilt != nullptr)
    report.losses.emplace_back(
        "the database had to be read around its damage, so other losses cannot be ruled out");
  if (!has_end) describe_end(sources, plan, machine, evidence, report.losses);
  if (has_end && !is_only_voter(sources, machine))
    report.losses.emplace_back(
        "this member was not the only voter, so later writes may be lost that only the others have");
  if (has_end && sources.is_log_torn())
    report.losses.emplace_back(
        "the last write in the log is incomplete; if a crash has interrupted it, it was not acknowledged");
  report.is_running = sources.is_running();
  if (report.is_running)
    report.losses.emplace_back(
        "the member is running, so its later writes are missing; before you replace its data, stop it and "
        "salvage again");
  judge_auth(sources, plan, used, evidence, !has_end, report);
  return report;
}

}  // namespace tools
