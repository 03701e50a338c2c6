#include "libkv/member/move.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "libkv/etcd/buckets.h"
#include "libkv/etcd/database_reader.h"
#include "libkv/machine/ids.h"
#include "libkv/member/first_start.h"
#include "libkv/member/last_start.h"
#include "libkv/move/convert.h"
#include "libkv/move/requests.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/escape.h"
#include "libraft/base/units.h"
#include "libraft/core/describe.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"

namespace kv::member {
namespace {

constexpr const char* kConvertedDirectory = "/converted-from-etcd";
constexpr const char* kMoveRecord = "/moved-from-etcd";
constexpr std::string_view kWayBackBegins = "To go back to etcd";
constexpr std::string_view kKeptName = "member.of-etcd-";
/// For the first files of the log and of the state, and what a start writes.
constexpr std::uint64_t kStartBytes = 32U << 20U;
/// How often the files of a running etcd are read, until the result is certain.
constexpr int kLiveReadsMax = 5;

/// The files of a move, in and beside the data directory.
struct MoveFiles {
  explicit MoveFiles(const Config& config)
      : directory(config.directory()),
        converted(config.data_dir + kConvertedDirectory),
        record(config.data_dir + kMoveRecord),
        etcd_states(config.data_dir + "/member/snap"),
        etcd_log(has_etcd_log(directory.log()) ? directory.log() : config.data_dir + "/member/wal") {}

  DataDirectory directory;
  std::string converted;  ///< the state, until it is known whether the cluster starts from it
  std::string record;     ///< the name of DataDirectory::move_file() after the move
  std::string etcd_states;
  std::string etcd_log;
};

/// Waits until no other process orders or converts in this directory, and keeps them from it while the result
/// exists.
raft::Result<std::shared_ptr<void>> lock_move(const std::string& root) {
  const int fd = ::open(root.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0)
    return raft::fail(errno == ENOENT ? raft::ErrorCode::kNotFound : raft::ErrorCode::kIo, root,
                      std::strerror(errno));
  ::flock(fd, LOCK_EX);  // some network file systems cannot lock directories
  return std::shared_ptr<void>(nullptr, [fd](void*) { ::close(fd); });
}

raft::Result<void> remove_converted(const MoveFiles& files) {
  std::error_code error;
  std::filesystem::remove_all(files.converted, error);
  if (error) return raft::fail(raft::ErrorCode::kIo, files.converted, error.message());
  return {};
}

/// Shows that a member is waiting for the others, while the result exists. `how` is an operation of flock().
raft::Result<std::shared_ptr<void>> lock_waiting(const DataDirectory& directory, int how) {
  const int fd = ::open(directory.move_file().c_str(), O_RDWR | O_CLOEXEC);
  std::shared_ptr<void> lock(nullptr, [fd](void*) { ::close(fd); });
  if (fd < 0 || ::flock(fd, how) == 0 || errno != EWOULDBLOCK) return lock;
  return raft::fail(raft::ErrorCode::kUnavailable, directory.root(),
                    "is in use by a running kvd; stop it first");
}

raft::Result<void> check_space(const std::string& path, std::uint64_t data) {
  const auto space = raft::disk_space(path, {});
  if (!space || space->free >= data + space->required + kStartBytes) return {};
  return raft::fail(raft::ErrorCode::kLimit, path,
                    "needs " + raft::format_bytes(data) + " for a copy of etcd's data and " +
                        raft::format_bytes(space->required + kStartBytes) + " to accept writes, but only " +
                        raft::format_bytes(space->free) + " are free");
}

raft::Result<void> check_etcd_files(const MoveFiles& files) {
  if (!has_etcd_log(files.etcd_log))
    return raft::fail(raft::ErrorCode::kNotFound, files.etcd_log, "contains no log of etcd; check --wal-dir");
  std::error_code error;
  const std::uint64_t bytes = std::filesystem::file_size(files.etcd_states + "/db", error);
  RETURN_IF_ERROR(check_space(files.directory.root(), error ? 0 : bytes));
  return check_space(files.directory.log(), 0);
}

/// Returns the initial members of the new cluster, and this one among them.
raft::Result<FoundingFile> members_of(const move::EtcdMember& etcd, const Config& config) {
  const auto self = etcd.voters.find(etcd.id);
  if (self == etcd.voters.end()) {
    return raft::fail(raft::ErrorCode::kMismatch, config.data_dir,
                      "belongs to a learner or a removed member of etcd; move the voters, and then add this "
                      "one as a new member");
  }
  if (!self->second.name.empty()) RETURN_IF_ERROR(check_owner(self->second.name, self->second.urls, config));
  FoundingFile file;
  for (const auto& [id, peer] : etcd.voters) {
    file.members.push_back(
        {.id = raft::NodeId(member_id(peer.urls, kMovedToken)), .peer_urls = raft::sorted(peer.urls)});
    if (id == etcd.id) file.state.self.member = file.members.back().id;
  }
  std::ranges::sort(file.members, {}, &MemberInfo::id);
  return file;
}

/// Finds what the conversion would refuse. etcd changes its files while they are read, so an error only
/// counts if it comes twice.
raft::Result<void> check_running_member(const Config& config, const MoveFiles& files) {
  const auto check = [&]() -> raft::Result<void> {
    ASSIGN_OR_RETURN(const move::EtcdMember etcd, move::read_etcd_member(files.etcd_states, files.etcd_log));
    RETURN_IF_ERROR(members_of(etcd, config));
    return move::check_convertible(etcd);
  };
  std::string previous;
  for (int attempt = 1; attempt <= kLiveReadsMax; ++attempt) {
    auto checked = check();
    if (checked || checked.error().text() == previous) return checked;
    previous = checked.error().text();
  }
  // So busy a database cannot be checked from outside. etcd can continue if the conversion refuses it.
  ASSIGN_OR_RETURN(const move::EtcdMember etcd, move::read_etcd_member(files.etcd_states, files.etcd_log));
  RETURN_IF_ERROR(members_of(etcd, config));
  return {};
}

std::string describe_way_back(const std::string& data_dir) {
  std::error_code ignored;
  return std::string(kWayBackBegins) +
         ", without what clients have written to kvd, stop kvd on all machines and run:\n"
         "  kvd move --back --data-dir " +
         raft::shell_word(std::filesystem::absolute(data_dir, ignored).string()) +
         "\nTo keep those writes, see MIGRATION FROM ETCD in kvd(8).\n";
}

std::string describe_conversion(const MoveFiles& files, const move::EtcdMember& etcd,
                                const move::Converted& converted) {
  const std::size_t voters = etcd.voters.size();
  return "Converted member " + raft::describe(raft::NodeId(etcd.id)) + " of etcd, up to revision " +
         std::to_string(converted.revision) + ".\n" + "At revision " +
         std::to_string(converted.stored_revision) + ", etcd's database and its copy both have the hash " +
         std::to_string(converted.hash) + ".\n" + "etcd's files are kept in " +
         files.directory.etcd_data_renaming().second + ".\n" +
         (voters > 1 ? "kvd serves clients once it runs in place of " + std::to_string(voters / 2 + 1) +
                           " of the " + std::to_string(voters) + " members.\n"
                     : "") +
         describe_way_back(files.directory.root());
}

/// Returns the description of the last conversion.
std::optional<std::string> read_move_record(const DataDirectory& directory) {
  const auto text = directory.read(directory.move_file());
  return text && !text->empty() ? text : directory.read(directory.root() + kMoveRecord);
}

/// Returns the directory with etcd's files that the description names; empty if there is none.
std::string kept_directory(const DataDirectory& directory) {
  const std::string text = read_move_record(directory).value_or("");
  const std::size_t at = text.rfind(kKeptName);
  if (at == std::string::npos) return "";
  return directory.root() + "/" +
         text.substr(at, text.find_first_not_of("0123456789", at + kKeptName.size()) - at);
}

/// An etcd that was started by mistake, and has no keys, does not count.
raft::Result<void> check_etcd_has_not_served(const DataDirectory& directory) {
  if (!directory.has_etcd_database() || !directory.read(directory.identity_file())) return {};
  const auto has_served = [&] {
    return raft::fail(raft::ErrorCode::kMismatch, directory.root(),
                      "etcd has run here after kvd, so the data of kvd may be outdated; to take over that of "
                      "etcd, run kvd move with the same options; to start with that of kvd, move " +
                          directory.etcd_data_renaming().first + " away");
  };
  const auto database = move::open_database(directory.root() + "/member/snap/db");
  if (!database || read_move_record(directory)) return has_served();
  return for_each(*database, etcd::kKeyBucket,
                  [&](std::string_view, std::string_view) -> raft::Result<void> { return has_served(); });
}

/// Begins anew until the last step has locked etcd out, because etcd may have run in between.
raft::Result<move::Converted> convert_member(const Config& config, const MoveFiles& files) {
  const DataDirectory& directory = files.directory;
  const auto etcd_cannot_start = move::open_database(files.etcd_states + "/db");
  if (!etcd_cannot_start) return raft::fail(etcd_cannot_start.error());
  ASSIGN_OR_RETURN(const move::EtcdMember etcd, move::read_etcd_member(files.etcd_states, files.etcd_log));
  ASSIGN_OR_RETURN(FoundingFile founding, members_of(etcd, config));
  RETURN_IF_ERROR(remove_converted(files));
  auto converted = move::convert(etcd, founding.members, *raft::make_disk_env({}), files.converted);
  if (!converted) {
    RETURN_IF_ERROR(remove_converted(files));
    return converted;
  }
  RETURN_IF_ERROR(directory.write(directory.move_file(), describe_conversion(files, etcd, *converted)));
  // The data of an earlier move, after which the cluster went back to etcd.
  if (directory.read(directory.identity_file())) RETURN_IF_ERROR(directory.order_set_aside());
  RETURN_IF_ERROR(directory.set_aside_if_ordered());
  founding.etcd = {.cluster = etcd.cluster, .last = etcd.last, .converted = converted->applied.index};
  RETURN_IF_ERROR(write_founding_file(directory, founding));
  RETURN_IF_ERROR(directory.lock_out_etcd());
  return converted;
}

/// Returns the configuration with which the members of etcd found their cluster.
raft::Result<Config> founding_config(Config config, const FoundingFile& founding) {
  config.joins = false;
  config.join_token.reset();
  config.initial_cluster_token = kMovedToken;
  config.bootstrap_expect = founding.members.size() / 2 + 1;
  config.initial_cluster.clear();
  for (const MemberInfo& member : founding.members) {
    config.initial_cluster[raft::describe(member.id)] = member.peer_urls;
    if (member.id != founding.state.self.member) continue;
    config.name = raft::describe(member.id);
    config.initial_advertise_peer_urls.clear();
    for (const std::string& text : member.peer_urls) {
      ASSIGN_OR_RETURN(Url url, raft::parse_url(text));
      config.initial_advertise_peer_urls.push_back(std::move(url));
    }
  }
  return config;
}

raft::Result<FoundingFile> read_founding_of_move(const DataDirectory& directory) {
  auto founding = read_founding_file(directory);
  if (founding && founding->etcd) return std::move(*founding);
  return raft::fail(raft::ErrorCode::kCorruption, directory.founding_file(),
                    "is missing or damaged; go back to etcd with kvd move --back, and move again");
}

/// Makes the converted state that of the member, unless this was done before an interruption.
raft::Result<void> adopt_state(const MoveFiles& files, raft::Index applied) {
  if (files.directory.is_in_use()) return {};
  const auto env = raft::make_disk_env({});
  // The member begins segments itself, if the command version of the state allows it.
  RETURN_IF_ERROR(raft::open_log_store({.env = env.get(),
                                        .path = files.directory.log(),
                                        .first_base = {applied, move::kConvertedTerm},
                                        .may_use_segments = [] { return false; }}));
  return raft::rename_durably(files.converted, files.directory.states());
}

}  // namespace

raft::Result<void> order_move(const Config& config) {
  ASSIGN_OR_RETURN(const auto lock, lock_move(config.data_dir));
  const MoveFiles files(config);
  if (!files.directory.has_etcd_database()) {
    if (!describe_move(config))
      return raft::fail(raft::ErrorCode::kNotFound, config.data_dir,
                        "contains no data of etcd; check --data-dir");
    RETURN_IF_ERROR(files.directory.lock_out_etcd());
    return {};
  }
  RETURN_IF_ERROR(check_etcd_files(files));
  const auto converted = convert_member(config, files);
  if (converted) return {};
  if (converted.error().code != raft::ErrorCode::kUnavailable) return raft::fail(converted.error());
  RETURN_IF_ERROR(check_running_member(config, files));
  return files.directory.write(files.directory.move_file(), "");
}

std::optional<std::string> describe_move(const Config& config) {
  const MoveFiles files(config);
  if (files.directory.has_etcd_database()) return std::nullopt;
  const auto text = read_move_record(files.directory);
  // Older versions have recorded a command that deletes files.
  return text && !text->empty()
             ? text->substr(0, text->find(kWayBackBegins)) + describe_way_back(config.data_dir)
             : std::optional<std::string>();
}

raft::Result<std::string> move_back(const std::string& data_dir) {
  ASSIGN_OR_RETURN(const auto lock, lock_move(data_dir));
  const DataDirectory directory = DataDirectory::find(data_dir);
  ASSIGN_OR_RETURN(const auto none_waits, lock_waiting(directory, LOCK_EX | LOCK_NB));
  std::shared_ptr<void> none_runs;
  if (directory.has_log()) {
    ASSIGN_OR_RETURN(none_runs, directory.lock_log());
  }
  std::string done = "etcd's files are in their place already.\n";
  if (!directory.has_etcd_database()) {
    const std::string kept = kept_directory(directory);
    const auto database = std::ranges::any_of(std::array{"/snap/db", "/db"}, [&](const char* file) {
      return !kept.empty() && move::open_database(kept + file).has_value();
    });
    if (!database) {
      return raft::fail(raft::ErrorCode::kNotFound, kept.empty() ? data_dir : kept,
                        "has no readable data of etcd from before a move; nothing was changed");
    }
    RETURN_IF_ERROR(directory.let_etcd_in(kept));
    done = "etcd's files are back in their place.\n";
  }
  if (directory.is_moving()) {
    std::error_code ignored;
    std::filesystem::remove_all(data_dir + kConvertedDirectory, ignored);
    RETURN_IF_ERROR(raft::rename_durably(directory.move_file(), data_dir + kMoveRecord));
  }
  if (directory.is_in_use())
    done += "etcd lacks what clients have written to kvd. That stays in " + data_dir +
            ", where kvsnap can read it.\n";
  return done + "Next, start etcd. kvd does not start here before another kvd move.\n";
}

raft::Result<void> finish_move(const Config& config, const raft::LogSink& log, const StartProgress& progress,
                               const std::stop_token& stop) {
  if (!config.directory().is_moving()) return check_etcd_has_not_served(config.directory());
  const MoveFiles files(config);
  const DataDirectory& directory = files.directory;
  std::shared_ptr<void> waiting;
  {
    progress.step("converting the data of etcd");
    ASSIGN_OR_RETURN(const auto lock, lock_move(config.data_dir));
    if (!directory.is_moving())
      return raft::fail(raft::ErrorCode::kMismatch, config.data_dir, "has just gone back to etcd");
    if (directory.has_etcd_database()) {
      ASSIGN_OR_RETURN(const move::Converted converted, convert_member(config, files));
      log_event(log, raft::LogLevel::kInfo, "etcd-data-converted",
                {{"revision", std::to_string(converted.revision)},
                 {"hash", std::to_string(converted.hash)},
                 {"hash_revision", std::to_string(converted.stored_revision)}});
    }
    RETURN_IF_ERROR(directory.lock_out_etcd());
    ASSIGN_OR_RETURN(waiting, lock_waiting(directory, LOCK_SH));
  }
  ASSIGN_OR_RETURN(FoundingFile founding, read_founding_of_move(directory));
  if (!directory.read(directory.identity_file())) {
    ASSIGN_OR_RETURN(const Config of_etcd, founding_config(config, founding));
    FirstStart first_start(of_etcd, log, progress.waiting, founding.etcd);
    RETURN_IF_ERROR(first_start.open());
    RETURN_IF_ERROR(first_start.wait(stop));
    ASSIGN_OR_RETURN(founding, read_founding_of_move(directory));
  }
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  const raft::Founders& founders = founding.state.founders;
  const bool is_newest = founding.etcd && identity.member == founding.state.self.member.value() &&
                         std::ranges::find_first_of(founders, founding.etcd->newer) == founders.end();
  RETURN_IF_ERROR(is_newest ? adopt_state(files, founding.etcd->converted) : remove_converted(files));
  log_event(log, raft::LogLevel::kInfo, "moved-from-etcd",
            {{"msg", is_newest ? "the cluster starts from the data of this member"
                               : "the data comes from another member"},
             {"way_back", files.record}});
  return raft::rename_durably(directory.move_file(), files.record);
}

}  // namespace kv::member
