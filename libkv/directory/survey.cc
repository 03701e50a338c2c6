#include "libkv/directory/survey.h"

#include <utility>

#include "libraft/base/escape.h"

namespace kv {
namespace {

using raft::Content;
using raft::PartFault;

Refusal wrong_files(std::string where, std::string what, std::string remedy) {
  return {.fault = {.code = raft::ErrorCode::kMismatch, .where = std::move(where), .what = std::move(what)},
          .remedy = std::move(remedy)};
}

Refusal lost_data(std::string where, std::string what, std::string remedy) {
  Refusal refusal = wrong_files(std::move(where), std::move(what), std::move(remedy));
  refusal.fault.code = raft::ErrorCode::kCorruption;
  return refusal;
}

std::string identity_file(const Survey& survey) {
  return survey.home + "/" + raft::kIdentityFile;
}

/// Returns the words that add a separate log to a remedy, because a restore needs an empty --wal-dir too.
std::string and_separate_log(const Survey& survey) {
  return survey.has_separate_log ? " and the contents of " + survey.log : "";
}

/// Whatever is damaged, this command loses least, because it also uses the backups.
std::string run_salvage(const Survey& survey) {
  return "run: kvsnap salvage " + raft::shell_word(survey.root) +
         (survey.has_separate_log ? " --wal-dir " + raft::shell_word(survey.log) : "") + " salvaged.snap";
}

Refusal data_of_etcd(const Survey& survey) {
  return wrong_files(survey.root, "contains data of etcd",
                     "to take it over, run kvd move with the same options, and start kvd again; after "
                     "etcdutl has restored a single member, --convert-restored does that too");
}

Refusal only_placeholders(const Survey& survey) {
  if (survey.has_ignored_identity) {
    return wrong_files(survey.root, "has the data from before member/ was replaced",
                       "to use it again, rename identity.ignored to identity");
  }
  return wrong_files(
      survey.member,
      "has only placeholders, so the data of this member is missing: kvd 0.2 and older keep it "
      "beside this folder",
      "put back the whole data directory, or move this folder away and restore a backup; to start without "
      "data, delete the contents of this folder");
}

Refusal no_identity(const Survey& survey) {
  const std::string what = "contains a log or a state but no identity file";
  if (survey.parts.has_state) {
    const auto& copy = survey.copy_of_identity;
    return wrong_files(survey.root, what,
                       (copy ? "if only " + identity_file(survey) + " is lost, replace it with a copy of " +
                                   *copy + "; otherwise "
                             : "") +
                           "put the missing parts back, or follow DAMAGED DATA in kvd-recovery(7); first " +
                           run_salvage(survey));
  }
  if (survey.has_usual_log) {
    return wrong_files(survey.root, what + ", so parts of it are missing",
                       "put them back, or, if a majority of the cluster works without this member, start it "
                       "with an empty data directory; otherwise " +
                           run_salvage(survey));
  }
  return wrong_files(
      survey.log, "contains a log, but " + survey.root + " belongs to no member",
      "check --data-dir, and that its disk is mounted; if it is lost, move the log away, as it "
      "may have writes that no backup has");
}

Refusal later_format(std::string file) {
  return wrong_files(std::move(file), "has a format that this version does not support",
                     "the data directory was not changed");
}

Refusal bad_identity(const Survey& survey) {
  if (survey.parts.identity.content == Content::kOfLaterRelease) return later_format(identity_file(survey));
  const auto& copy = survey.copy_of_identity;
  return wrong_files(identity_file(survey),
                     "is damaged: it names no cluster and member; the data directory was not changed",
                     copy ? "replace this file with a copy of " + raft::shell_word(*copy)
                          : "see DAMAGED DATA in kvd-recovery(7); first " + run_salvage(survey));
}

/// Whether a restore without --wal-dir seems to have put the log into the data directory.
bool has_restored_log(const Survey& survey) {
  return survey.log != survey.usual_log && survey.has_usual_log && !survey.last_separate_log;
}

/// Whether the directory of the log has no log, or only a copy of the restored one, which may be incomplete.
bool can_take_restored_log(const raft::MemberParts& parts) {
  if (parts.log_lineage.is_valid()) return parts.log_lineage.value == parts.state_lineage.value;
  return parts.log_lineage.content == Content::kMissing && parts.owner.content == Content::kMissing &&
         !parts.has_log && !parts.has_rest_of_log;
}

Refusal other_log(const Survey& survey) {
  const std::string what = "is the log of another member or cluster than " + survey.root;
  if (survey.log == survey.usual_log) {
    return wrong_files(survey.log, what + ", as its file owner differs from " + identity_file(survey),
                       "put back the part that was replaced, or check --wal-dir");
  }
  return wrong_files(
      survey.log, what,
      "check --wal-dir" + (has_restored_log(survey) ? ", and keep that log if its member still needs it; "
                                                      "after a restore without --wal-dir, replace it by " +
                                                          survey.usual_log
                                                    : ""));
}

Refusal unknown_log(const Survey& survey) {
  // With only `owner` copied, a log without a lineage would be refused again, as one with another history.
  const bool lacks_lineage =
      survey.parts.state_lineage.is_valid() && survey.parts.log_lineage.content == Content::kMissing;
  return wrong_files(survey.log,
                     "has no valid file named owner, and the log of this member was last in " +
                         survey.last_separate_log.value_or(survey.usual_log),
                     "check --wal-dir; only if you have moved that log here, copy " + identity_file(survey) +
                         " to " + survey.log + "/" + raft::kOwnerFile +
                         (lacks_lineage ? ", and delete " + survey.home + "/snap/.lineage" : ""));
}

std::string check_earlier_place(const Survey& survey) {
  const auto& earlier = survey.own_log_elsewhere;
  return earlier ? "first check --wal-dir, as the log of this member was last in " + *earlier + "; " : "";
}

Refusal other_history(const Survey& survey) {
  // A repair would replace a log that another copy of the member may need.
  const std::string remedy = survey.has_log_elsewhere
                                 ? check_earlier_place(survey) + "use that one"
                                 : "put back the part that was replaced; " + remedy_for_damage(survey, true);
  return lost_data(survey.log,
                   "this log and the database in " + survey.root +
                       " do not belong together: one is an outdated copy, or has another history",
                   remedy);
}

Refusal lost_log(const Survey& survey) {
  // What is left of a log may have writes that the database lacks.
  if (survey.damage_of_log)
    return {.fault = *survey.damage_of_log, .remedy = remedy_for_damage(survey, true)};
  const std::string what = "contains no Raft log, but " + survey.root + " belongs to a member that had one" +
                           (survey.last_separate_log ? " in " + *survey.last_separate_log : "");
  if (survey.nested_log)
    return lost_data(survey.log, what, "there is one in " + *survey.nested_log + "; move its contents up");
  return lost_data(
      survey.log, what,
      "check --wal-dir, and that its disk is mounted; if the log is lost and a majority works without this "
      "member, empty the data directory, and with --replace-lost-members=false also run kvctl member "
      "replace; " +
          (has_restored_log(survey)
               ? "after a restore without --wal-dir, move the contents of " + survey.usual_log + " here; "
               : "") +
          "otherwise " + run_salvage(survey));
}

Refusal unknown_order(const Survey& survey) {
  const raft::Error& error = survey.pending.error();
  const bool is_damaged = error.code == raft::ErrorCode::kCorruption;
  return {.fault = error,
          .remedy = is_damaged ? "see DAMAGED DATA in kvd-recovery(7); first " + run_salvage(survey)
                               : "the data directory was not changed"};
}

}  // namespace

Verdict judge(const Survey& survey) {
  if (auto refusal = judge_options(survey)) return std::move(*refusal);
  if (!survey.pending) return unknown_order(survey);
  if (*survey.pending) return **survey.pending;
  if (survey.is_moving || survey.has_etcd_database) return ResumeMove();
  if (auto refusal = judge_layout(survey)) return std::move(*refusal);
  if (survey.is_restored_elsewhere && !survey.is_mixed && survey.parts.identity.is_valid() &&
      survey.parts.state_lineage.is_valid() && can_take_restored_log(survey.parts))
    return MoveRestoredLog();
  if (auto refusal = judge_parts(survey)) return std::move(*refusal);
  return MayStart();
}

std::optional<Refusal> judge_options(const Survey& survey) {
  if (survey.has_only_log_of_etcd) {
    return wrong_files(survey.log, "contains files of etcd, but " + survey.root + " has no member",
                       "check --data-dir and --wal-dir; to start without data, use an empty --wal-dir");
  }
  if (survey.is_of_etcd && !survey.is_moving) return data_of_etcd(survey);
  if (survey.is_swapped) {
    return wrong_files(survey.log, "is the data directory of a member, not a log",
                       "check whether --data-dir and --wal-dir are swapped");
  }
  return std::nullopt;
}

std::optional<Refusal> judge_layout(const Survey& survey) {
  if (survey.parts.identity.content == Content::kMissing) {
    if (survey.unfinished_restore) {
      return wrong_files(
          survey.root, "a restore to this directory is still running or was interrupted",
          "run kvsnap restore again, or, to start without its data, delete " + *survey.unfinished_restore);
    }
    if (survey.is_of_etcd) return data_of_etcd(survey);
    if (survey.has_usual_log || raft::find_fault(survey.parts)) return no_identity(survey);
    if (survey.has_only_placeholders) return only_placeholders(survey);
    if (survey.is_too_deep && !survey.is_moving)
      return wrong_files(survey.member + "/member", "has data one level too deep", "move its contents up");
  }
  if (survey.copied_backup) {
    return wrong_files(*survey.copied_backup,
                       "was copied into the database directory, which does not restore it",
                       "move it away; to restore it, also move " + survey.member + and_separate_log(survey) +
                           " away, and run kvsnap restore");
  }
  return std::nullopt;
}

std::optional<Refusal> judge_parts(const Survey& survey) {
  if (survey.is_mixed) {
    return wrong_files(survey.member,
                       "has a restored member that was copied over an older one, so their files are mixed",
                       "move this folder" + and_separate_log(survey) + " away, and copy or restore again");
  }
  const auto fault = raft::find_fault(survey.parts);
  return fault ? std::optional(explain(*fault, survey)) : std::nullopt;
}

Refusal explain(PartFault fault, const Survey& survey) {
  switch (fault) {
    case PartFault::kNoIdentity:
      return no_identity(survey);
    case PartFault::kBadIdentity:
      return bad_identity(survey);
    case PartFault::kLaterFormat:
      return later_format(survey.parts.state_lineage.content == Content::kOfLaterRelease ? survey.home
                                                                                         : survey.log);
    case PartFault::kOtherLog:
      return other_log(survey);
    case PartFault::kUnknownLog:
      return unknown_log(survey);
    case PartFault::kDamagedOwner:
      return wrong_files(survey.log + "/" + raft::kOwnerFile, "is damaged: it names no cluster and member",
                         "if this is the member's own log, delete this file, and start the member again");
    case PartFault::kOtherHistory:
      return other_history(survey);
    case PartFault::kGap:
      return lost_data(survey.log, raft::describe_gap(*survey.parts.opened), remedy_for_damage(survey, true));
    case PartFault::kLogLost:
      break;
  }
  return lost_log(survey);
}

std::string remedy_for_damage(const Survey& survey, bool is_in_log) {
  return check_earlier_place(survey) +
         (is_in_log ? "" : "if the database was moved or replaced, put it back; ") +
         "if a majority of the cluster works without this member, start it with an empty data directory" +
         (survey.has_separate_log ? " and an empty --wal-dir" : "") + "; otherwise " + run_salvage(survey);
}

}  // namespace kv
