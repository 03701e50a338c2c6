#include "libkv/directory/member_files.h"

#include <algorithm>
#include <cstddef>
#include <filesystem>

#include "libkv/directory/layout.h"
#include "libkv/directory/link_tree.h"
#include "libkv/directory/restored_log.h"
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

/// Renames the log with `suffix`. That is not possible for a mount point or a link, in a parent that the
/// member cannot write, or if etcd's log shares the directory. The files then move to a subdirectory instead.
raft::Result<void> set_log_aside(raft::FileSystem& files, std::string log, const std::string& suffix) {
  if (!files.exists(log, true)) return {};
  log.resize(log.find_last_not_of('/') + 1);
  ASSIGN_OR_RETURN(const raft::Paths paths, files.list(log));
  const bool is_shared =
      std::ranges::any_of(paths, [](const auto& path) { return path.extension() == ".wal"; });
  if (!is_shared && !files.is_elsewhere(log) && files.rename(log, log + suffix)) return {};
  return move_log_files(files, log, log + "/wal" + suffix);
}

}  // namespace

raft::Result<void> MemberFiles::prepare() const {
  RETURN_IF_ERROR(check_usable());
  RETURN_IF_ERROR(layout::create_private(files(), directory_.root(), raft::Owner::kCaller));
  const std::string home = directory_.home();
  if (home.starts_with(directory_.member() + "/"))
    RETURN_IF_ERROR(layout::create_private(files(), directory_.member()));
  return layout::create_private(files(), home);
}

raft::Result<void> MemberFiles::begin_first_start() const {
  RETURN_IF_ERROR(prepare());
  RETURN_IF_ERROR(files().remove(directory_.last_start_file()));
  return MemberDirectory::begin_first_start();
}

/// An older version may have completed the start, without removing the file.
bool MemberFiles::is_first_start() const {
  return MemberDirectory::is_first_start() && !has(kLastStartFile);
}

raft::Result<void> MemberFiles::end_first_start() const {
  RETURN_IF_ERROR(files().remove(path(kRestoredFile)));
  return MemberDirectory::end_first_start();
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
  Survey found{.pending = pending_procedure(),
               .is_moving = directory_.is_moving(),
               .has_usual_log = raft::database_exists(files().env(), directory_.usual_log()),
               .root = directory_.root(),
               .member = directory_.member(),
               .home = directory_.home(),
               .log = log(),
               .usual_log = directory_.usual_log(),
               .has_separate_log = directory_.has_separate_log()};
  ASSIGN_OR_RETURN(found.parts, read_parts(owner));
  if (!found.parts.has_log && found.parts.identity.content != raft::Content::kMissing)
    found.damage_of_log = damage_of_log(files().env(), found.log);
  found.parts.has_rest_of_log = found.damage_of_log.has_value();
  if (!files().has_links()) return found;  // no operator moves the files in the Env of a program
  RETURN_IF_ERROR(survey_log_places(found));
  if (found.has_separate_log) {
    ASSIGN_OR_RETURN(found.is_restored_elsewhere, is_restored_elsewhere(*this));
  }
  RETURN_IF_ERROR(layout::survey_misplaced_files(directory_, found));
  return found;
}

raft::Result<void> MemberFiles::survey_log_places(Survey& survey) const {
  ASSIGN_OR_RETURN(const auto record, read(kLogPlaceFile));
  const std::string text = record.value_or("");
  if (const std::size_t line = text.find('\n') + 1; line != 0)
    survey.last_separate_log = text.substr(line, text.size() - line - 1);
  const std::string last = survey.last_separate_log.value_or(survey.usual_log);
  ASSIGN_OR_RETURN(const bool is_unknown, layout::accepts_log_anywhere(directory_, survey));
  survey.parts.log_was_elsewhere = !is_unknown && files().real_path(last) != files().real_path(survey.log);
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

raft::Result<void> MemberFiles::record_log_and_place(const Identity& owner) const {
  RETURN_IF_ERROR(record_log(owner));
  const std::string real = files().real_path(log());
  const bool is_inside = real == files().real_path(directory_.usual_log());
  const std::string place = is_inside ? "" : files().real_path(directory_.root()) + "\n" + real + "\n";
  ASSIGN_OR_RETURN(const auto text, read(kLogPlaceFile));
  return text.value_or("") == place ? raft::Result<void>() : write(kLogPlaceFile, place);
}

raft::Result<void> MemberFiles::set_aside_if_ordered() const {
  ASSIGN_OR_RETURN(const auto pending, pending_procedure());
  if (!pending || pending->kind != raft::Procedure::Kind::kSetAside) return {};
  // Without an identity file, a start would take the marker and the placeholders for signs of lost data.
  RETURN_IF_ERROR(files().remove(directory_.member() + layout::kMigrating));
  RETURN_IF_ERROR(directory_.remove_placeholders());
  ASSIGN_OR_RETURN(const std::vector<std::string> logs, own_logs());
  for (const std::string& own : logs) RETURN_IF_ERROR(set_log_aside(files(), own, pending->aside));
  return set_aside({state()}, pending->aside);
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
  for (const std::string& other : {directory_.usual_log(), recorded.value_or(log())}) {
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
  return write(kRestoredFile, "");
}

raft::Result<void> MemberFiles::end_restore(const Identity& owner, std::uint64_t id, raft::Index last) const {
  RETURN_IF_ERROR(record_log_and_place(owner));
  // Another restore of this backup can have the same IDs. The lineage keeps its log from being used here.
  return record_start(id, last);
}

bool MemberFiles::is_restored() const {
  return has(kRestoredFile);
}

raft::Result<bool> MemberFiles::was_recovered_from(std::uint64_t cluster) const {
  if (layout::has_older_recovery(directory_)) return true;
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

/// Defined here, because the survey decides whether the recorded log is still that of the member.
DataDirectory DataDirectory::find(const std::string& root) {
  const DataDirectory plain(root);
  // If `root` is the home or the folder `member` of a data directory, that whole directory is meant.
  const std::string real = plain.files().real_path(root);
  for (const std::string_view home : {layout::kDatabase, layout::kSecondHome}) {
    if (real.ends_with(home) && plain.identity() && !plain.has_log())
      return find(real.substr(0, real.size() - home.size()));
  }
  if (plain.member() == root && !plain.has_log() && real.ends_with("/member"))
    return find(std::filesystem::path(real).parent_path());
  const auto log = plain.recorded_log();
  if (!log || !*log) return root;  // the survey of the result reports a record that cannot be read
  const DataDirectory recorded(root, **log);
  const auto owner = recorded.identity();
  if (!owner) return recorded.has_log() ? recorded : plain;
  // The recorded log may be damaged or not mounted. It still counts if it is the only one, and not foreign.
  const MemberFiles member(recorded);
  const bool is_own_rest = !plain.has_log() && member.check_log_owner(*owner);
  return member.check_log(*owner, std::nullopt) || is_own_rest ? recorded : plain;
}

}  // namespace kv
