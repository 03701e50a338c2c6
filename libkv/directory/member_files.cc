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
  RETURN_IF_ERROR(check_log_owner(owner));  // first, so that nobody is told to repair a foreign log
  RETURN_IF_ERROR(MemberDirectory::check_log(owner));
  return check_log_place(owner);
}

raft::Result<Identity> MemberFiles::owner_of(const std::string& log) const {
  return raft::decode_identity(owner_file(log), directory_.read(owner_file(log)).value_or(""));
}

raft::Result<void> MemberFiles::check_log_place(const Identity& owner) const {
  if (owner_of(log())) return {};
  const auto last = files().is_file_system() ? directory_.recorded_log() : std::nullopt;
  const std::string own = last && owner_of(*last).value_or(Identity()) == owner ? *last : usual_log();
  if (layout::real_path(own) == layout::real_path(log()) || !owner_of(own)) return {};
  return raft::fail(raft::ErrorCode::kMismatch, log(),
                    "is not the log of this member, which is " + own + "; check --wal-dir");
}

std::optional<std::string> MemberFiles::copy_of_identity() const {
  if (!files().is_file_system()) return std::nullopt;
  const std::string last = directory_.recorded_log().value_or(usual_log());
  return owner_of(last) ? std::optional(owner_file(last)) : std::nullopt;
}

bool MemberFiles::was_recovered() const {
  return files().exists(directory_.recovery_file()) || files().exists(directory_.last_recovery_file());
}

raft::Error MemberFiles::explain(Fault fault) const {
  const std::string& root = directory_.root();
  if (fault == Fault::kOtherLog && log() == usual_log()) {
    return {raft::ErrorCode::kMismatch, log(),
            "is the log of another member or cluster than " + root + ", as its file owner differs from " +
                directory_.identity_file() + "; put back the part that was replaced, or check --wal-dir"};
  }
  if (fault == Fault::kOtherLog) {
    const std::string restored = files().exists(usual_log())
                                     ? "; after a restore without --wal-dir, replace it by " + usual_log()
                                     : "";
    return {raft::ErrorCode::kMismatch, log(),
            "is the log of another member or cluster than " + root + "; check --wal-dir" + restored};
  }
  if (fault == Fault::kLogLost) {
    // What is left of a log may have writes that the database lacks.
    const auto rest =
        raft::ReadOnlyDatabase::open(files().env(), log(), raft::LogRecoveryMode::kTolerateTornTail);
    if (!rest && rest.error().code == raft::ErrorCode::kCorruption) return rest.error();
    const std::string place = files().is_file_system() ? read("wal-dir").value_or("") : "";
    const std::size_t line = place.find('\n') + 1;
    const std::string last = line == 0 ? "" : " in " + place.substr(line, place.size() - line - 1);
    const bool is_at_usual_place =
        directory_.has_separate_log() && last.empty() && files().exists(usual_log());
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
                " belongs to no member; check that its disk is mounted; if it is lost, delete the log too"};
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
