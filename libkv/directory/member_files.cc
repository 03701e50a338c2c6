#include "libkv/directory/member_files.h"

#include <algorithm>
#include <cstddef>
#include <filesystem>

#include "libkv/directory/layout.h"
#include "libkv/directory/unfinished_restore.h"
#include "libraft/base/units.h"
#include "libraft/disk/read_only.h"
#include "libraft/disk/repair.h"

namespace kv {
namespace {

raft::Result<void> as_result(const std::optional<Refusal>& refusal) {
  return refusal ? raft::fail(refusal->error()) : raft::Result<void>();
}

std::optional<raft::Error> damage_of_log(leveldb::Env& env, const std::string& log) {
  const auto rest = raft::ReadOnlyDatabase::open(env, log, raft::LogRecoveryMode::kTolerateTornTail);
  if (rest || rest.error().code != raft::ErrorCode::kCorruption) return std::nullopt;
  return rest.error();
}

bool is_named_like_backup(const std::filesystem::path& path) {
  return path.filename() == "db" || path.extension() == ".db" || path.extension() == ".snap";
}

}  // namespace

DataDirectory MemberFiles::with_usual_log() const {
  return {directory_.root(), "", directory_.disk_};
}

raft::Result<void> MemberFiles::begin_first_start() const {
  RETURN_IF_ERROR(prepare());
  RETURN_IF_ERROR(files().remove(directory_.last_start_file()));
  return MemberDirectory::begin_first_start();
}

/// An older version may have completed the start, without removing the file.
bool MemberFiles::is_first_start() const {
  return MemberDirectory::is_first_start() && !has("last-start");
}

raft::Result<raft::MemberParts> MemberFiles::parts() const {
  ASSIGN_OR_RETURN(Survey found, survey());
  return std::move(found.parts);
}

raft::Result<void> MemberFiles::check_usable() const {
  ASSIGN_OR_RETURN(const Survey found, survey());
  return as_result(judge_layout(found));
}

raft::Result<void> MemberFiles::check_log(const Identity& owner,
                                          const std::optional<raft::OpenedParts>& opened) const {
  ASSIGN_OR_RETURN(Survey found, survey(owner));
  found.parts.opened = opened;
  return as_result(judge_parts(found));
}

raft::Result<Survey> MemberFiles::survey(const std::optional<Identity>& owner) const {
  const DataDirectory usual = with_usual_log();
  Survey found{.pending = pending_procedure(),
               .is_moving = directory_.is_moving(),
               .has_usual_log = usual.has_log(),
               .root = directory_.root(),
               .member = directory_.member(),
               .home = directory_.home(),
               .log = log(),
               .usual_log = usual.log(),
               .has_separate_log = directory_.has_separate_log()};
  ASSIGN_OR_RETURN(found.parts, read_parts(owner));
  if (!found.parts.has_log && found.parts.identity.content != raft::Content::kMissing)
    found.damage_of_log = damage_of_log(files().env(), found.log);
  found.parts.has_rest_of_log = found.damage_of_log.has_value();
  if (!files().has_links()) return found;  // no operator moves the files in the Env of a program
  RETURN_IF_ERROR(survey_log_places(found));
  RETURN_IF_ERROR(survey_misplaced_files(found));
  return found;
}

raft::Result<void> MemberFiles::survey_log_places(Survey& survey) const {
  ASSIGN_OR_RETURN(const auto record, read("wal-dir"));
  const std::string text = record.value_or("");
  if (const std::size_t line = text.find('\n') + 1; line != 0)
    survey.last_separate_log = text.substr(line, text.size() - line - 1);
  const std::string last = survey.last_separate_log.value_or(survey.usual_log);
  // The releases before fead8ac recorded neither the owner nor the place.
  bool is_known = survey.last_separate_log || !directory_.is_flat();
  if (!is_known) {
    ASSIGN_OR_RETURN(const auto owner, owner_of(last));
    is_known = owner.has_value();
  }
  survey.parts.log_was_elsewhere = is_known && files().real_path(last) != files().real_path(survey.log);
  ASSIGN_OR_RETURN(const auto recorded, directory_.recorded_log());
  if (survey.parts.log_was_elsewhere && (recorded || !survey.last_separate_log))
    survey.own_log_elsewhere = last;
  // These are only hints in a refusal, so a place that cannot be read is left out.
  const std::string own = recorded.value_or(survey.usual_log);
  if (const auto owner = owner_of(own); owner && *owner) survey.copy_of_identity = owner_file(own);
  survey.has_log_elsewhere = survey.own_log_elsewhere && raft::database_exists(files().env(), last);
  if (survey.parts.has_log || survey.parts.has_rest_of_log) return {};
  ASSIGN_OR_RETURN(const raft::Paths paths, files().list_if_exists(survey.log));
  for (const auto& path : paths) {
    if (path.has_extension()) continue;  // logs that were set aside have a dot in their names
    if (const auto owner = owner_of(path); owner && *owner == survey.parts.identity.value)
      survey.nested_log = path;
  }
  return {};
}

raft::Result<void> MemberFiles::survey_misplaced_files(Survey& survey) const {
  using enum DataDirectory::State;
  const bool is_flat = directory_.is_flat();
  const DataDirectory::State state = directory_.state();
  survey.is_of_etcd = state == kOfEtcd;
  survey.has_etcd_database = directory_.has_etcd_database();
  survey.is_mixed = has("last-start") && files().exists(survey.home + layout::kRestored);
  ASSIGN_OR_RETURN(const raft::Paths in_home, is_flat ? raft::Paths() : files().list_if_exists(survey.home));
  for (const auto& path : in_home) {
    if (is_named_like_backup(path)) survey.copied_backup = path;
  }
  if (survey.parts.identity.content != raft::Content::kMissing) return {};
  survey.unfinished_restore = find_unfinished_restore(files(), survey.root);
  survey.has_only_placeholders = directory_.has_only_placeholders(survey.member);
  survey.has_ignored_identity = files().exists(survey.root + "/identity.ignored");
  survey.is_too_deep = !is_flat && files().exists(survey.member + "/member" + layout::kDatabase);
  if (!survey.has_separate_log || state != kEmpty) return {};
  const DataDirectory::State of_log = DataDirectory(survey.log, "", directory_.disk_).state();
  survey.is_swapped = of_log == kInUse;
  // A member that was replaced keeps its folder, and begins again beside the log that it had in etcd.
  if (is_flat || survey.parts.has_log || files().exists(survey.member)) return {};
  ASSIGN_OR_RETURN(const raft::Paths of_etcd, layout::etcd_log_files(files(), survey.log));
  survey.has_only_log_of_etcd = of_log == kOfEtcd || !of_etcd.empty();
  return {};
}

raft::Result<std::optional<Identity>> MemberFiles::owner_of(const std::string& log) const {
  ASSIGN_OR_RETURN(const auto owner, read_identity_at(owner_file(log)));
  return owner.is_valid() ? std::optional(owner.value) : std::nullopt;
}

raft::Result<std::vector<std::string>> MemberFiles::own_logs() const {
  ASSIGN_OR_RETURN(const auto self, read_identity_at(directory_.identity_file()));
  ASSIGN_OR_RETURN(const auto owner, owner_of(log()));
  std::vector<std::string> logs;
  if (!self.is_valid() || !owner || owner->member == self.value.member) logs.push_back(log());
  if (!self.is_valid() || !files().has_links()) return logs;
  ASSIGN_OR_RETURN(const auto recorded, directory_.recorded_log());
  for (const std::string& other : {with_usual_log().log(), recorded.value_or(log())}) {
    const auto is_listed = [&](const std::string& one) {
      return files().real_path(one) == files().real_path(other);
    };
    ASSIGN_OR_RETURN(const auto of_other, owner_of(other));
    if (of_other == self.value && std::ranges::none_of(logs, is_listed)) logs.push_back(other);
  }
  return logs;
}

raft::Result<void> MemberFiles::begin_restore(const Identity& owner) const {
  RETURN_IF_ERROR(claim(owner));
  RETURN_IF_ERROR(directory_.lock_out_etcd());
  return files().write(directory_.home() + layout::kRestored, "");
}

raft::Result<void> MemberFiles::end_restore(const Identity& owner, std::uint64_t id, raft::Index last) const {
  RETURN_IF_ERROR(directory_.record_log(owner));
  // Another restore of this backup can have the same IDs, but its log must not continue this one.
  return record_start(id, last);
}

raft::Result<bool> MemberFiles::was_recovered_from(std::uint64_t cluster) const {
  // Older releases did not renew the owner in a recovery, and a start empties its record.
  if (directory_.is_flat() && files().exists(directory_.last_recovery_file())) return true;
  ASSIGN_OR_RETURN(const auto pending, pending_procedure());
  return pending && pending->kind == raft::Procedure::Kind::kRecovery && pending->owner.cluster == cluster;
}

std::string MemberFiles::explain_owner(const Identity& found, const Identity& owner) const {
  const auto describe = [](const Identity& one) {
    return "member " + raft::format_hex(one.member) + " of cluster " + raft::format_hex(one.cluster);
  };
  return "belongs to " + describe(found) + ", but this is " + describe(owner) +
         "; use another --data-dir, or the --initial-cluster and --initial-cluster-token that it "
         "was created with";
}

}  // namespace kv
