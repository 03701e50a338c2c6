#include "libkv/directory/member_files.h"

#include <cstddef>

#include "libkv/directory/layout.h"
#include "libraft/base/units.h"
#include "libraft/disk/read_only.h"
#include "libraft/membership/identity.h"

namespace kv {

std::string MemberFiles::usual_log() const {
  return DataDirectory(directory_.root(), "", directory_.disk_).log();
}

raft::Result<void> MemberFiles::begin_first_start() const {
  RETURN_IF_ERROR(prepare());
  RETURN_IF_ERROR(files().remove(directory_.last_start_file()));
  return MemberDirectory::begin_first_start();
}

/// An older version may have completed the start, without removing the file.
bool MemberFiles::is_first_start() const {
  return MemberDirectory::is_first_start() && !files().exists(directory_.last_start_file());
}

raft::Result<void> MemberFiles::check_log(const Identity& owner) const {
  if (files().is_file_system() && files().exists(directory_.last_start_file()) &&
      files().exists(directory_.home() + layout::kRestored)) {
    return raft::fail(
        raft::ErrorCode::kMismatch, directory_.member(),
        "has a restored member that was copied over an older one, so their files are mixed; move this "
        "folder away, and copy or restore again");
  }
  // These come first, so that nobody is told to repair a foreign log.
  RETURN_IF_ERROR(check_log_owner(owner));
  RETURN_IF_ERROR(check_log_place());
  return MemberDirectory::check_log(owner);
}

std::optional<raft::Error> MemberFiles::damage_of_log() const {
  const auto rest =
      raft::ReadOnlyDatabase::open(files().env(), log(), raft::LogRecoveryMode::kTolerateTornTail);
  if (rest || rest.error().code != raft::ErrorCode::kCorruption) return std::nullopt;
  return rest.error();
}

std::optional<std::string> MemberFiles::last_separate_log() const {
  const std::string place = files().is_file_system() ? read("wal-dir").value_or("") : "";
  const std::size_t line = place.find('\n') + 1;
  return line == 0 ? std::nullopt : std::optional(place.substr(line, place.size() - line - 1));
}

bool MemberFiles::has_usual_log() const {
  return DataDirectory(directory_.root(), "", directory_.disk_).has_log();
}

raft::Result<Identity> MemberFiles::owner_of(const std::string& log) const {
  return raft::decode_identity(owner_file(log), directory_.read(owner_file(log)).value_or(""));
}

std::optional<std::string> MemberFiles::earlier_place_of_log() const {
  const auto separate = last_separate_log();
  // The releases before fead8ac recorded neither the owner nor the place.
  if (!separate && directory_.is_flat() && !owner_of(usual_log())) return std::nullopt;
  const std::string last = separate.value_or(usual_log());
  return layout::real_path(last) == layout::real_path(log()) ? std::nullopt : std::optional(last);
}

std::optional<std::string> MemberFiles::own_log_elsewhere() const {
  return last_separate_log() && !directory_.recorded_log() ? std::nullopt : earlier_place_of_log();
}

raft::Result<void> MemberFiles::check_log_place() const {
  if (owner_of(log()) || is_first_start()) return {};
  const auto last = earlier_place_of_log();
  if (!last || !(has_log() || damage_of_log())) return {};
  return raft::fail(raft::ErrorCode::kMismatch, log(),
                    "has no valid file named owner, and the log of this member was last in " + *last +
                        "; check --wal-dir; only if you have moved that log here, copy " +
                        directory_.identity_file() + " to " + owner_file(log()));
}

std::optional<std::string> MemberFiles::copy_of_identity() const {
  if (!files().is_file_system()) return std::nullopt;
  const std::string last = directory_.recorded_log().value_or(usual_log());
  return owner_of(last) ? std::optional(owner_file(last)) : std::nullopt;
}

bool MemberFiles::was_recovered_from(std::uint64_t cluster) const {
  // Older releases did not renew the owner in a recovery, and a start empties its record.
  if (directory_.is_flat() && files().exists(directory_.last_recovery_file())) return true;
  const std::string copy = "\ncopy before-recovery-" + raft::format_hex(cluster);
  return directory_.read(directory_.recovery_file()).value_or("").contains(copy);
}

raft::Error MemberFiles::explain(Fault fault) const {
  const std::string& root = directory_.root();
  if (fault == Fault::kOtherLog && log() == usual_log()) {
    return {raft::ErrorCode::kMismatch, log(),
            "is the log of another member or cluster than " + root + ", as its file owner differs from " +
                directory_.identity_file() + "; put back the part that was replaced, or check --wal-dir"};
  }
  if (fault == Fault::kOtherLog) {
    const std::string restored = has_usual_log() && !last_separate_log()
                                     ? "; after a restore without --wal-dir, replace it by " + usual_log()
                                     : "";
    return {raft::ErrorCode::kMismatch, log(),
            "is the log of another member or cluster than " + root + "; check --wal-dir" + restored};
  }
  if (fault == Fault::kLogLost) {
    // What is left of a log may have writes that the database lacks.
    if (const auto damage = damage_of_log()) return *damage;
    const auto place = last_separate_log();
    const std::string last = place ? " in " + *place : "";
    const bool is_at_usual_place = directory_.has_separate_log() && !place && has_usual_log();
    const std::string restored =
        is_at_usual_place ? "; after a restore without --wal-dir, move " + usual_log() + " here" : "";
    return {raft::ErrorCode::kCorruption, log(),
            "contains no Raft log, but " + root + " belongs to a member that had one" + last +
                "; check --wal-dir, and that its disk is mounted; if the log is lost and a majority works "
                "without this member, empty the data directory, or run kvctl member replace; otherwise "
                "kvsnap restore can read the database" +
                restored};
  }
  if (directory_.has_separate_log()) {
    return {raft::ErrorCode::kMismatch, log(),
            "contains a log, but " + root +
                " belongs to no member; check --data-dir, and that its disk is mounted; if it is lost, "
                "delete the log too"};
  }
  if (files().exists(state())) {
    const auto copy = copy_of_identity();
    return {raft::ErrorCode::kMismatch, root,
            "contains a log or a state but no identity file; " +
                (copy ? "if only " + directory_.identity_file() + " is lost, replace it with a copy of " +
                            *copy + "; otherwise "
                      : "") +
                "put the missing parts back, or follow DAMAGED DATA in kvd-recovery(7)"};
  }
  return {
      raft::ErrorCode::kMismatch, root,
      "contains a log or a state but no identity file, so parts of it are missing; put them back, or, if a "
      "majority of the cluster works without this member, start it with an empty data directory"};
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
