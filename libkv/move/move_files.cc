// The files of a move from etcd in a data directory, and the way back.
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>

#include "libkv/directory/names.h"
#include "libkv/etcd/format.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/move/move.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/escape.h"
#include "libraft/base/system_error.h"
#include "libraft/base/units.h"
#include "libraft/core/describe.h"
#include "libraft/directory/file_system.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/member_env.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/log/log_store.h"

namespace kv::move {
namespace {

constexpr std::string_view kWayBackBegins = "To go back to etcd";
constexpr std::string_view kRevisionBegins = "up to revision ";
constexpr std::string_view kUsersBegin = "Users and roles have the revision ";
constexpr std::string_view kKeptName = "member.of-etcd-";
/// For the first files of the log and of the state, and what a start writes.
constexpr std::uint64_t kStartBytes = 32U << 20U;

/// `how` is an operation of flock().
raft::Result<std::shared_ptr<void>> lock_order(const DataDirectory& directory, int how) {
  raft::Descriptor lock(::open(directory.move_file().c_str(), O_RDWR | O_CLOEXEC));
  if (!lock || ::flock(*lock, how) == 0 || errno != EWOULDBLOCK)
    return std::make_shared<raft::Descriptor>(std::move(lock));
  return raft::fail(raft::ErrorCode::kUnavailable, directory.root(),
                    "is in use by a running kvd; stop it first");
}

raft::Result<void> check_space(const std::string& path, std::uint64_t data) {
  const auto space = raft::disk_space(path, {});
  const std::uint64_t to_run = raft::budget::reserve({.root_tables = data}) + kStartBytes;
  if (!space || space->free >= data + to_run) return {};
  return raft::fail(raft::ErrorCode::kLimit, path,
                    "needs " + raft::format_bytes(data) + " for a copy of etcd's data and " +
                        raft::format_bytes(to_run) + " to accept writes, but only " +
                        raft::format_bytes(space->free) + " are free");
}

std::string describe_way_back(const std::string& data_dir) {
  std::error_code ignored;
  return std::string(kWayBackBegins) +
         " before clients have written to kvd, stop kvd on all machines and run:\n"
         "  kvd move --back --data-dir " +
         raft::shell_word(std::filesystem::absolute(data_dir, ignored).string()) +
         "\nTo go back later, see MIGRATION FROM ETCD in kvd(8).\n";
}

/// Returns the description of the last conversion.
raft::Result<std::optional<std::string>> read_move_record(const DataDirectory& directory) {
  ASSIGN_OR_RETURN(auto text, directory.files().read(directory.move_file()));
  if (text && !text->empty()) return text;
  return directory.files().read(directory.home() + "/" + kMoveRecordFile);
}

/// Returns the directory with etcd's files that the description names; empty if there is none.
raft::Result<std::string> kept_directory(const DataDirectory& directory) {
  ASSIGN_OR_RETURN(const auto record, read_move_record(directory));
  const std::string text = record.value_or("");
  const std::size_t at = text.rfind(kKeptName);
  if (at == std::string::npos) return "";
  const std::string name =
      "/" + text.substr(at, text.find_first_not_of("0123456789", at + kKeptName.size()) - at);
  std::error_code ignored;
  return (std::filesystem::exists(directory.member() + name, ignored) ? directory.member()
                                                                      : directory.root()) +
         name;
}

/// Returns how the data of kvd differs from what was converted here, or an empty string. Entries that are not
/// known to be committed count, because they may have been acknowledged. Changes nothing.
raft::Result<std::string> find_later_writes(const DataDirectory& directory, const std::string& record) {
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  const auto disk = raft::make_posix_env({});
  raft::OverlayEnv files(disk.get(), raft::OverlayWork::kRun);
  ASSIGN_OR_RETURN(const CompleteState state,
                   open_complete_state({.env = &files,
                                        .paths = {.states = directory.states(), .log = directory.log()},
                                        .cluster_id = identity.cluster,
                                        .self = raft::NodeId(identity.member),
                                        .uncommitted = true}));
  if (state.machine->members().empty()) return "";  // it has not received a snapshot yet
  std::int64_t converted = 0;
  if (const std::size_t at = record.find(kRevisionBegins); at != std::string::npos)
    std::from_chars(record.data() + at + kRevisionBegins.size(), record.data() + record.size(), converted);
  // A lower revision proves nothing: each member that etcdutl had restored has made a jump of its own.
  if (const std::int64_t revision = state.machine->view().revision(); revision != converted)
    return "kvd has the revision " + std::to_string(revision) + ", but etcd's files end at " +
           std::to_string(converted);
  const bool has_other_users =
      record.contains(kUsersBegin) && !record.contains(describe_users(*state.machine->auth()));
  return has_other_users ? "users, roles or authentication have changed since the move" : "";
}

raft::Result<void> check_no_later_writes(const DataDirectory& directory) {
  if (!directory.is_in_use() || directory.is_moving()) return {};
  ASSIGN_OR_RETURN(const auto record, read_move_record(directory));
  const auto writes = find_later_writes(directory, record.value_or(""));
  if (writes && writes->empty()) return {};
  return raft::fail(
      raft::ErrorCode::kMismatch, directory.root(),
      (writes ? *writes : "may have writes that etcd's files lack: " + writes.error().text()) +
          "; nothing was changed; to keep the writes, start kvd again, and go back with a snapshot "
          "(Rollback in moving-from-etcd.md); to lose them, add --discard-writes");
}

}  // namespace

std::string describe_users(const AuthTable& auth) {
  return std::string(kUsersBegin) + std::to_string(auth.revision()) + ", and authentication is " +
         (auth.enabled() ? "enabled" : "disabled") + ".\n";
}

MoveFiles::MoveFiles(const DataDirectory& data)
    : directory(data),
      etcd_states(data.member() + "/snap"),
      etcd_log(has_etcd_log(data.log()) ? data.log() : data.member() + "/wal") {}

std::string MoveFiles::converted() const {
  return directory.home() + "/" + kConvertedFolder;
}

std::string MoveFiles::record() const {
  return directory.home() + "/" + kMoveRecordFile;
}

raft::Result<std::shared_ptr<void>> lock_move(const std::string& root) {
  raft::Descriptor lock(::open(root.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!lock)
    return raft::fail(errno == ENOENT ? raft::ErrorCode::kNotFound : raft::ErrorCode::kIo, root,
                      std::strerror(errno), raft::cause_of(errno));
  ::flock(*lock, LOCK_EX);  // some network file systems cannot lock directories
  return std::make_shared<raft::Descriptor>(std::move(lock));
}

raft::Result<void> remove_converted(const MoveFiles& files) {
  std::error_code error;
  std::filesystem::remove_all(files.converted(), error);
  if (error)
    return raft::fail(raft::ErrorCode::kIo, files.converted(), error.message(), raft::cause_of(error));
  if (files.directory.has_etcd_database())
    ::rmdir(files.directory.home().c_str());  // if nothing else is in it
  return {};
}

raft::Result<std::shared_ptr<void>> lock_waiting(const DataDirectory& directory) {
  return lock_order(directory, LOCK_SH);
}

raft::Result<void> check_etcd_files(const MoveFiles& files) {
  if (!has_etcd_log(files.etcd_log))
    return raft::fail(raft::ErrorCode::kNotFound, files.etcd_log, "contains no log of etcd; check --wal-dir");
  std::error_code error;
  const std::uint64_t bytes = std::filesystem::file_size(files.etcd_states + "/db", error);
  RETURN_IF_ERROR(check_space(files.directory.top(), error ? 0 : bytes));
  return check_space(files.directory.log(), 0);
}

std::string describe_conversion(const MoveFiles& files, const EtcdMember& etcd, const Converted& converted) {
  const std::size_t voters = etcd.voters.size();
  return "Converted member " + raft::describe(raft::NodeId(etcd.id)) + " of etcd, " +
         std::string(kRevisionBegins) + std::to_string(converted.revision) + ".\n" + converted.users +
         "At revision " + std::to_string(converted.stored_revision) +
         ", etcd's database and its copy both have the hash " + std::to_string(converted.hash) + ".\n" +
         "etcd's files are kept in " + files.directory.etcd_data_renaming().second + ".\n" +
         (voters > 1 ? "kvd serves clients once it runs in place of " + std::to_string(voters / 2 + 1) +
                           " of the " + std::to_string(voters) + " members.\n"
                     : "") +
         describe_way_back(files.directory.root());
}

raft::Result<std::optional<std::string>> describe_conversion(const DataDirectory& directory) {
  if (directory.has_etcd_database()) return std::nullopt;
  ASSIGN_OR_RETURN(const auto text, read_move_record(directory));
  // Older versions have recorded a command that deletes files.
  return text && !text->empty()
             ? text->substr(0, text->find(kWayBackBegins)) + describe_way_back(directory.root())
             : std::optional<std::string>();
}

/// An etcd that was started by mistake, and has no keys, does not count.
raft::Result<void> check_etcd_has_not_served(const DataDirectory& directory) {
  if (!directory.has_etcd_database() || !directory.files().has_file(directory.identity_file())) return {};
  const auto has_served = [&] {
    return raft::fail(raft::ErrorCode::kMismatch, directory.root(),
                      "etcd has run here after kvd, so the data of kvd may be outdated; to take over that of "
                      "etcd, run kvd move with the same options; to start with that of kvd, move " +
                          directory.etcd_data_renaming().first + " away");
  };
  const auto database = bbolt::open_database(directory.member() + "/snap/db");
  if (!database && database.error().cause != raft::Cause::kOther) return raft::fail(database.error());
  ASSIGN_OR_RETURN(const auto record, read_move_record(directory));
  if (!database || record) return has_served();
  return for_each(*database, etcd::kKeyBucket,
                  [&](std::string_view, std::string_view) -> raft::Result<void> { return has_served(); });
}

raft::Result<void> adopt_state(const MoveFiles& files, raft::Index applied) {
  if (files.directory.is_in_use()) return {};
  const auto env = raft::make_member_env({files.directory.log(), files.directory.top()});
  RETURN_IF_ERROR(raft::open_log_store(
      {.env = env.get(), .path = files.directory.log(), .first_base = {applied, kConvertedTerm}}));
  return raft::rename_durably(files.converted(), files.directory.states());
}

raft::Result<std::string> move_back(const std::string& data_dir, bool discards_writes) {
  ASSIGN_OR_RETURN(const auto lock, lock_move(data_dir));
  const DataDirectory directory = DataDirectory::find(data_dir);
  ASSIGN_OR_RETURN(const auto none_waits, lock_order(directory, LOCK_EX | LOCK_NB));
  std::shared_ptr<void> none_runs;
  if (directory.has_log()) {
    ASSIGN_OR_RETURN(none_runs, directory.lock_log());
  }
  std::string done = "etcd's files are in their place already.\n";
  ASSIGN_OR_RETURN(const std::string kept, kept_directory(directory));
  if (!directory.has_etcd_database()) {
    const auto database = std::ranges::any_of(std::array{"/snap/db", "/db"}, [&](const char* file) {
      return !kept.empty() && bbolt::open_database(kept + file).has_value();
    });
    if (!database) {
      return raft::fail(raft::ErrorCode::kNotFound, kept.empty() ? data_dir : kept,
                        "has no readable data of etcd from before a move; nothing was changed");
    }
    if (!discards_writes) RETURN_IF_ERROR(check_no_later_writes(directory));
    done = "etcd's files are back in their place.\n";
  }
  RETURN_IF_ERROR(directory.let_etcd_in(kept));
  if (directory.is_moving()) {
    std::error_code ignored;
    std::filesystem::remove_all(directory.home() + "/" + kConvertedFolder, ignored);
    RETURN_IF_ERROR(raft::rename_durably(directory.move_file(), directory.home() + "/" + kMoveRecordFile));
  }
  if (directory.is_in_use())
    done += "The data of kvd stays in " + directory.home() +
            ", where kvsnap can read it. Save it before another kvd move, which sets it aside.\n";
  return done + "Next, start etcd. kvd does not start here before another kvd move.\n";
}

}  // namespace kv::move
